// Verbs of rabbitmq-streams.
#include "broker/config/values.h"
#include "broker/ctl/boxed_table.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "protocol/base/text.h"

#include <boost/json/array.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr std::string_view kTrackingOptions[] = {"all", "offset", "writer"};
constexpr std::string_view kResetOffsetOptions[] = {"stream", "reference"};
constexpr std::string_view kRestartOptions[] = {"preferred-leader-node"};
constexpr std::string_view kSuperStreamOptions[] = {
    "partitions",
    "binding-keys",
    "max-length-bytes",
    "max-age",
    "stream-max-segment-size-bytes",
    "leader-locator",
    "initial-cluster-size"};
constexpr std::int64_t kPartitionsByDefault = 3;
constexpr std::int64_t kPartitionsMax = 1000;

/// Sends the verb to the broker. If that succeeds, `print` shows the reply.
template <class Print>
int ask_about_stream(VerbContext& context, json::object args, const Print& print) {
    args["vhost"] = context.options.vhost;
    const auto answer =
        context.client.ask(context.options.verb, args, context.timeout(kDefaultTimeout));
    if (answer.has_error()) return complain(context, answer.error());
    print(answer->is_array() ? answer->get_array() : json::array());
    return 0;
}

int change_stream(VerbContext& context, json::object args, const std::string& outcome) {
    return ask_about_stream(context, std::move(args), [&](const json::array&) {
        print_message(context.out, outcome, context.options);
    });
}

int run_stream_status(VerbContext& context) {
    const CtlOptions& options = context.options;
    context.banner(
        fmt::format("Status of stream {} on node {} ...", options.args.front(), context.node));
    const std::vector<std::string> titles{
        "role",
        "node",
        "epoch",
        "offset",
        "committed_offset",
        "first_offset",
        "readers",
        "segments"};
    return ask_about_stream(context, {{"queue", options.args[0]}}, [&](const json::array& rows) {
        if (options.formatter != Formatter::table)
            return print_rows(context.out, rows, titles, options);
        std::vector<std::vector<std::string>> cells;
        for (const json::value& row : rows) {
            cells.emplace_back();
            for (const std::string& title : titles) {
                const json::value* const cell = row.as_object().if_contains(title);
                cells.back().push_back(cell ? cell_text(*cell) : "");
            }
        }
        print_boxed(context.out, titles, cells);
    });
}

int run_list_tracking(VerbContext& context) {
    const CtlOptions& options = context.options;
    context.banner(fmt::format("Listing tracking information for stream {} ...", options.args[0]));
    return ask_about_stream(context, {{"queue", options.args[0]}}, [&](const json::array& stored) {
        json::array rows;
        // Only publishers of the stream protocol have a writer's entry.
        if (!options.has("writer"))
            for (const json::value& one : stored)
                rows.push_back(json::object{
                    {"type", "offset"},
                    {"name", one.at("name")},
                    {"tracking_value", one.at("offset")}});
        print_rows(context.out, rows, {"type", "name", "tracking_value"}, options);
    });
}

int run_reset_offset(VerbContext& context) {
    const auto& given = context.options.given;
    context.banner("Resetting stored offset ...");
    return change_stream(
        context, {{"queue", given.at("stream")}, {"reference", given.at("reference")}}, "Done");
}

std::optional<ArgumentFault> check_reset_offset(const CtlOptions& options) {
    if (options.has("stream") && options.has("reference")) return std::nullopt;
    return ArgumentFault{"--stream and --reference are required."};
}

int run_restart_stream(VerbContext& context) {
    const CtlOptions& options = context.options;
    context.banner(fmt::format("Restarting stream {} ...", options.args[0]));
    json::object args{{"vhost", options.vhost}, {"queue", options.args[0]}};
    if (options.has("preferred-leader-node"))
        args["node"] = options.given.at("preferred-leader-node");
    const auto answer = context.client.ask(options.verb, args, context.timeout(kDefaultTimeout));
    if (answer.has_error()) return complain(context, answer.error());
    print_message(context.out, "The stream's leader is " + cell_text(*answer), options);
    return 0;
}

int run_replica_change(VerbContext& context) {
    const CtlOptions& options = context.options;
    const bool adds = options.verb == "add_replica";
    context.banner(fmt::format(
        "{} stream {} on node {}...",
        adds ? "Adding a replica for" : "Removing a replica of",
        options.args[0],
        options.args[1]));
    const auto answer = context.client.ask(
        adds ? "add_member" : "delete_member",
        {{"vhost", options.vhost}, {"queue", options.args[0]}, {"node", options.args[1]}},
        context.timeout(kDefaultTimeout));
    return answer.has_error() ? complain(context, answer.error()) : finish(context);
}

/// Converts an ISO 8601 duration such as P5DT8H to seconds. Returns 0 if the text is not one.
std::uint64_t iso_duration_seconds(std::string_view text) {
    constexpr std::uint64_t kDay = 86'400;
    constexpr std::string_view kUnits = "YMWDTHMS";
    constexpr std::uint64_t kSeconds[] = {365 * kDay, 30 * kDay, 7 * kDay, kDay, 0, 3600, 60, 1};
    if (!text.starts_with('P')) return 0;
    text.remove_prefix(1);
    std::uint64_t seconds = 0;
    for (std::size_t unit = 0; unit < kUnits.size() && !text.empty(); ++unit) {
        if (kUnits[unit] == 'T') {
            if (!text.starts_with('T')) return 0;
            text.remove_prefix(1);
            continue;
        }
        std::uint32_t count = 0;
        const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
        const auto digits = static_cast<std::size_t>(end - text.data());
        if (error != std::errc{} || !text.substr(digits).starts_with(kUnits[unit])) continue;
        seconds += count * kSeconds[unit];
        text.remove_prefix(digits + 1);
    }
    return text.empty() ? seconds : 0;
}

/// Reads the arguments that all partitions get. Returns an error text, or an empty string.
std::string read_partition_arguments(const CtlOptions& options, json::object& out) {
    out = {{"x-queue-type", "stream"}, {"x-queue-leader-locator", "balanced"}};
    for (const auto& [option, text] : options.given) {
        if (option.ends_with("-bytes")) {
            std::uint64_t bytes = 0;
            if (!parse_information_size(text, bytes).empty() || bytes == 0 || bytes > INT64_MAX)
                return fmt::format("--{} takes a size such as 500mb or 20gb.", option);
            out["x-" + option] = bytes;
        } else if (option == "max-age") {
            const std::uint64_t seconds = iso_duration_seconds(text);
            if (seconds == 0) return "--max-age takes an ISO 8601 duration such as PT10M30S.";
            out["x-max-age"] = fmt::format("{}s", seconds);
        } else if (option == "leader-locator") {
            out["x-queue-leader-locator"] = text;
        } else if (option == "initial-cluster-size") {
            std::int64_t size = 0;
            if (!parse_integer(text, 1, INT32_MAX, size).empty())
                return "--initial-cluster-size takes a positive number.";
            out["x-initial-cluster-size"] = size;
        }
    }
    return {};
}

/// Reads the binding key of each partition. Returns an error text, or an empty string.
std::string read_partition_keys(const CtlOptions& options, json::array& out) {
    if (!options.has("binding-keys")) {
        std::int64_t count = kPartitionsByDefault;
        if (options.has("partitions") &&
            !parse_integer(options.given.at("partitions"), 1, kPartitionsMax, count).empty())
            return fmt::format("--partitions takes a number from 1 to {}.", kPartitionsMax);
        for (std::int64_t key = 0; key < count; ++key) out.emplace_back(std::to_string(key));
        return {};
    }
    if (options.has("partitions")) return "Specify --partitions or --binding-keys, not both.";
    for (const std::string& word : split_columns({options.given.at("binding-keys")})) {
        const std::string_view key = trimmed(word);
        if (key.empty() || std::ranges::count(out, json::value(key)) > 0)
            return "--binding-keys takes different, non-empty keys.";
        out.emplace_back(key);
    }
    if (!out.empty() && std::ssize(out) <= kPartitionsMax) return {};
    return fmt::format("--binding-keys takes 1 to {} keys.", kPartitionsMax);
}

std::optional<ArgumentFault> read_super_stream(const CtlOptions& options, json::object& args) {
    args["name"] = options.args.front();
    std::string fault = read_partition_keys(options, args["keys"].emplace_array());
    if (fault.empty())
        fault = read_partition_arguments(options, args["arguments"].emplace_object());
    if (fault.empty()) return std::nullopt;
    return ArgumentFault{std::move(fault)};
}

std::optional<ArgumentFault> check_super_stream(const CtlOptions& options) {
    json::object args;
    return read_super_stream(options, args);
}

int run_super_stream(VerbContext& context) {
    const bool adds = context.options.verb == "add_super_stream";
    context.banner(adds ? "Adding a super stream..." : "Deleting a super stream...");
    json::object args;
    // check_super_stream() has accepted the options, and a deletion has none.
    (void)read_super_stream(context.options, args);
    return change_stream(
        context,
        std::move(args),
        fmt::format(
            "Super stream {} has been {}", context.options.args[0], adds ? "created" : "deleted"));
}

constexpr Verb kStreamVerbs[] = {
    {.name = "stream_status",
     .usage = "[--vhost <vhost>] <stream>",
     .help = "Displays the status of a stream",
     .args_min = 1,
     .args_max = 1,
     .run = run_stream_status},
    {.name = "list_stream_tracking",
     .usage = "[--vhost <vhost>] <stream> [--all | --offset | --writer]",
     .help = "Lists the offsets that a stream remembers for its consumers",
     .args_min = 1,
     .args_max = 1,
     .run = run_list_tracking,
     .options = kTrackingOptions},
    {.name = "reset_offset",
     .usage = "[--vhost <vhost>] --stream <stream> --reference <name>",
     .help = "Forgets the offset that a stream remembers under a name",
     .run = run_reset_offset,
     .options = kResetOffsetOptions,
     .check = check_reset_offset},
    {.name = "restart_stream",
     .usage = "[--vhost <vhost>] <stream> [--preferred-leader-node <node>]",
     .help = "Elects a new leader for a replicated stream",
     .args_min = 1,
     .args_max = 1,
     .run = run_restart_stream,
     .options = kRestartOptions},
    {.name = "add_replica",
     .usage = "[--vhost <vhost>] <stream> <node>",
     .help = "Adds a stream replica on the given node",
     .args_min = 2,
     .args_max = 2,
     .run = run_replica_change},
    {.name = "delete_replica",
     .usage = "[--vhost <vhost>] <stream> <node>",
     .help = "Removes a stream replica from the given node",
     .args_min = 2,
     .args_max = 2,
     .run = run_replica_change},
    {.name = "add_super_stream",
     .usage = "[--vhost <vhost>] <name> [--partitions <count> | --binding-keys <key,...>] "
              "[--max-length-bytes <size>] [--max-age <ISO 8601 duration>] "
              "[--stream-max-segment-size-bytes <size>] [--leader-locator <strategy>] "
              "[--initial-cluster-size <count>]",
     .help = "Adds a super stream: an exchange with one stream for each partition",
     .args_min = 1,
     .args_max = 1,
     .run = run_super_stream,
     .options = kSuperStreamOptions,
     .check = check_super_stream},
    {.name = "delete_super_stream",
     .usage = "[--vhost <vhost>] <name>",
     .help = "Deletes a super stream's exchange and partitions",
     .args_min = 1,
     .args_max = 1,
     .run = run_super_stream},
};

}  // namespace

std::span<const Verb> stream_verbs() { return kStreamVerbs; }

}  // namespace lvt::broker
