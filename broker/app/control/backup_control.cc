#include "broker/app/control/backup_control.h"

#include "broker/core/topology/topology.h"
#include "broker/management/json/json_values.h"

#include <boost/json/array.hpp>

#include <algorithm>
#include <system_error>
#include <utility>

namespace lvt::broker {
namespace {

constexpr int kBackupUsage = 64;
constexpr int kBackupUnavailable = 69;
constexpr int kBackupFailed = 70;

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

}  // namespace

bool BackupControl::operate(
    const std::string& verb, const boost::json::object& args, ControlHandler::Done& done) {
    if (verb != "backup") return false;
    const auto refuse = [&](std::string why) {
        done(ControlAnswer::refusal(std::move(why), kBackupUsage));
        return true;
    };
    const boost::json::value* const given = args.if_contains("directory");
    const std::filesystem::path target(
        given && given->is_string() ? std::string(given->get_string()) : std::string());
    if (!target.is_absolute()) return refuse("the directory needs an absolute path");
    if (is_inside(target, data_dir_))
        return refuse(target.string() + " lies in the data directory itself");
    if (store_() == nullptr) return refuse("this broker runs in memory only");
    const bool allow_incomplete = args.contains("allow_incomplete");
    barrier_.wait([this, target, allow_incomplete, done = std::move(done)](
                      const CatchUpBarrier::Outcome& outcome) {
        const std::string reason = why_incomplete(core_.topology(), outcome);
        if (reason.empty() || allow_incomplete)
            return copy(target, backup_report(core_.topology(), outcome), done);
        done(ControlAnswer::refusal(
            reason + ", so the backup could lack confirmed data. --allow-incomplete copies what "
                     "the node has",
            kBackupUnavailable));
    });
    return true;
}

void BackupControl::copy(
    const std::filesystem::path& target, const boost::json::object& report,
    const ControlHandler::Done& done) {
    store_()->copy_to(target, [this, report, done](const Result<void>& made) {
        const std::string fault = made.has_error() ? made.error().message : std::string();
        loop_.post([done, report, fault] {
            done(
                fault.empty() ? ControlAnswer{report, {}, 0}
                              : ControlAnswer::refusal(fault, kBackupFailed));
        });
    });
}

}  // namespace lvt::broker
