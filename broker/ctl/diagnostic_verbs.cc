// The verbs of rabbitmq-diagnostics that show the log, memory, message sizes and start-up state.
#include "broker/ctl/boxed_table.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/node_status.h"
#include "broker/ctl/verb.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/text.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <utility>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr std::int64_t kLogLinesShown = 50;
constexpr int kLogPollMs = 250;

std::optional<ArgumentFault> check_log_options(const CtlOptions& options) {
    return check_counts(options, "number duration");
}

/// Returns the lines of a reply as the console shows them.
json::array console_lines(const json::value& log) {
    json::array lines;
    for (const json::value& line : array_field(log, "lines")) {
        const std::uint64_t time_ms = count_field(line, "time");
        lines.emplace_back(
            fmt::format(
                "{:%Y-%m-%d %H:%M:%S}.{:03}000+00:00 [{}] {}",
                fmt::gmtime(static_cast<std::time_t>(time_ms / 1000)),
                time_ms % 1000,
                string_field(line, "level"),
                string_field(line, "text")));
    }
    return lines;
}

int run_log_tail(VerbContext& context) {
    const auto count = count_option(context.options, "number", kLogLinesShown);
    context.banner(fmt::format("Last {} log lines on node {} ...", count, context.node));
    const ControlReply log = request_of(context);
    if (log.has_error()) return complain(context, log.error());
    json::array lines = console_lines(*log);
    lines.erase(lines.begin(), lines.end() - std::min<std::int64_t>(count, std::ssize(lines)));
    if (context.wants_json()) return context.print_result(lines);
    for (const json::value& line : lines) context.out << shown_text(line) << '\n';
    return 0;
}

int run_log_tail_stream(VerbContext& context) {
    const bool ends = context.options.has("duration");
    std::int64_t left_ms = count_option(context.options, "duration") * 1000;
    const std::string route = fmt::format("GET /nodes/{}/log", percent_encoded(context.node));
    ControlReply log = context.client.ask(route, {}, kDefaultTimeout);
    for (; log.has_value(); left_ms -= kLogPollMs) {
        if (!context.out.flush() || (ends && left_ms <= 0)) return 0;
        ::poll(nullptr, 0, kLogPollMs);
        log = context.client.ask(
            fmt::format("{}?after={}", route, count_field(*log, "position")), {}, kDefaultTimeout);
        if (log.has_error()) break;
        for (const json::value& line : console_lines(*log)) context.out << shown_text(line) << '\n';
    }
    return complain(context, log.error());
}

int run_log_location(VerbContext& context) {
    return context.print(cell_text(context.status["log_location"]));
}

int print_memory(VerbContext& context, json::value& report) {
    const json::value& reply = report.at("memory");
    if (context.wants_json()) return context.print_result(reply);
    std::vector<std::pair<double, std::string>> parts;
    for (const auto& [name, bytes] : reply.as_object())
        if (bytes.is_number()) parts.emplace_back(bytes.to_number<double>(), name);
    std::ranges::sort(parts, std::greater<>());
    const double total = std::max(1.0, reply.at("total").at("rss").to_number<double>());
    const std::string unit = memory_unit_name(context.options);
    for (const auto& [bytes, name] : parts)
        context.out << fmt::format(
            "{}: {:.{}f} {} ({:.2f}%)\n",
            name,
            bytes / memory_unit(unit),
            unit == "bytes" ? 0 : 4,
            unit,
            100 * bytes / total);
    return 0;
}

int print_message_sizes(VerbContext& context, json::array& sizes) {
    double total = 0;
    for (const json::value& row : sizes) total += row.at("count").to_number<double>();
    const std::vector<std::string> titles{"Message Size", "Count", "Percentage"};
    json::array rows;
    for (const json::value& row : sizes) {
        const double share = 100 * row.at("count").to_number<double>() / std::max(1.0, total);
        const std::string percentage = fmt::format("{:.2f}", share);
        rows.push_back(
            json::object{
                {titles[0], row.at("size")},
                {titles[1], row.at("count")},
                {titles[2], percentage}});
    }
    print_boxed_rows(context.out, rows, titles, context.options);
    return 0;
}

int report_check(VerbContext& context, bool passed, const std::string& text) {
    if (!passed) return complain(context, {text, kExitUnavailable});
    if (context.wants_json()) return finish(context);
    if (!context.options.silent) context.out << text << '\n';
    return 0;
}

int run_target_size(VerbContext& context) {
    const ControlReply size = health_check(context, "reached-target-cluster-size");
    if (size.has_error()) return complain(context, size.error());
    const bool reached = has_passed(*size);
    return report_check(
        context,
        reached,
        fmt::format(
            "Target cluster size {}: {} of {} nodes are online",
            reached ? "has been reached" : "not reached",
            cell_text(size->at("online")),
            cell_text(size->at("target"))));
}

template <bool WithData>
int run_metadata_store_check(VerbContext& context) {
    const ControlReply report = health_check(
        context, WithData ? "metadata-store/initialized/with-data" : "metadata-store/initialized");
    if (report.has_error()) return complain(context, report.error());
    const bool passed = has_passed(*report);
    return report_check(
        context,
        passed,
        fmt::format(
            "Metadata store on node {} has {}completed its initialization{}",
            context.node,
            passed ? "" : "not ",
            WithData ? " with at least one virtual host" : ""));
}

int run_certificates(VerbContext& context) {
    if (const json::array* const rows = context.status["certificates"].if_array())
        print_rows(context.out, *rows, {"file", "subject", "not_after_s"}, context.options);
    return 0;
}

constexpr CtlVerb kDiagnosticVerbs[] = {
    {{"log_tail", "[--number|-N <number>]", 0, 0, "number"},
     {VerbGroup::basics, "Prints the last lines of the log", "--number 100"},
     "",
     {.route = "GET /nodes/{node}/log",
      .run = run_log_tail,
      .check = check_log_options,
      .app = App::any}},
    {{"log_tail_stream", "[--duration|-d <seconds>]", 0, 0, "duration"},
     {VerbGroup::basics, "Prints new lines of the log as they are written", "--duration 60"},
     "Streaming logs from node {node} ...",
     {.run = run_log_tail_stream, .check = check_log_options, .app = App::any}},
    {{"log_location", "[--all]", 0, 0, "all"},
     {VerbGroup::basics, "Shows where the log is written"},
     "Log file location(s) on node {node} ...",
     {.run = run_log_location, .app = App::any}},
    {{"memory_breakdown", "[--unit <bytes | mb | gb>]", 0, 0, "unit"},
     {VerbGroup::basics, "Shows what the node uses its memory for", "--unit mb"},
     "Reporting memory breakdown on node {node}...",
     {.route = "GET /nodes/{node}/memory", .print = print_memory, .check = check_memory_unit}},
    {{"message_size_stats"},
     {VerbGroup::basics, "Shows how large the messages are that the cluster has received"},
     "Gathering message size statistics ...",
     {.route = "GET /ctl/message-sizes", .print_list = print_message_sizes}},
    {{"certificates"},
     {VerbGroup::basics, "Lists the server certificates"},
     "Certificates of node {node} ...",
     {.run = run_certificates}},
    {{"has_reached_target_cluster_size"},
     {VerbGroup::checks,
      "Fails if fewer nodes run than cluster_formation.target_cluster_size_hint"},
     "Checking if node {node} has reached the target cluster size ...",
     {.run = run_target_size}},
    {{"check_if_metadata_store_is_initialized"},
     {VerbGroup::checks, "Fails until the node has the definitions of its cluster"},
     "Checking if the metadata store on node {node} is initialized ...",
     {.run = run_metadata_store_check<false>}},
    {{"check_if_metadata_store_is_initialized_with_data"},
     {VerbGroup::checks,
      "Fails until the node has the definitions of its cluster, and a virtual host"},
     "Checking if the metadata store on node {node} is initialized ...",
     {.run = run_metadata_store_check<true>}},
};

}  // namespace

std::span<const CtlVerb> diagnostic_verbs() { return kDiagnosticVerbs; }

}  // namespace lvt::broker
