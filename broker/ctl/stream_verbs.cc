// Verbs of rabbitmq-streams.
#include "broker/config/values.h"
#include "broker/ctl/boxed_table.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "protocol/base/text.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr std::int64_t kPartitionsByDefault = 3;
constexpr std::int64_t kPartitionsMax = 1000;

int print_stream_status(VerbContext& context, json::array& rows) {
    const auto titles =
        names_in("role node epoch offset committed_offset first_offset readers segments");
    print_boxed_rows(context.out, rows, titles, context.options);
    return 0;
}

int print_tracking(VerbContext& context, json::array& stored) {
    json::array rows;
    // Only publishers of the stream protocol have a writer's entry.
    if (!context.options.has("writer"))
        for (const json::value& one : stored)
            rows.push_back(
                json::object{
                    {"type", "offset"},
                    {"name", one.at("name")},
                    {"tracking_value", one.at("offset")}});
    return context.print_table(rows, "type name tracking_value");
}

constexpr std::string_view kOffsetsRoute = "GET /ctl/streams/{vhost}/{0}/offsets";

int run_stream_status(VerbContext& context) {
    if (!context.options.has("tracking")) return send_request(context);
    ControlReply stored = request_of(context, {}, kOffsetsRoute);
    if (stored.has_error()) return complain(context, stored.error());
    return print_tracking(context, stored->as_array());
}

int run_reset_offset(VerbContext& context) {
    const std::string stream = percent_encoded(context.options.given.at("stream"));
    const std::string reference = percent_encoded(context.options.given.at("reference"));
    // This request says why if the name is not that of a stream.
    const ControlReply stored = context.ask("GET /ctl/streams/{vhost}/" + stream + "/offsets");
    if (stored.has_error()) return complain(context, stored.error());
    return send_request(context, {}, "DELETE /queues/{vhost}/" + stream + "/offsets/" + reference);
}

ControlReply explain_offset(VerbContext& /*context*/, const ControlFailure& failure) {
    if (failure.status != 404) return failure;
    return ControlFailure{
        "There is no stored offset for this reference, no need to reset", kExitUnavailable};
}

std::optional<ArgumentFault> check_reset_offset(const CtlOptions& options) {
    if (options.has("stream") && options.has("reference")) return std::nullopt;
    return ArgumentFault{"--stream and --reference are required."};
}

int run_restart_stream(VerbContext& context) {
    if (!context.options.has("preferred-leader-node")) return send_request(context);
    return send_request(context, {{"node", context.options.given.at("preferred-leader-node")}});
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
    json::object args;
    // check_super_stream() has accepted the options.
    (void)read_super_stream(context.options, args);
    return send_request(context, std::move(args));
}

constexpr CtlVerb kStreamVerbs[] = {
    {{"stream_status", "[--vhost <vhost>] <stream> [--tracking]", 1, 1, "tracking"},
     {VerbGroup::replicas, "Displays the status of a stream", "events"},
     "Status of stream {0} on node {node} ...",
     {.route = "GET /ctl/streams/{vhost}/{0}/status",
      .print_list = print_stream_status,
      .run = run_stream_status}},
    {{"list_stream_tracking",
      "[--vhost <vhost>] <stream> [--all | --offset | --writer]",
      1,
      1,
      "all offset writer"},
     {VerbGroup::replicas, "Lists the offsets that a stream remembers for its consumers", "events"},
     "Listing tracking information for stream {0} ...",
     {.route = kOffsetsRoute, .print_list = print_tracking}},
    {{"reset_offset",
      "[--vhost <vhost>] --stream <stream> --reference <name>",
      0,
      0,
      "stream reference"},
     {VerbGroup::replicas,
      "Forgets the offset that a stream remembers under a name",
      "--stream events --reference billing"},
     "Resetting stored offset ...",
     {.outcome = "Done",
      .run = run_reset_offset,
      .check = check_reset_offset,
      .explain = explain_offset}},
    {{"restart_stream",
      "[--vhost <vhost>] <stream> [--preferred-leader-node <node>]",
      1,
      1,
      "preferred-leader-node"},
     {VerbGroup::replicas, "Elects a new leader for a replicated stream", "events"},
     "Restarting stream {0} ...",
     {.route = "POST /ctl/queues/{vhost}/{0}/restart",
      .outcome = "The stream's leader is {reply}",
      .run = run_restart_stream}},
    {{"add_replica", "[--vhost <vhost>] <stream> <node>", 2, 2},
     {VerbGroup::replicas, "Adds a stream replica on the given node", "events rabbit@mq3"},
     "Adding a replica for stream {0} on node {1}...",
     {.route = "POST /queues/quorum/{vhost}/{0}/replicas/add",
      .sends = "node=1",
      .explain = explain_replicas}},
    {{"delete_replica", "[--vhost <vhost>] <stream> <node>", 2, 2},
     {VerbGroup::replicas, "Removes a stream replica from the given node", "events rabbit@mq3"},
     "Removing a replica of stream {0} on node {1}...",
     {.route = "DELETE /queues/quorum/{vhost}/{0}/replicas/delete",
      .sends = "node=1",
      .explain = explain_replicas}},
    {{"add_super_stream",
      "[--vhost <vhost>] <name> [--partitions <count> | --binding-keys <key,...>] "
      "[--max-length-bytes <size>] [--max-age <ISO 8601 duration>] "
      "[--stream-max-segment-size-bytes <size>] [--leader-locator <strategy>] "
      "[--initial-cluster-size <count>]",
      1,
      1,
      "partitions binding-keys max-length-bytes max-age stream-max-segment-size-bytes "
      "leader-locator initial-cluster-size"},
     {VerbGroup::replicas,
      "Adds a super stream: an exchange with one stream for each partition",
      "events --partitions 4"},
     "Adding a super stream...",
     {.route = "POST /ctl/super-streams/{vhost}/{0}",
      .outcome = "Super stream {0} has been created",
      .run = run_super_stream,
      .check = check_super_stream}},
    {{"delete_super_stream", "[--vhost <vhost>] <name>", 1, 1},
     {VerbGroup::replicas, "Deletes a super stream's exchange and partitions", "events"},
     "Deleting a super stream...",
     {.route = "DELETE /ctl/super-streams/{vhost}/{0}",
      .outcome = "Super stream {0} has been deleted"}},
};

}  // namespace

std::span<const CtlVerb> stream_verbs() { return kStreamVerbs; }

}  // namespace lvt::broker
