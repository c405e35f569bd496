#include "broker/node/storage_watch.h"

#include "broker/core/queue/queue.h"
#include "broker/core/topology/topology.h"

#include <fmt/format.h>

#include <utility>

namespace lvt::broker {
namespace {

constexpr Milliseconds kStallCheckInterval{900};
constexpr int kChecksUntilStalled = 4;
constexpr std::size_t kDamagedQueuesNamedMax = 20;

}  // namespace

bool StorageWatch::is_stalled() const { return waiting_checks_ >= kChecksUntilStalled; }

void StorageWatch::check(Milliseconds now) {
    if (now < next_check_) return;
    next_check_ = now + kStallCheckInterval;
    const storage::StoreHealth health = store_.health();
    if (std::exchange(durable_, health.durable) != health.durable) {
        if (is_stalled()) log_.log(LogLevel::warning, "the disk completes writes again");
        waiting_checks_ = 0;
    }
    if (health.appended <= health.durable || is_stalled()) return;
    if (++waiting_checks_ == kChecksUntilStalled)
        log_.log(LogLevel::warning, "the disk has not completed a write for three seconds");
}

std::vector<std::string> StorageWatch::problems() const {
    std::vector<std::string> problems;
    if (is_stalled()) problems.emplace_back("the disk does not complete writes");
    for (const storage::QueueUid uid : core_.findings().damaged_queues) {
        const Queue* const queue = core_.topology().find_queue(uid);
        if (!queue || !queue->is_damaged() || problems.size() >= kDamagedQueuesNamedMax) continue;
        problems.push_back(
            fmt::format(
                "queue '{}' in vhost '{}' is stopped by damaged messages{}",
                queue->entry.name,
                queue->entry.vhost->name(),
                queue->has_damaged_page ? " among those that it has paged out; restart the broker"
                                        : ""));
    }
    if (const std::string damage = store_.health().damage; !damage.empty())
        problems.push_back("stored data is damaged: " + damage);
    return problems;
}

}  // namespace lvt::broker
