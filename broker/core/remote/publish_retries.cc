#include "broker/core/remote/publish_retries.h"

#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/delivery/deduplication.h"
#include "broker/core/message/message_copy.h"
#include "broker/core/remote/forwarded_publishes.h"
#include "broker/core/remote/outbox.h"
#include "broker/core/remote/publish_confirms.h"
#include "broker/core/replication/shards.h"
#include "protocol/base/assert.h"

#include <algorithm>

namespace lvt::broker {

using cluster::NodeId;

std::uint64_t PublishRetries::take_own_mark(NodeId shard) {
    const std::uint64_t mark = next_mark(shard);
    (void)shards_.is_news(shard, core_.node, mark);
    shards_.note_answer(shard, core_.node, mark, true);
    return mark;
}

void PublishRetries::keep_own(Item item, bool refused) {
    const Ticket ticket = core_.commits.ticket();
    if (item.awaited) core_.commits.request();
    if (own_.empty() || own_.back().ticket != ticket)
        core_.wait({ticket, {}, Waiter::PublishedHere{}});
    own_.push_back(Own{std::move(item), ticket, refused});
}

void PublishRetries::on_committed(Ticket ticket) {
    while (!own_.empty() && own_.front().ticket <= ticket) {
        Own own = own_.pop_front();
        core_.answered_marks[own.item.publish.shard] = own.item.publish.mark;
        if (own.item.awaited) confirms_.finish_publish(*own.item.awaited, own.refused);
    }
}

void PublishRetries::reclaim_own(NodeId shard) {
    for (std::size_t left = own_.size(); left > 0; --left) {
        Own own = own_.pop_front();
        if (own.item.publish.shard == shard)
            await_leader(std::move(own.item));
        else
            own_.push_back(std::move(own));
    }
}

void PublishRetries::count_unconfirmed(
    std::unordered_map<std::uint64_t, std::uint64_t>& counts) const {
    for (std::size_t i = 0; i < own_.size(); ++i) {
        const std::optional<AwaitedPublish>& awaited = own_[i].item.awaited;
        const auto* const run =
            awaited ? std::get_if<AwaitedPublish::Run>(&awaited->what) : nullptr;
        if (run) ++counts[run->channel.incarnation];
    }
}

void PublishRetries::await_leader(Item item) {
    // The next leader gets all retries before the acks that the previous one has not committed.
    MessagePtr& message = item.publish.message;
    if (item.publish.may_be_successor && message->provenance() == Provenance::published) {
        message = copy_of(core_.pool, *message);
        message.mutable_get()->set_provenance(Provenance::successor);
    }
    std::deque<Waiting>& items = items_[item.publish.shard];
    const auto place = std::ranges::upper_bound(
        items, item.publish.mark, {}, [](const Waiting& one) { return one.item.publish.mark; });
    items.insert(place, {std::move(item), core_.now.monotonic + kLeaderTimeout});
}

void PublishRetries::reclaim(RemoteNode& peer, NodeId shard) {
    for (KeptPublish& kept : peer.kept) {
        if (kept.publish.shard != shard) continue;
        std::optional<AwaitedPublish> awaited = PublishConfirms::withdraw(peer, kept);
        await_leader({std::move(kept.publish), std::move(awaited), kept.unconfirmed});
    }
    std::erase_if(peer.kept, [](const KeptPublish& kept) { return !kept.publish.message; });
}

void PublishRetries::retry_pending() {
    for (auto& [shard, items] : items_) {
        const NodeId leader = core_.topology.shards().at(shard).server;
        RemoteNode* const peer = peers_.reachable(leader);
        while (!items.empty() && (peer || leader == core_.node.id)) {
            Item item = std::move(items.front().item);
            items.pop_front();
            // The next leader cannot tell whether a full queue has rejected a drain's import, whose
            // connection must then end. It can for a redrive.
            if (item.publish.is_checked_import && item.unconfirmed)
                abandon(item);
            else if (peer)
                retry(*peer, item);
            else
                retry_here(item);
        }
    }
    std::erase_if(items_, [](const auto& one) { return one.second.empty(); });
}

std::vector<NodeId> PublishRetries::overdue_shards() const {
    std::vector<NodeId> shards;
    for (const auto& [shard, items] : items_)
        if (items.front().until <= core_.now.monotonic) shards.push_back(shard);
    return shards;
}

void PublishRetries::give_up(NodeId shard) {
    for (const auto& [id, peer] : peers_.all()) reclaim(*peer, shard);
    if (auto items = items_.extract(shard))
        for (Waiting& waiting : items.mapped()) abandon(waiting.item);
}

std::optional<Milliseconds> PublishRetries::next_deadline() const {
    std::optional<Milliseconds> out;
    for (const auto& [shard, items] : items_)
        out = std::min(out.value_or(items.front().until), items.front().until);
    return out;
}

void PublishRetries::check_invariants() const {
    for (std::size_t i = 0; i < own_.size(); ++i) {
        ASSERT(i == 0 || own_[i - 1].ticket <= own_[i].ticket);
        ASSERT(shards_.leading_term(own_[i].item.publish.shard));
    }
    for (const auto& [shard, items] : items_) {
        ASSERT(!items.empty() && items.back().item.publish.mark <= marks_.at(shard));
        // A leader takes a publish for a duplicate if it has seen a higher number.
        for (std::size_t i = 1; i < items.size(); ++i)
            ASSERT(items[i - 1].item.publish.mark < items[i].item.publish.mark);
    }
}

void PublishRetries::retry(RemoteNode& peer, Item& item) {
    const ShardPublish& publish = item.publish;
    if (publish.is_checked_import) tell(peer, PeerImport{kSingleImport | peer.published});
    send_to_shard(peer, std::move(item.publish), item.unconfirmed);
    if (item.awaited) peer.awaited.push_back({peer.published, std::move(item.awaited->what)});
}

void PublishRetries::retry_here(Item& item) {
    const Acceptance acceptance = forwarded_publishes_.publish(item.publish, core_.node).acceptance;
    if (item.awaited) item.awaited->is_passed_over = acceptance == Acceptance::passed_over;
    core_.commits.request();
    keep_own(std::move(item), acceptance == Acceptance::refused);
}

void PublishRetries::abandon(Item& item) {
    core_.answered_marks[item.publish.shard] = item.publish.mark;
    if (item.awaited) confirms_.finish_publish(*item.awaited, true);
    if (item.unconfirmed) sessions_.fail_unconfirmed(*item.unconfirmed);
}

}  // namespace lvt::broker
