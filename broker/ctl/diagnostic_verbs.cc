// The verbs of rabbitmq-diagnostics that show the log, memory, message sizes and start-up state.
#include "broker/config/values.h"
#include "broker/ctl/boxed_table.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "protocol/base/text.h"

#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <utility>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr std::int64_t kLogLinesShown = 50;
constexpr int kLogPollMs = 250;

/// Returns nothing if the option's value is no count.
std::optional<std::int64_t> count_option(
    const CtlOptions& options, const char* name, std::int64_t fallback) {
    std::int64_t count = fallback;
    if (options.has(name) &&
        !parse_integer(options.given.at(name), 0, 1'000'000'000, count).empty())
        return std::nullopt;
    return count;
}

std::optional<ArgumentFault> check_log_options(const CtlOptions& options) {
    for (const char* const name : {"number", "duration"})
        if (!count_option(options, name, 0))
            return ArgumentFault{fmt::format(
                "Invalid options for this command:\n--{} : {}", name, options.given.at(name))};
    return std::nullopt;
}

void print_result(VerbContext& context, const json::value& value) {
    context.out << json::serialize(
                       json::object{{"node", context.node}, {"result", "ok"}, {"value", value}})
                << '\n';
}

int run_log_tail(VerbContext& context) {
    const auto count = count_option(context.options, "number", kLogLinesShown).value_or(0);
    context.banner(fmt::format("Last {} log lines on node {} ...", count, context.node));
    const auto tail =
        context.client.ask("log_tail", {{"count", count}}, context.timeout(kDefaultTimeout));
    if (tail.has_error()) return complain(context, tail.error());
    if (context.options.formatter == Formatter::json)
        print_result(context, tail->at("lines"));
    else
        for (const json::value& line : tail->at("lines").as_array())
            context.out << cell_text(line) << '\n';
    return 0;
}

int run_log_tail_stream(VerbContext& context) {
    const bool ends = context.options.has("duration");
    std::int64_t left_ms = count_option(context.options, "duration", 0).value_or(0) * 1000;
    context.banner(fmt::format("Streaming logs from node {} ...", context.node));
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
    context.banner(fmt::format("Log file location(s) on node {} ...", context.node));
    print_message(context.out, cell_text(context.status["log_location"]), context.options);
    return 0;
}

/// Returns the unit's size in bytes, or 0 if there is no such unit.
double memory_unit(const std::string& name) {
    if (name == "bytes") return 1;
    if (name == "mb" || name == "megabytes") return 1e6;
    return name == "gb" || name == "gigabytes" ? 1e9 : 0;
}

std::string memory_unit_name(const CtlOptions& options) {
    return options.has("unit") ? lower_case(options.given.at("unit")) : "gb";
}

std::optional<ArgumentFault> check_memory_unit(const CtlOptions& options) {
    if (memory_unit(memory_unit_name(options)) > 0) return std::nullopt;
    return ArgumentFault{"The unit is not supported. Use one of: bytes, mb, gb"};
}

int run_memory_breakdown(VerbContext& context) {
    context.banner(fmt::format("Reporting memory breakdown on node {}...", context.node));
    const auto answer =
        context.client.ask("memory_breakdown", {}, context.timeout(kDefaultTimeout));
    if (answer.has_error()) return complain(context, answer.error());
    if (context.options.formatter == Formatter::json) {
        print_result(context, *answer);
        return 0;
    }
    std::vector<std::pair<double, std::string>> parts;
    for (const auto& [name, bytes] : answer->as_object())
        if (bytes.is_number()) parts.emplace_back(bytes.to_number<double>(), name);
    std::ranges::sort(parts, std::greater<>());
    const double total = std::max(1.0, answer->at("total").at("rss").to_number<double>());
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

int run_message_size_stats(VerbContext& context) {
    context.banner("Gathering message size statistics ...");
    const auto answer =
        context.client.ask("message_size_stats", {}, context.timeout(kDefaultTimeout));
    if (answer.has_error()) return complain(context, answer.error());
    double total = 0;
    for (const json::value& row : answer->as_array()) total += row.at("count").to_number<double>();
    const std::vector<std::string> titles{"Message Size", "Count", "Percentage"};
    json::array rows;
    std::vector<std::vector<std::string>> cells;
    for (const json::value& row : answer->as_array()) {
        const double share = 100 * row.at("count").to_number<double>() / std::max(1.0, total);
        const std::string percentage = fmt::format("{:.2f}", share);
        rows.push_back(json::object{
            {titles[0], row.at("size")}, {titles[1], row.at("count")}, {titles[2], percentage}});
        cells.push_back({cell_text(row.at("size")), cell_text(row.at("count")), percentage});
    }
    if (context.options.formatter == Formatter::table)
        print_boxed(context.out, titles, cells);
    else
        print_rows(context.out, rows, titles, context.options);
    return 0;
}

int report_check(VerbContext& context, bool passed, const std::string& text) {
    if (!passed) return complain(context, {text, kExitUnavailable});
    if (context.options.formatter == Formatter::json) return finish(context);
    if (!context.options.silent) context.out << text << '\n';
    return 0;
}

int run_target_size_check(VerbContext& context) {
    context.banner(
        fmt::format("Checking if node {} has reached the target cluster size ...", context.node));
    const auto size = context.client.ask("cluster_size", {}, context.timeout(kDefaultTimeout));
    if (size.has_error()) return complain(context, size.error());
    const bool reached = size->at("reached").as_bool();
    return report_check(
        context,
        reached,
        fmt::format(
            "Target cluster size {}: {} of {} nodes are online",
            reached ? "has been reached" : "not reached",
            cell_text(size->at("online")),
            cell_text(size->at("target"))));
}

int run_metadata_store_check(VerbContext& context) {
    const bool with_data = context.options.verb.ends_with("with_data");
    context.banner(
        fmt::format("Checking if the metadata store on node {} is initialized ...", context.node));
    const bool passed = context.status["metadata_initialized"] == true &&
                        (!with_data || context.status["vhosts"] != 0);
    return report_check(
        context,
        passed,
        fmt::format(
            "Metadata store on node {} has {}completed its initialization{}",
            context.node,
            passed ? "" : "not ",
            with_data ? " with at least one virtual host" : ""));
}

int run_certificates(VerbContext& context) {
    context.banner(fmt::format("Certificates of node {} ...", context.node));
    if (const json::array* const rows = context.status["certificates"].if_array())
        print_rows(context.out, *rows, {"file", "subject", "not_after_s"}, context.options);
    return 0;
}

constexpr std::string_view kLogTailOptions[] = {"number"};
constexpr std::string_view kLogStreamOptions[] = {"duration"};
constexpr std::string_view kMemoryOptions[] = {"unit"};

constexpr Verb kDiagnosticVerbs[] = {
    {.name = "log_tail",
     .usage = "[--number|-N <number>]",
     .help = "Prints the last lines of the log",
     .run = run_log_tail,
     .options = kLogTailOptions,
     .check = check_log_options,
     .without_app = true},
    {.name = "log_tail_stream",
     .usage = "[--duration|-d <seconds>]",
     .help = "Prints new lines of the log as they are written",
     .run = run_log_tail_stream,
     .options = kLogStreamOptions,
     .check = check_log_options,
     .without_app = true},
    {.name = "log_location",
     .help = "Shows where the log is written",
     .run = run_log_location,
     .without_app = true},
    {.name = "memory_breakdown",
     .usage = "[--unit <bytes | mb | gb>]",
     .help = "Shows what the node uses its memory for",
     .run = run_memory_breakdown,
     .options = kMemoryOptions,
     .check = check_memory_unit},
    {.name = "message_size_stats",
     .help = "Shows how large the messages are that the cluster has received",
     .run = run_message_size_stats},
    {.name = "certificates", .help = "Lists the server certificates", .run = run_certificates},
    {.name = "has_reached_target_cluster_size",
     .help = "Fails if fewer nodes run than cluster_formation.target_cluster_size_hint",
     .run = run_target_size_check},
    {.name = "check_if_metadata_store_is_initialized",
     .help = "Fails until the node has the definitions of its cluster",
     .run = run_metadata_store_check},
    {.name = "check_if_metadata_store_is_initialized_with_data",
     .help = "Fails until the node has the definitions of its cluster, and a virtual host",
     .run = run_metadata_store_check},
};

}  // namespace

std::span<const Verb> diagnostic_verbs() { return kDiagnosticVerbs; }

}  // namespace lvt::broker
