#include "broker/core/methods/transactions.h"

#include "broker/core/context/sessions.h"
#include "broker/core/failover/replication_events.h"
#include "broker/core/methods/basic_methods.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// Of one transaction, in one turn whatever else there is.
constexpr std::size_t kPublishedAtOnce = 1'000;

/// To every node that may get one of its acknowledgements: see UnsyncedPublishes.
void announce(CoreContext& core, const ChannelState& channel) {
    core.commits.note_transaction();
    if (!channel.remote) return;
    for (const RemoteChannel::Place& place : channel.remote->places) {
        if (knows<PeerTransaction>(*place.peer)) tell(*place.peer, PeerTransaction{});
    }
}

}  // namespace

/// An exchange that is missing or refused has failed at once. Bindings are those of now, whatever is bound until the commit.
void Transactions::add(ChannelState& channel, Publish& command, const Route& route) {
    TransactedPublish& added = channel.transaction.publishes.emplace_back();
    added.publish = std::move(command);
    const Message& message = *added.publish.message;
    std::uint64_t size = sizeof added + message.charge();
    if (!message.exchange().empty()) {
        const auto add_name = [&](const QueueEntry& queue) {
            added.queues.push_back(queue.name);
            size += sizeof(Bytes) + queue.name.size();
        };
        for (const Queue* const queue : route.queues) {
            if (queue->delayed)
                added.delay_queues.push_back(queue->uid);
            else
                add_name(queue->entry);
        }
        for (const QueueEntry* const queue : route.elsewhere) add_name(*queue);
    }
    for (const Queue* const queue : route.queues)
        if (queue->entry.replicated) channel.transaction.replicated.insert(queue->uid);
    for (const QueueEntry* const queue : route.elsewhere)
        if (queue->replicated) channel.transaction.replicated.insert(queue->uid);
    channel.transaction.memory.add(bytes_, size);
    const std::uint64_t limit = core_.options.transaction_bytes_max;
    if (limit != 0 && bytes_ > limit) end_largest();
}

void Transactions::end_largest() {
    ChannelState* largest = nullptr;
    for (const auto& lane : sessions_.all()) {
        for (const auto& session : lane) {
            if (!session || session->closing) continue;
            for (const auto& [id, channel] : session->channels) {
                if (!largest ||
                    channel->transaction.memory.bytes() > largest->transaction.memory.bytes())
                    largest = channel.get();
            }
        }
    }
    if (!largest) return;
    sessions_.fail(
        *largest,
        {amqp::ReplyCode::resource_error,
         fmt::format(
             "this transaction has {} bytes and is rolled back: all that await their tx.commit may "
             "take {} (three quarters of vm_memory_high_watermark)",
             largest->transaction.memory.bytes(),
             core_.options.transaction_bytes_max),
         amqp::BasicPublish::kClassId,
         amqp::BasicPublish::kMethodId});
}

/// All of it in one record: atomic over its queues. Only a full queue that rejects publishes takes no part in it; RabbitMQ
/// tells the client so after the rest is done.
void Transactions::commit(ChannelState& channel) {
    if (replication_.awaited.wait_with_commit(channel)) return;
    // Its acknowledgements must not count without its publishes.
    if (channel.server_given_up) return fail_partial(channel);
    const RemoteWaitPtr elsewhere = core_.clustered() ? std::make_shared<RemoteWait>() : nullptr;
    const bool done = publish(channel, elsewhere);
    if (!done) {
        Perform again{
            channel.session->id, channel.id, std::make_unique<amqp::Method>(amqp::TxCommit{})};
        (void)sessions_.put_off(channel, again);
        return;
    }
    const bool refused = channel.transaction.refused;
    finish(channel);
    if (refused) return fail_partial(channel);
    replication_.receipts.ask(channel, elsewhere);
    if (elsewhere && elsewhere->awaited > 0) {
        core_.commits.request();
        sessions_.pause(channel);
        elsewhere->then = Waiter{
            channel.last_ticket,
            key_of(channel),
            Waiter::HeldReply{std::make_unique<amqp::Method>(amqp::TxCommitOk{})}};
        return;
    }
    if (core_.commits.durable(channel.last_ticket))
        return sessions_.reply(channel, amqp::TxCommitOk{});
    sessions_.reply_when_durable(channel, amqp::TxCommitOk{});
}

/// One with many publishes takes several turns, in which no commit is written. Such ones come one after the other, with a commit between
/// them, so that nobody waits for the disk longer than that.
bool Transactions::publish(ChannelState& channel, const RemoteWaitPtr& elsewhere) {
    Transaction& transaction = channel.transaction;
    const bool in_turns = !sessions_.is_draining() && !core_.clustered() &&
                          transaction.publishes.size() > kPublishedAtOnce;
    if (in_turns && !transaction.under_way) {
        if (under_way_ || unwritten_) return false;
        under_way_ = transaction.under_way = true;
    }
    VirtualHost& vhost = *channel.session->vhost;
    Route route;
    for (std::size_t& at = transaction.published; at < transaction.publishes.size(); ++at) {
        if (in_turns && core_.client_work.is_over()) return false;
        TransactedPublish& transacted = transaction.publishes[at];
        route.clear();
        Exchange* const exchange = vhost.find_exchange(transacted.publish.message->exchange());
        route.stats = exchange ? &exchange->stats : nullptr;
        for (const Bytes& name : transacted.queues) {
            if (QueueEntry* const queue = vhost.find_queue(name)) route.add(*queue);
        }
        for (const storage::QueueUid uid : transacted.delay_queues) {
            if (Queue* const queue = core_.topology.find_queue(uid)) route.queues.push_back(queue);
        }
        const Message& message = *transacted.publish.message;
        if (message.exchange().empty()) {
            const auto& more_keys = transacted.publish.more_keys;
            if (more_keys)
                vhost.route(nullptr, message, route, *more_keys);
            else
                vhost.route(nullptr, message, route);
        }
        core_.client_work.add_message(
            message.properties().size(), message.body().size(), route.size());
        transaction.refused |= !publishing_.publish_to(
            route, channel, transacted.publish, elsewhere ? &elsewhere : nullptr);
    }
    return true;
}

void Transactions::finish(ChannelState& channel) {
    Transaction transaction = std::exchange(channel.transaction, {});
    if (!transaction.publishes.empty() && !transaction.settles.empty()) announce(core_, channel);
    for (Settle& command : transaction.settles) basic_.settle(channel, command);
    if (!transaction.under_way) return;
    under_way_ = false;
    if (!core_.commits.enabled()) return;
    unwritten_ = true;
    core_.commits.request();
}

void Transactions::fail_partial(ChannelState& channel) {
    sessions_.fail(
        channel,
        {amqp::ReplyCode::precondition_failed,
         "partial tx completion",
         amqp::TxCommit::kClassId,
         amqp::TxCommit::kMethodId});
}

std::vector<DeliveryRange> outside_transaction(
    const ChannelState& channel, ConsumerSlot slot, DeliveryIndex end) {
    std::vector<DeliveryRange> inside;
    for (const Settle& settle : channel.transaction.settles) {
        if (settle.slot == slot) inside.push_back({settle.first, settle.first + settle.count});
    }
    std::sort(inside.begin(), inside.end(), [](const auto& a, const auto& b) {
        return a.first < b.first;
    });
    std::vector<DeliveryRange> outside;
    DeliveryIndex at = 0;
    for (const DeliveryRange& range : inside) {
        if (at < range.first) outside.push_back({at, range.first});
        at = range.end;
    }
    if (at < end) outside.push_back({at, end});
    return outside;
}

}  // namespace lvt::broker
