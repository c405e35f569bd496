#include "broker/node/unreplicated_messages.h"

#include "broker/core/topology/topology.h"
#include "broker/node/set_aside.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

namespace lvt::broker {
namespace {

constexpr std::size_t kNamedMax = 10;

bool is_only_on(const QueueEntry& queue, const Topology& topology, const NodeLoss& loss) {
    // A private delay queue has no home.
    if (queue.shard == nullptr)
        return (queue.home == cluster::NodeId{} ? topology.node() : queue.home) == loss.node;
    return !loss.hands_over && queue.shard->has(loss.node) &&
           std::ranges::none_of(queue.shard->members, [&](const ShardPlace::Member& member) {
               return member.id != loss.node && member.part != ShardPart::left;
           });
}

std::uint64_t count_messages(const QueueEntry& entry) {
    const std::uint64_t stored = entry.record() ? entry.record()->count() : 0;
    const Queue* const queue = entry.here.get();
    if (!queue) return stored;
    const std::uint64_t delayed = queue->delayed ? queue->delayed->size() : 0;
    const std::uint64_t dead =
        queue->pending_dead_letters ? queue->pending_dead_letters->size() : 0;
    const std::uint64_t held =
        queue->order.ready() + queue->unacked + delayed + dead + queue->in_transit;
    // That lacks the messages of streams and tables, and some of a delay queue that is at work.
    const bool has_more =
        queue->stream || queue->table || (queue->delayed && delayed + queue->in_transit > 0);
    return has_more ? std::max(held, stored) : held;
}

void add_set_aside(const std::filesystem::path& data_dir, std::vector<std::string>& places) {
    const Result<std::vector<SetAside>> found = list_set_aside(data_dir);
    if (found.has_error()) return places.push_back("data that was set aside");
    for (const SetAside& old : *found) {
        if (!has_mark(old.directory, SetAsideMark::disposable) ||
            has_mark(old.directory, SetAsideMark::incomplete))
            places.push_back("those in " + old.directory.string());
    }
}

}  // namespace

std::string describe_loss(const Topology& topology, const NodeLoss& loss) {
    std::vector<std::string> places;
    if (!loss.data_dir.empty()) add_set_aside(loss.data_dir, places);
    const bool is_here = loss.node == topology.node();
    std::size_t unnamed = 0;
    topology.for_each_entry([&](const QueueEntry& queue) {
        if (queue.exclusive || !is_only_on(queue, topology, loss)) return;
        const std::uint64_t messages = is_here ? count_messages(queue) : 0;
        if (is_here ? messages == 0 : !queue.persistent) return;
        if (places.size() >= kNamedMax) return void(++unnamed);
        places.push_back(
            fmt::format(
                "{} in {} '{}' in vhost '{}'",
                is_here ? std::to_string(messages) : "those",
                queue.delays_for ? "exchange" : "queue",
                queue.name,
                queue.vhost->name()));
    });
    if (unnamed > 0) places.push_back(fmt::format("and in {} more", unnamed));
    return fmt::format("{}", fmt::join(places, ", "));
}

}  // namespace lvt::broker
