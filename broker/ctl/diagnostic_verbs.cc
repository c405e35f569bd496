// The verbs of rabbitmq-diagnostics that show the log, memory, message sizes and start-up state.
#include "broker/ctl/boxed_table.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "protocol/base/text.h"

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

int run_log_tail(VerbContext& context) {
    const auto count = count_option(context.options, "number", kLogLinesShown);
    context.banner(fmt::format("Last {} log lines on node {} ...", count, context.node));
    return send_request(context, {{"count", count}});
}

int print_log_tail(VerbContext& context, json::value& tail) {
    if (context.wants_json()) return context.print_result(tail.at("lines"));
    for (const json::value& line : tail.at("lines").as_array())
        context.out << cell_text(line) << '\n';
    return 0;
}

int run_log_tail_stream(VerbContext& context) {
    const bool ends = context.options.has("duration");
    std::int64_t left_ms = count_option(context.options, "duration") * 1000;
    for (json::object args{{"count", 0}};; left_ms -= kLogPollMs) {
        const auto tail = context.client.ask("log_tail", args, kDefaultTimeout);
        if (tail.has_error()) return complain(context, tail.error());
        for (const json::value& line : tail->at("lines").as_array())
            context.out << cell_text(line) << '\n';
        if (!context.out.flush() || (ends && left_ms <= 0)) return 0;
        args = json::object{{"after", tail->at("end")}};
        ::poll(nullptr, 0, kLogPollMs);
    }
}

int run_log_location(VerbContext& context) {
    return context.print(cell_text(context.status["log_location"]));
}

/// Returns the unit's size in bytes, or 0 if there is no such unit.
double memory_unit(const std::string& name) {
    if (name == "bytes") return 1;
    if (name == "mb" || name == "megabytes") return 1e6;
    return name == "gb" || name == "gigabytes" ? 1e9 : 0;
}

std::string memory_unit_name(const CtlOptions& options) {
    return lower_case(options.value_or("unit", "gb"));
}

std::optional<ArgumentFault> check_memory_unit(const CtlOptions& options) {
    if (memory_unit(memory_unit_name(options)) > 0) return std::nullopt;
    return ArgumentFault{"The unit is not supported. Use one of: bytes, mb, gb"};
}

int print_memory(VerbContext& context, json::value& reply) {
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
        rows.push_back(json::object{
            {titles[0], row.at("size")}, {titles[1], row.at("count")}, {titles[2], percentage}});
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

int print_target_size(VerbContext& context, json::value& size) {
    const bool reached = size.at("reached").as_bool();
    return report_check(
        context,
        reached,
        fmt::format(
            "Target cluster size {}: {} of {} nodes are online",
            reached ? "has been reached" : "not reached",
            cell_text(size.at("online")),
            cell_text(size.at("target"))));
}

template <bool WithData>
int run_metadata_store_check(VerbContext& context) {
    const bool passed = context.status["metadata_initialized"] == true &&
                        (!WithData || context.status["vhosts"] != 0);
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
     {.print = print_log_tail, .run = run_log_tail, .check = check_log_options, .app = App::any}},
    {{"log_tail_stream", "[--duration|-d <seconds>]", 0, 0, "duration"},
     {VerbGroup::basics, "Prints new lines of the log as they are written", "--duration 60"},
     "Streaming logs from node {node} ...",
     {.run = run_log_tail_stream, .check = check_log_options, .app = App::any}},
    {{"log_location"},
     {VerbGroup::basics, "Shows where the log is written"},
     "Log file location(s) on node {node} ...",
     {.run = run_log_location, .app = App::any}},
    {{"memory_breakdown", "[--unit <bytes | mb | gb>]", 0, 0, "unit"},
     {VerbGroup::basics, "Shows what the node uses its memory for", "--unit mb"},
     "Reporting memory breakdown on node {node}...",
     {.print = print_memory, .check = check_memory_unit}},
    {{"message_size_stats"},
     {VerbGroup::basics, "Shows how large the messages are that the cluster has received"},
     "Gathering message size statistics ...",
     {.print_list = print_message_sizes}},
    {{"certificates"},
     {VerbGroup::basics, "Lists the server certificates"},
     "Certificates of node {node} ...",
     {.run = run_certificates}},
    {{"has_reached_target_cluster_size"},
     {VerbGroup::checks,
      "Fails if fewer nodes run than cluster_formation.target_cluster_size_hint"},
     "Checking if node {node} has reached the target cluster size ...",
     {.request = "cluster_size", .print = print_target_size}},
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
