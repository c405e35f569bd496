#include "broker/core/shard_receipts.h"

#include "broker/core/late_acks.h"
#include "broker/core/peers.h"
#include "broker/core/remote_publishes.h"
#include "broker/core/sessions.h"
#include "broker/core/shards.h"

namespace lvt::broker {

using cluster::NodeId;

template <class Which>
std::vector<std::uint64_t> ShardReceipts::numbers(Which&& which) const {
    std::vector<std::uint64_t> out;
    for (const auto& [number, question] : questions_)
        if (which(question)) out.push_back(number);
    return out;
}

void ShardReceipts::ask(ChannelState& channel, const RemoteWaitPtr& wait) {
    if (!channel.remote) return;
    const Milliseconds until = core_.now.monotonic + kServerPatience;
    for (auto& [shard, open] : channel.remote->unreceipted.shards) {
        // Receipts of a shard come in order, so the last one stands for all.
        auto last = questions_.find(open.last_question);
        if (std::exchange(open.changed, false)) {
            Question question;
            question.of_acks =
                !open.acked.empty() || (last != questions_.end() && last->second.of_acks);
            question.of_transaction = channel.mode == ChannelMode::transaction;
            question.item = {shard, ++last_number_, std::exchange(open.acked, {})};
            question.until = until;
            if (!send(question.item)) continue;
            open.last_question = last_number_;
            last = questions_.emplace(last_number_, std::move(question)).first;
        }
        if (!wait || last == questions_.end()) continue;
        ++wait->awaited;
        last->second.waits.push_back(wait);
        last->second.until = until;
    }
}

void ShardReceipts::ask_all() {
    for (const ChannelKey& key : std::exchange(core_.unreceipted, {}))
        if (ChannelState* const channel = sessions_.find_channel(key)) ask(*channel, nullptr);
}

void ShardReceipts::ask_again(NodeId shard) {
    const auto never_answered =
        numbers([&](const Question& one) { return one.item.shard == shard && !send(one.item); });
    for (const std::uint64_t number : never_answered) finish(number, true, true);
    ask_all();
}

bool ShardReceipts::send(const PeerAsksReceipt& item) {
    const NodeId server = core_.topology.shards().at(item.shard).server;
    if (server == core_.node.id) {
        answer(item, server, 0);
    } else if (RemoteNode* const peer = peers_.reachable(server)) {
        if (!takes_claims(*peer)) return false;
        tell(*peer, item);
    }
    return true;
}

void ShardReceipts::on_shard_lost(NodeId shard) {
    // Nobody tells the next node what their transactions have published here.
    const auto lost =
        numbers([&](const Question& one) { return one.item.shard == shard && one.of_transaction; });
    for (const std::uint64_t number : lost) finish(number, true, true);
}

void ShardReceipts::take(const PeerReceipt& item) { finish(item.number, item.refused, true); }

void ShardReceipts::finish(std::uint64_t number, bool refused, bool ends) {
    const auto found = questions_.find(number);
    if (found == questions_.end()) return;
    Question& question = found->second;
    const bool in_doubt = refused && question.of_acks;
    const std::vector<RemoteWaitPtr> waits = std::exchange(question.waits, {});
    if (ends || !question.of_acks || question.of_transaction) questions_.erase(found);
    for (const RemoteWaitPtr& wait : waits) {
        wait->acks_in_doubt |= in_doubt;
        remote_publishes_.answered(wait, in_doubt);
    }
}

void ShardReceipts::on_timer() {
    if (core_.unreceipted_since + core_.options.state_interval <= core_.now.monotonic) ask_all();
    const auto overdue = numbers([&](const Question& one) {
        return one.until <= core_.now.monotonic ||
               (core_.stopping && core_.topology.shards().at(one.item.shard).server == NodeId{});
    });
    for (const std::uint64_t number : overdue) finish(number, true, false);
}

std::optional<Milliseconds> ShardReceipts::next_deadline() const {
    if (!core_.unreceipted.empty()) return core_.unreceipted_since + core_.options.state_interval;
    if (!questions_.empty()) return core_.now.monotonic + core_.options.state_interval;
    return std::nullopt;
}

void ShardReceipts::take(const RemoteNode& peer, const PeerAsksReceipt& item) {
    // Otherwise it asks again when it knows who serves the shard.
    if (peer.follows.contains(item.shard)) answer(item, peer.id, peer.stream);
}

void ShardReceipts::answer(const PeerAsksReceipt& item, NodeId peer, std::uint64_t stream) {
    const auto term = shards_.serves_in(item.shard);
    if (!term) return;
    const bool all = late_acks_.settle(item.acked);
    core_.commits.request();
    core_.wait(
        {core_.commits.ticket(),
         {},
         Waiter::Receipt{peer, stream, item.shard, *term, item.number, !all}});
}

void ShardReceipts::give(const Waiter::Receipt& receipt) {
    if (shards_.serves_in(receipt.shard) != receipt.term) return;
    const PeerReceipt item{receipt.number, receipt.refused};
    if (receipt.peer == core_.node.id) return take(item);
    RemoteNode& peer = peers_.of(receipt.peer);
    if (peer.stream == receipt.stream) tell(peer, item);
}

}  // namespace lvt::broker
