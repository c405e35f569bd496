#include "broker/management/api/row_order.h"

#include "broker/management/api/shape.h"

#include <algorithm>

namespace lvt::broker {

void RowOrder::add(boost::json::value key) { run_.push_back({std::move(key), rows_++}); }

void RowOrder::end_run() {
    if (run_.empty()) return;
    std::sort(run_.begin(), run_.end(), [this](const Entry& a, const Entry& b) {
        return comes_first(b, a);
    });
    runs_.push_back(std::exchange(run_, {}));
    heap_.push_back(runs_.size() - 1);
    std::push_heap(heap_.begin(), heap_.end(), [this](std::size_t a, std::size_t b) {
        return comes_later(a, b);
    });
}

std::optional<std::size_t> RowOrder::next() {
    if (heap_.empty()) return std::nullopt;
    const auto later = [this](std::size_t a, std::size_t b) { return comes_later(a, b); };
    std::pop_heap(heap_.begin(), heap_.end(), later);
    Run& run = runs_[heap_.back()];
    const std::size_t row = run.back().row;
    run.pop_back();
    if (run.empty()) {
        run = Run();
        heap_.pop_back();
    } else {
        std::push_heap(heap_.begin(), heap_.end(), later);
    }
    return row;
}

bool RowOrder::comes_first(const Entry& a, const Entry& b) const {
    const Entry& low = reverses_ ? b : a;
    const Entry& high = reverses_ ? a : b;
    if (comes_before(low.key, high.key)) return true;
    if (comes_before(high.key, low.key)) return false;
    return low.row < high.row;
}

}  // namespace lvt::broker
