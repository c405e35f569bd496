#include "broker/app/process/verify_backup.h"

#include "broker/app/process/scratch_directory.h"
#include "broker/config/load/load_config.h"
#include "broker/core/topology/topology.h"
#include "broker/ctl/ctl_output.h"
#include "broker/management/json/json_values.h"
#include "broker/node/backup_staging.h"
#include "broker/node/node_parts.h"
#include "protocol/base/json_fields.h"

#include <boost/json/serialize.hpp>

#include <algorithm>
#include <iostream>

namespace lvt::broker {
namespace {

namespace json = boost::json;

class WarningPrinter final : public LogSink {
public:
    void write(LogLevel level, std::string_view line) override {
        if (enabled(level)) std::cerr << fmt::format("leveret: warning: {}\n", line);
    }
    bool enabled(LogLevel level) const override { return level >= LogLevel::warning; }
};

/// Returns the `vhost`, `name`, `type` and number of `messages` of each durable queue. The
/// messages in a delaying exchange have the type "delayed".
json::array stored_queue_rows(const Topology& topology) {
    json::array rows;
    topology.for_each_entry([&rows](const QueueEntry& queue) {
        const QueueRecord* const record = queue.record();
        if (!queue.persistent || record == nullptr) return;
        const Exchange* const delays = queue.delays_for;
        rows.push_back(json::object{
            {"vhost", json_text(queue.vhost->name())},
            {"name", json_text(delays ? delays->name() : queue.name)},
            {"type", json_text(delays ? "delayed" : queue_type_name(queue.settings.type))},
            {"messages", record->count()}});
    });
    return rows;
}

json::object describe_contents(const Topology& topology) {
    json::array queues = stored_queue_rows(topology);
    std::ranges::sort(queues, {}, [](const json::value& queue) {
        return std::pair(string_field(queue, "vhost"), string_field(queue, "name"));
    });
    std::uint64_t messages = 0;
    for (const json::value& queue : queues) messages += count_field(queue, "messages");
    return {
        {"vhosts", topology.vhosts().size()},
        {"users", topology.users().size()},
        {"messages", messages},
        {"queues", std::move(queues)}};
}

/// Restores a copy as a cluster's recovery does, and opens it as a broker does, but without ports.
Result<json::object> open_copy(const VerifyArguments& arguments) {
    ScratchDirectory scratch;
    LVT_TRY(scratch.create(arguments.scratch));
    WarningPrinter printer;
    const std::atomic<bool> cancelled{false};
    LVT_TRY(stage_backup({arguments.backup, scratch.path()}, cancelled, printer));
    LVT_TRY(adopt_staged_backup(scratch.path()));

    ConfigSources sources;
    sources.set.emplace_back("data_dir", scratch.path().string());
    Result<Config> config = load_config(sources);
    if (config.has_error()) return std::move(config).error();
    const SystemClock clock;
    RecentLog log(printer, clock);
    ApplicationOptions options;
    options.config = std::move(*config);
    options.log = &log;
    options.is_embedded = true;
    NodeParts node(std::move(options), [](const Error&) {});
    LVT_TRY(node.make_core(1));
    if (const auto recovered = node.recover(); recovered.has_error()) return recovered.error();
    if (const auto problems = node.storage_watch->problems(); !problems.empty())
        return Error{ErrorKind::corrupt, problems.front()};
    return describe_contents(node.core->topology());
}

}  // namespace

int run_verify(const VerifyArguments& arguments, bool as_json) {
    const Result<json::object> contents = open_copy(arguments);
    if (contents.has_error()) {
        std::cerr << fmt::format(
            "leveret: cannot verify {}: {}\n", arguments.backup.string(), contents.error().message);
        return 1;
    }
    if (as_json) {
        std::cout << json::serialize(*contents) << '\n';
        return 0;
    }
    print_rows(
        std::cout, array_field(*contents, "queues"), {"vhost", "name", "type", "messages"}, {});
    std::cout << fmt::format(
        "The backup is intact. It has {} virtual host(s), {} user(s) and {} message(s).\n",
        count_field(*contents, "vhosts"),
        count_field(*contents, "users"),
        count_field(*contents, "messages"));
    return 0;
}

}  // namespace lvt::broker
