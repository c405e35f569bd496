// Interpolates between the rows of StatsHistory. Rows are never exactly one step apart, so sampling
// them directly would repeat some rows and skip others.
#include "broker/core/api/stats_history.h"

#include <algorithm>

namespace lvt::broker {

namespace {

struct Point {
    Milliseconds at;
    std::uint64_t value;
};

std::uint64_t between(Point from, Point to, Milliseconds step, Milliseconds when) {
    // A step without a change has no row, so the value has changed in the last step.
    if (to.at - from.at >= 2 * step) from.at = to.at - step;
    if (when <= from.at) return from.value;
    const auto change = static_cast<double>(static_cast<std::int64_t>(to.value - from.value));
    const double part = static_cast<double>((when - from.at).count()) /
                        static_cast<double>((to.at - from.at).count());
    return from.value + static_cast<std::uint64_t>(static_cast<std::int64_t>(change * part));
}

}  // namespace

std::uint64_t StatsHistory::value_between(
    std::size_t column, Milliseconds when, Milliseconds now, std::uint64_t newest) const {
    Point next{now, newest};
    if (when >= now) return newest;
    for (std::size_t tier = 0; tier < rows_.size(); ++tier) {
        const Rows& rows = rows_[tier];
        for (std::size_t nth = rows.count(); nth > 0; --nth) {
            const Point row{rows.time(nth - 1), rows.values[rows.place(nth - 1) * width_ + column]};
            // A finer tier has covered this time already.
            if (row.at >= next.at) continue;
            if (row.at <= when) return between(row, next, tiers_[tier].step, when);
            next = row;
        }
    }
    return next.value;
}

}  // namespace lvt::broker
