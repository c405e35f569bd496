// The verbs that show the log, the memory and the message sizes.
#include "broker/config/host/machine.h"
#include "broker/control/verb_groups.h"
#include "broker/core/api/message_stats.h"
#include "broker/management/views/memory_breakdown.h"

#include <boost/json/parse.hpp>
#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <ctime>

namespace lvt::broker {

namespace json = boost::json;

namespace {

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

void show_log_tail(const RecentLog& log, const ControlRequest& request) {
    const RecentLog::Excerpt excerpt = log.lines_after(request.count("after", 0));
    const std::size_t all = excerpt.lines.size();
    const std::size_t shown = std::min<std::uint64_t>(all, request.count("count", all));
    json::array lines;
    for (std::size_t i = all - shown; i < all; ++i)
        lines.emplace_back(console_line(excerpt.lines[i]));
    request.reply(json::object{{"lines", std::move(lines)}, {"end", excerpt.end}});
}

void show_memory(const ControlRequest& request) {
    request.reply(memory_breakdown(anonymous_memory_bytes(), &request.node.core));
}

/// Members that are down, or too old to know the request, are left out of the sum.
void show_message_sizes(const ControlRequest& request) {
    const MessageSizes& own = request.node.core.counters().sizes;
    if (request.flag("local") || !request.node.members.ask) return request.reply(size_rows(own));
    request.ask_members(request.verb, {}, [own, request](const std::vector<MemberSaid>& others) {
        MessageSizes sum = own;
        for (const MemberSaid& one : others) {
            if (!one.told || one.told->code != 0) continue;
            boost::system::error_code error;
            const json::value rows = json::parse(one.told->text, error);
            if (!rows.is_array() || rows.get_array().size() != sum.counts.size()) continue;
            for (std::size_t i = 0; i < sum.counts.size(); ++i)
                sum.counts[i] += count_field(rows.at(i), "count");
        }
        request.reply(size_rows(sum));
    });
}

}  // namespace

ControlVerbs diagnostic_control_verbs(const RecentLog& log) {
    return {
        {"log_tail", std::bind_front(show_log_tail, std::cref(log))},
        {"memory_breakdown", show_memory},
        {"message_size_stats", show_message_sizes, ControlVerb::for_members}};
}

}  // namespace lvt::broker
