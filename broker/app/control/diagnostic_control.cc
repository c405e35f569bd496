#include "broker/app/control/diagnostic_control.h"

#include "broker/config/host/machine.h"
#include "broker/core/api/message_stats.h"
#include "broker/management/views/memory_breakdown.h"

#include <boost/json/array.hpp>
#include <boost/json/parse.hpp>
#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <ctime>

namespace lvt::broker {

namespace json = boost::json;

namespace {

std::uint64_t count_field(const json::value& from, std::string_view key, std::uint64_t fallback) {
    const json::value* const value =
        from.is_object() ? from.get_object().if_contains(key) : nullptr;
    if (!value) return fallback;
    boost::system::error_code error;
    const auto count = value->to_number<std::uint64_t>(error);
    return error ? fallback : count;
}

/// Formats a line as the console does.
std::string console_line(const RecentLog::Line& line) {
    constexpr std::uint64_t kMicroseconds = 1'000'000;
    return fmt::format(
        "{:%Y-%m-%d %H:%M:%S}.{:06}+00:00 [{}] {}",
        fmt::gmtime(static_cast<std::time_t>(line.position / kMicroseconds)),
        line.position % kMicroseconds,
        name_of(line.level),
        line.text);
}

json::array size_rows(const MessageSizes& sizes) {
    json::array rows;
    for (std::size_t i = 0; i < sizes.counts.size(); ++i) {
        const auto& bounds = MessageSizes::kBounds;
        const std::string size = i < bounds.size() ? fmt::format("up to {} bytes", bounds[i])
                                                   : fmt::format("above {} bytes", bounds.back());
        rows.push_back(json::object{{"size", size}, {"count", sizes.counts[i]}});
    }
    return rows;
}

}  // namespace

bool DiagnosticControl::operate(
    const std::string& verb, const json::object& args, const ControlHandler::Done& done) const {
    if (verb == "log_tail")
        done({log_tail(args), {}, 0});
    else if (verb == "memory_breakdown")
        done({memory_breakdown(anonymous_memory_bytes(), &core_), {}, 0});
    else if (verb == "message_size_stats")
        message_sizes(args.contains("local"), done);
    else
        return false;
    return true;
}

json::object DiagnosticControl::log_tail(const json::object& args) const {
    const RecentLog::Excerpt excerpt = log_.lines_after(count_field(args, "after", 0));
    const std::size_t all = excerpt.lines.size();
    const std::size_t shown = std::min<std::uint64_t>(all, count_field(args, "count", all));
    json::array lines;
    for (std::size_t i = all - shown; i < all; ++i)
        lines.emplace_back(console_line(excerpt.lines[i]));
    return {{"lines", std::move(lines)}, {"end", excerpt.end}};
}

/// Members that are down, or too old to know the request, are left out of the sum.
void DiagnosticControl::message_sizes(bool local, const ControlHandler::Done& done) const {
    const MessageSizes& own = core_.counters().sizes;
    if (local || !members_.ask) return done({size_rows(own), {}, 0});
    members_.ask(
        InquiryKind::control,
        R"({"verb":"message_size_stats"})",
        std::nullopt,
        [own, done](const std::vector<MemberSaid>& others) {
            MessageSizes sum = own;
            for (const MemberSaid& one : others) {
                if (!one.told || one.told->code != 0) continue;
                boost::system::error_code error;
                const json::value rows = json::parse(one.told->text, error);
                if (!rows.is_array() || rows.get_array().size() != sum.counts.size()) continue;
                for (std::size_t i = 0; i < sum.counts.size(); ++i)
                    sum.counts[i] += count_field(rows.get_array()[i], "count", 0);
            }
            done({size_rows(sum), {}, 0});
        });
}

}  // namespace lvt::broker
