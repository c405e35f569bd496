// The route that writes a backup.
#include "broker/app/routes/node_operations.h"
#include "broker/core/topology/topology.h"
#include "broker/management/json/global_parameters.h"
#include "broker/management/json/json_values.h"
#include "broker/member/catch_up_barrier.h"
#include "broker/node/backup_staging.h"
#include "broker/node/store_salvage.h"
#include "protocol/base/json_fields.h"
#include "storage/durable_file.h"
#include "storage/owned_entries.h"
#include "storage/posix_fs.h"
#include "storage/store/store_copy.h"

#include <boost/json/serialize.hpp>

#include <algorithm>
#include <memory>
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

std::uint64_t size_of_files(const std::filesystem::path& directory) {
    namespace fs = std::filesystem;
    std::uint64_t bytes = 0;
    std::error_code error;
    fs::recursive_directory_iterator entry(
        directory, fs::directory_options::skip_permission_denied, error);
    for (; !error && entry != fs::end(entry); entry.increment(error)) {
        std::error_code no_size;
        if (const auto size = entry->file_size(no_size); !no_size) bytes += size;
    }
    return bytes;
}

/// Counts the durable queues in a copy of this node, and lists those whose messages it lacks,
/// wholly or perhaps in part.
boost::json::object backup_report(
    const Topology& topology, const CatchUpBarrier::Outcome& outcome) {
    std::uint64_t kept = 0;
    boost::json::array missing;
    boost::json::array incomplete;
    topology.for_each_entry([&](const QueueEntry& queue) {
        // The outcome has the shards as of the cut. This node may have joined others since.
        const bool lags = outcome.lagging.contains(queue.home);
        const bool is_kept = queue.shard != nullptr ? outcome.reached.contains(queue.home)
                                                    : queue.record() != nullptr;
        kept += queue.persistent && (is_kept || lags) && queue.delays_for == nullptr ? 1 : 0;
        if (!queue.persistent || (is_kept && !lags)) return;
        (lags ? incomplete : missing)
            .push_back(
                boost::json::object{
                    {"vhost", json_text(queue.vhost->name())}, {"name", json_text(queue.name)}});
    });
    return {
        {"queues", kept},
        {"definitions_complete", outcome.has_definitions},
        {"missing_queues", std::move(missing)},
        {"incomplete_queues", std::move(incomplete)}};
}

/// Requires that the outcome lacks definitions or has a lagging shard.
std::string why_incomplete(const Topology& topology, const CatchUpBarrier::Outcome& outcome) {
    if (!outcome.has_definitions) return "this node does not reach a majority of its cluster";
    const QueueEntry* lagging = nullptr;
    topology.for_each_entry([&](const QueueEntry& queue) {
        if (lagging == nullptr && outcome.lagging.contains(queue.home)) lagging = &queue;
    });
    if (lagging == nullptr) return "a replica on this node is lagging";
    return fmt::format(
        "queue '{}' in vhost '{}' has no leader, or this node's replica is lagging",
        lagging->name,
        lagging->vhost->name());
}

/// Backup runs one request. The store calls it on its own thread, possibly after the operations are
/// gone, and the core's loop does not run any more by then. So only that loop uses `operations_`.
class Backup : public std::enable_shared_from_this<Backup> {
public:
    Backup(const CallPtr& call, std::filesystem::path target)
        : operations_(operations_of(call)),
          log_(operations_.node.log),
          loop_(operations_.node.thread->loop()),
          target_(std::move(target)),
          is_member_(call->api.members.ask != nullptr),
          allows_incomplete_(is_true_field(call->body, "allow_incomplete")),
          call_(call) {}

    /// The first wait spares the copy of the tables if the backup cannot be complete.
    void begin() {
        operations_.barrier.wait([self = shared_from_this()](const Outcome& outcome) {
            if (!self->accepts(outcome)) return self->reply({});
            self->operations_.node.store->copy_to(
                {self->target_,
                 [self] { self->loop_.post([self] { self->catch_up(); }); },
                 [self](Result<void> copied) { self->finish(std::move(copied)); }});
        });
    }

private:
    using Outcome = CatchUpBarrier::Outcome;

    bool accepts(const Outcome& outcome) {
        outcome_ = outcome;
        return allows_incomplete_ || (outcome.has_definitions && outcome.lagging.empty());
    }

    /// A replica may have fallen behind while the tables were copied.
    void catch_up() {
        operations_.barrier.wait_again(
            outcome_, [self = shared_from_this()](const Outcome& outcome) {
                if (!self->accepts(outcome))
                    return self->operations_.node.store->end_copy(std::nullopt);
                self->cut();
            });
    }

    /// The copy of every message that is settled by now is committed, so the next wait covers it.
    void cut() {
        const storage::Lsn now = operations_.node.store->health().durable;
        count_messages();
        operations_.barrier.wait_again(
            outcome_, [self = shared_from_this(), now](const Outcome& outcome) {
                self->cut_ = {now, outcome.reached};
                self->gaps_ = backup_report(self->call_->topology(), outcome);
                self->operations_.node.store->end_copy(
                    self->accepts(outcome) ? std::optional(now) : std::nullopt);
            });
    }

    void count_messages() {
        call_->topology().for_each_entry([this](const QueueEntry& queue) {
            if (const QueueRecord* const record = queue.record()) messages_ += record->count();
        });
    }

    /// Runs on the store's thread. It uses `cut_` and `gaps_` only after end_copy().
    void finish(Result<void> made) {
        std::set<cluster::NodeId> short_logs;
        if (made.has_value()) {
            made = is_member_ ? add_log_ends(short_logs) : mark_without_logs();
            const bool is_usable = made.has_value() && (allows_incomplete_ || short_logs.empty());
            if (is_usable && made.has_value()) made = record_gaps(!short_logs.empty());
            if (!is_usable) (void)storage::OwnedEntries(target_).remove({storage::EntryRole::data});
        }
        bytes_ = size_of_files(target_);
        loop_.post([self = shared_from_this(), made, short_logs] {
            self->outcome_.lagging.insert(short_logs.begin(), short_logs.end());
            self->reply(made);
        });
    }

    /// Moves the ends of the logs into the queues of the copy.
    Result<void> add_log_ends(std::set<cluster::NodeId>& short_logs) const {
        const Result<Salvaged> salvaged = salvage_store(side_store_options(target_), cut_, log_);
        (void)storage::OwnedEntries(target_).remove({storage::EntryRole::bookkeeping});
        if (salvaged.has_error()) return salvaged.error();
        for (const auto& [shard, end] : cut_.ends)
            if (salvaged->short_logs.contains(shard)) short_logs.insert(shard);
        return {};
    }

    /// After a disaster the command's output is gone, so `leveret verify` needs it in the backup.
    Result<void> record_gaps(bool has_short_logs) {
        const bool is_complete = !has_short_logs && is_true_field(gaps_, "definitions_complete") &&
                                 array_field(gaps_, "incomplete_queues").empty();
        if (is_complete && array_field(gaps_, "missing_queues").empty()) return {};
        gaps_["complete"] = is_complete;
        storage::PosixFs files;
        return storage::store_file(files, target_ / kBackupGapsFile, boost::json::serialize(gaps_));
    }

    Result<void> mark_without_logs() const {
        storage::PosixFs files;
        LVT_TRY_ASSIGN(const auto last, storage::StoreCopy::copied_up_to(files, target_));
        return storage::StoreCopy::mark_salvaged(files, target_, last.value_or(storage::Lsn{}));
    }

    void reply(const Result<void>& made) {
        if (!accepts(outcome_))
            return call_->unavailable(
                why_incomplete(call_->topology(), outcome_) +
                ", so the backup could lack confirmed data. --allow-incomplete copies what the "
                "node has");
        if (made.has_error()) return call_->internal_error(made.error().message);
        boost::json::object report = backup_report(call_->topology(), outcome_);
        // A follower's records lack the messages that are still in its logs.
        if (!is_member_) report["messages"] = messages_;
        report["bytes"] = bytes_;
        // The reply does not wait for the record, because a full disk must not fail a backup.
        if (outcome_.has_definitions && outcome_.lagging.empty())
            call_->api.administer(
                ChangeDefinitions{{note_backup(SystemClock().now().wall)}}, [](const auto&) {});
        call_->value(std::move(report));
    }

    NodeOperations& operations_;
    LogSink& log_;
    EventLoop& loop_;
    const std::filesystem::path target_;
    const bool is_member_;
    const bool allows_incomplete_;
    const CallPtr call_;
    Outcome outcome_;
    LogCut cut_;
    boost::json::object gaps_;
    std::uint64_t messages_ = 0;
    std::uint64_t bytes_ = 0;
};

void make_backup(const CallPtr& call) {
    if (!has_data_directory(call)) return;
    const std::filesystem::path target(string_field(call->body, "directory"));
    if (!target.is_absolute()) return call->conflict("the directory needs an absolute path");
    if (is_inside(target, node_of(call).config.data_dir))
        return call->conflict(target.string() + " lies in the data directory itself");
    if (!node_of(call).store) return call->conflict("this broker runs in memory only");
    std::make_shared<Backup>(call, target)->begin();
}

constexpr Endpoint kBackupRoutes[] = {
    {http::Verb::post, "/ctl/backup", Access::socket, make_backup},
};

}  // namespace

std::span<const Endpoint> backup_routes() { return kBackupRoutes; }

}  // namespace lvt::broker
