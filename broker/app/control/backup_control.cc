// The verb backup.
#include "broker/app/cluster/catch_up_barrier.h"
#include "broker/app/control/verb_groups.h"
#include "broker/app/node/data_directory.h"
#include "broker/app/node/store_salvage.h"
#include "broker/config/host/data_dir.h"
#include "broker/core/topology/topology.h"
#include "broker/management/json/json_values.h"
#include "storage/owned_entries.h"
#include "storage/posix_fs.h"
#include "storage/store_copy.h"

#include <algorithm>
#include <system_error>
#include <utility>

namespace lvt::broker {
namespace {

/// Returns whether `path` is `directory` or lies below it.
bool is_inside(const std::filesystem::path& path, const std::filesystem::path& directory) {
    std::error_code error;
    const std::filesystem::path inner = std::filesystem::weakly_canonical(path, error);
    const std::filesystem::path outer = std::filesystem::weakly_canonical(directory, error);
    return std::mismatch(outer.begin(), outer.end(), inner.begin(), inner.end()).first ==
           outer.end();
}

/// Lists the durable queues whose messages a copy of this node lacks, wholly or perhaps in part.
boost::json::object backup_report(
    const Topology& topology, const CatchUpBarrier::Outcome& outcome) {
    boost::json::array missing;
    boost::json::array incomplete;
    topology.for_each_entry([&](const QueueEntry& queue) {
        const bool is_kept =
            queue.shard != nullptr ? queue.shard->has(topology.node()) : queue.record() != nullptr;
        if (!queue.persistent || (is_kept && !outcome.lagging.contains(queue.home))) return;
        (is_kept ? incomplete : missing)
            .push_back(boost::json::object{
                {"vhost", json_text(queue.vhost->name())}, {"name", json_text(queue.name)}});
    });
    return {
        {"definitions_complete", outcome.has_definitions},
        {"missing_queues", std::move(missing)},
        {"incomplete_queues", std::move(incomplete)}};
}

/// Returns an empty string if the copy will hold everything that was confirmed.
std::string why_incomplete(const Topology& topology, const CatchUpBarrier::Outcome& outcome) {
    if (!outcome.has_definitions) return "this node does not reach a majority of its cluster";
    std::string reason;
    topology.for_each_entry([&](const QueueEntry& queue) {
        if (reason.empty() && outcome.lagging.contains(queue.home))
            reason = fmt::format(
                "queue '{}' in vhost '{}' has no leader, or this node's replica is lagging",
                queue.name,
                queue.vhost->name());
    });
    return reason;
}

/// A replica without a leader has entries that only its log holds, and some may be confirmed. This
/// moves them into the queues of the backup, or removes the backup if it fails.
Result<void> add_log_ends(
    const std::filesystem::path& backup, const std::filesystem::path& data_dir,
    cluster::NodeId node, LogSink& log) {
    storage::PosixFs files;
    const auto copied = storage::StoreCopy::copied_up_to(files, data_dir);
    Result<void> salvaged =
        copied.has_error()
            ? Result<void>(copied.error())
            : salvage_store(
                  side_store_options(backup), {node, copied->value_or(storage::Lsn{})}, log);
    const storage::OwnedEntries entries(backup);
    (void)entries.remove({storage::EntryRole::bookkeeping});
    if (salvaged.has_error()) (void)entries.remove({storage::EntryRole::data});
    return salvaged;
}

struct BackupSource {
    BackupSource(const ControlNode& node, LogSink& sink)
        : barrier(node.core, node.thread, node.members), log(sink) {}

    CatchUpBarrier barrier;
    LogSink& log;
    std::filesystem::path data_dir;
    std::function<storage::DurableStore*()> store;
};

/// Makes the copy, and replies when it is durable.
void copy_backup(
    const BackupSource& source, const std::filesystem::path& target,
    const CatchUpBarrier::Outcome& outcome, const ControlRequest& request) {
    const boost::json::object report = backup_report(request.topology(), outcome);
    const auto lagging =
        outcome.lagging.empty() ? std::nullopt : std::optional(request.topology().node());
    // The store may reply after the verbs are gone. The loop does not run any more by then.
    EventLoop& loop = request.node.thread.loop();
    auto finish = [=, &loop, &log = source.log, data_dir = source.data_dir](Result<void> made) {
        if (made.has_value() && lagging) made = add_log_ends(target, data_dir, *lagging, log);
        if (made.has_value() && !predates_protocols(data_dir)) made = mark_protocols(target);
        loop.post([request, report, made] {
            if (made.has_value()) return request.reply(report);
            request.fail(made.error().message, kExitSoftware);
        });
    };
    source.store()->copy_to(target, std::move(finish));
}

void make_backup(BackupSource& source, const ControlRequest& request) {
    const std::filesystem::path target(request.text("directory"));
    if (!target.is_absolute())
        return request.fail("the directory needs an absolute path", kExitUsage);
    if (is_inside(target, source.data_dir))
        return request.fail(target.string() + " lies in the data directory itself", kExitUsage);
    if (!source.store()) return request.fail("this broker runs in memory only", kExitUsage);
    source.barrier.wait([&source, target, request](const CatchUpBarrier::Outcome& outcome) {
        const std::string reason = why_incomplete(request.topology(), outcome);
        if (reason.empty() || request.args.contains("allow_incomplete"))
            return copy_backup(source, target, outcome, request);
        request.fail(
            reason +
            ", so the backup could lack confirmed data. --allow-incomplete copies what "
            "the node has");
    });
}

}  // namespace

ControlVerbs backup_control_verbs(
    const ControlNode& node, const std::filesystem::path& data_dir,
    std::function<storage::DurableStore*()> store, LogSink& log) {
    const auto source = std::make_shared<BackupSource>(node, log);
    source->data_dir = data_dir;
    source->store = std::move(store);
    return {{"backup", with_state(source, make_backup), ControlVerb::not_for_test_brokers}};
}

}  // namespace lvt::broker
