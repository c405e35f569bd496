// Passes a lane's commands, another node's items and due waiters to their components.
#include "broker/core/context/message_counts.h"
#include "broker/core/core_state.h"
#include "broker/core/delivery/confirms.h"
#include "broker/core/delivery/leases.h"
#include "broker/core/delivery/successors.h"
#include "protocol/base/prefetch.h"

#include <functional>
#include <span>

namespace lvt::broker {

using amqp::AmqpError;
using amqp::ReplyCode;

namespace {

/// The property flags of a content header without properties.
constexpr ByteView kNoProperties("\0\0", 2);
constexpr std::size_t kFewQueues = 16;
/// A held ack holds up no publish, and later acks join it.
template <class Command>
constexpr bool kPassesHeldAcks =
    std::is_same_v<Command, Publish> || std::is_same_v<Command, Settle>;

/// An earlier publish has failed the will's channel, or a limit has refused it.
[[gnu::noinline]] ChannelState* reopen_for_will(
    Sessions& sessions, LaneIndex lane, const PublishWill& will) {
    SessionState* const session = sessions.find(lane, will.session);
    if (!session || session->closing || !session->vhost) return nullptr;
    return &sessions.add_channel(*session, will.channel);
}

/// The publish's channel has failed, or a limit has refused it.
template <class Command>
[[gnu::noinline]] void discard_publish(Sessions& sessions, LaneIndex lane, Command& publish) {
    const SessionState* const session = sessions.find(lane, publish.session);
    const ChannelId channel = publish.channel;
    if (session && precedes_acks(std::move(publish)))
        sessions.order().begin_loss(sender_of(*session, channel));
}

/// Returns true if a lost publish has ended the session, whose client learns of no further result.
bool has_lost_publish(Sessions& sessions, const ChannelState& channel) {
    return channel.session->is_dismissed &&
           sessions.order().judge(sender_of(channel)) == CommandOrder::Verdict::requeue;
}

/// Acks in random order would each wait for memory twice: for the delivery, and for its message.
/// So both are loaded while earlier commands run. `rest` begins with the current command, and has
/// more than kPrefetchAhead.
[[gnu::noinline]] void prefetch_settled(
    Sessions& sessions, LaneIndex lane, std::span<const LaneCommand> rest) {
    const auto prefetch = [&](std::size_t ahead, auto load) {
        const auto* const settle = std::get_if<Settle>(&rest[ahead]);
        const ChannelState* const channel =
            settle ? sessions.addressed(lane, settle->session, settle->channel) : nullptr;
        if (!channel) return;
        const Consumer* const consumer = channel->consumer(settle->slot);
        std::invoke(load, consumer ? consumer->unacked : channel->gets, settle->first);
    };
    prefetch(kPrefetchAhead, &UnackedList::prefetch);
    prefetch(kPrefetchAhead / 2, &UnackedList::prefetch_message);
}

}  // namespace

template <class Command>
void CoreState::dispatch(LaneIndex lane, Command& command) {
    if constexpr (std::is_same_v<Command, Login>) {
        logins_.perform(lane, command);
    } else if constexpr (requires { session_methods_.perform(lane, command); }) {
        dispatch_to_session(lane, command);
    } else {
        ChannelState* channel = sessions_.addressed(lane, command.session, command.channel);
        if constexpr (std::is_same_v<Command, PublishWill>) {
            if (!channel && command.was_permitted)
                channel = reopen_for_will(sessions_, lane, command);
        }
        if (!channel) [[unlikely]] {
            if (access_.defer_before_vhost(lane, command)) return;
            if constexpr (std::is_base_of_v<Publish, Command>)
                discard_publish(sessions_, lane, command);
            return;
        }
        if constexpr (std::is_same_v<Command, Settle>) {
            if (channel->waiting) free_deferred_ids(core_, *channel, command);
        } else if constexpr (std::is_same_v<Command, Attach>) {
            if (channel->waiting) takeover_.reserve_ahead(*channel, command);
        }
        if (sessions_.deferred(*channel, command)) [[unlikely]]
            return access_.on_deferred(*channel);
        if constexpr (!kPassesHeldAcks<Command>) {
            if (!channel->held_acks.empty()) [[unlikely]]
                return sessions_.park(*channel, std::move(command), ParkReason::acks);
        }
        const auto run = [&] { dispatch_to_channel(*channel, command); };
        if (channel->session->access) [[unlikely]] {
            if constexpr (std::is_same_v<Command, Consume>) revocations_.watch(*channel->session);
            return access_.guard(*channel->session, channel, command, run);
        }
        run();
    }
}

template <class Command>
void CoreState::dispatch_to_session(LaneIndex lane, Command& command) {
    if constexpr (std::is_same_v<Command, CloseSession>) {
        logins_.forget(lane, command.session);
    } else if (access_.defer_before_vhost(lane, command)) {
        return;
    }
    const auto run = [&] { session_methods_.perform(lane, command); };
    if constexpr (std::is_same_v<Command, OpenVhost>) {
        SessionState* const session = sessions_.find(lane, command.session);
        if (session && session->access) return access_.guard(*session, nullptr, command, run);
    }
    run();
}

/// Returns true if the cluster is changing the queue or the exchange that the method is about.
template <class M>
bool CoreState::awaits_definitions(const ChannelState& channel, const M& method) const {
    const VirtualHost& vhost = *channel.session->vhost;
    if constexpr (M::kClassId == amqp::ExchangeDeclare::kClassId) {
        if constexpr (requires { method.destination; })
            return changes_.is_unsettled(vhost, false, method.destination);
        else if constexpr (requires { method.exchange; })
            return changes_.is_unsettled(vhost, false, method.exchange);
    } else if constexpr (requires { method.queue; }) {
        // In a declaration, the empty name asks for a new queue.
        const bool means_last = method.queue.empty() && !std::is_same_v<M, amqp::QueueDeclare>;
        const ByteView name = means_last ? channel.last_queue : method.queue;
        const QueueEntry* const queue = vhost.find_queue(name);
        return (queue && closing_.holds(*queue)) || (M::kClassId == amqp::QueueDeclare::kClassId &&
                                                     changes_.is_unsettled(vhost, true, name));
    }
    return false;
}

template <class Command>
void CoreState::dispatch_to_channel(ChannelState& channel, Command& command) {
    if constexpr (std::is_same_v<Command, Consume>) {
        if (core_.clustered() && awaits_definitions(channel, *command.method))
            return sessions_.wait_for_definitions(channel, std::move(command));
    }
    if constexpr (requires { basic_.perform(channel, command); })
        basic_.perform(channel, command);
    else if constexpr (std::is_same_v<Command, Lease>)
        lease(core_, channel, key_of(channel), command);
    else if constexpr (std::is_same_v<Command, Settle>)
        acks_.perform(channel, command);
    else if constexpr (std::is_same_v<Command, WriteTable>)
        table_writes_.perform(channel, command);
    else if constexpr (std::is_same_v<Command, Pick>)
        picker_.perform(channel, command);
    else if constexpr (std::is_same_v<Command, PublishOnce>)
        publish_once(channel, command);
    else if constexpr (std::is_same_v<Command, AnnounceSettle>)
        note_announced_settle(channel, command);
    else if constexpr (std::is_same_v<Command, Attach>)
        takeover_.attach(channel, command);
    else if constexpr (std::is_same_v<Command, JoinGroup>)
        channel.joined_group = std::move(*command.queue);
    else if constexpr (std::is_same_v<Command, BindAll>)
        perform_like<amqp::QueueBind>(channel, command, command.bindings->queue, exchange_methods_);
    else if constexpr (std::is_same_v<Command, CheckRead>)
        perform_like<amqp::QueueBind>(channel, command, {}, exchange_methods_);
    else if constexpr (requires { deletions_.run(channel, command); })
        perform_like<amqp::QueueDelete>(channel, command, *command.queue, deletions_);
    else
        perform(channel, command);
}

template <class Command>
bool CoreState::admits_method(ChannelState& channel, Command& command) {
    if (core_.client_work.is_over()) return sessions_.yield(channel, std::move(command)), false;
    core_.client_work.add_method();
    return true;
}

template <class M, class Command, class Component>
[[gnu::noinline]] void CoreState::perform_like(
    ChannelState& channel, Command& command, ByteView queue, Component& component) {
    if (has_lost_publish(sessions_, channel) || !admits_method(channel, command)) return;
    if (core_.clustered() && !queue.empty() &&
        awaits_definitions(channel, M{.queue = Bytes(queue)}))
        return sessions_.wait_for_definitions(channel, std::move(command));
    if (Done done = component.run(channel, command); done.has_error())
        sessions_.fail(channel, caused_by<M>(std::move(done).error()));
}

[[gnu::noinline]] void CoreState::perform(ChannelState& channel, CheckWrite& command) {
    if (!admits_method(channel, command)) return;
    if (Done done = check_write(channel, *command.target); done.has_error())
        return sessions_.fail(channel, caused_by<amqp::BasicPublish>(std::move(done).error()));
    sessions_.reply(channel, amqp::AccessRequestOk{});
}

[[gnu::noinline]] void CoreState::perform(ChannelState& channel, PublishRefused& command) {
    if (has_lost_publish(sessions_, channel) || !admits_method(channel, command)) return;
    const Done allowed = check_write(channel, *command.target);
    sessions_.fail(
        channel,
        caused_by<amqp::BasicPublish>(allowed.has_error() ? allowed.error() : *command.error));
}

Done CoreState::check_write(const ChannelState& channel, const RoutingTarget& target) {
    const MessageParts parts{
        ShortView::cut(target.exchange), ShortView::cut(target.routing_key), kNoProperties};
    const auto found =
        publishing_.find_exchange(*channel.session, *MessageBuilder::build(core_.pool, parts, {}));
    return found.has_error() ? Done(found.error()) : Done();
}

[[gnu::noinline]] void CoreState::perform(ChannelState& channel, AwaitDurable& command) {
    const Confirm confirm{command.session, command.channel, false, command.number, command.number};
    const auto wait = std::make_shared<RemoteWait>();
    ack_barriers_.ask(channel, wait);
    if (wait->awaited > 0) {
        wait->then = Waiter{
            channel.last_ticket, key_of(channel), Waiter::ConfirmRun{confirm.first, confirm.last}};
        return;
    }
    core_.commits.request();
    core_.wait({core_.commits.ticket(), key_of(channel), Waiter::Leased{confirm}});
}

[[gnu::noinline]] void CoreState::publish_once(ChannelState& channel, PublishOnce& command) {
    Queue* const queue = core_.topology.find_queue(command.send->queue);
    if (!queue) return nack_publish(core_, channel, command.publish_seqno);
    if (core_.is_closed(queue->entry))
        return sessions_.wait_for_definitions(channel, std::move(command));
    publishing_.publish_once(channel, *queue, command);
    if (command.send->id) queue_limits_.arm_deduplication(*queue);
}

[[gnu::noinline]] void CoreState::perform(LaneIndex lane, LaneCommand& command) {
    std::visit([this, lane](auto& one) { dispatch(lane, one); }, command);
}

[[gnu::noinline]] void CoreState::pace(LaneIndex lane, const LaneCommand& last) {
    const auto* const publish = std::get_if<Publish>(&last);
    ChannelState* const channel =
        publish ? sessions_.addressed(lane, publish->session, publish->channel) : nullptr;
    if (!channel || channel->session->internal) return;
    const Route* const route = channel->route_cache.find(*publish->message, core_.topology.epoch());
    if (route && route->queues.size() == 1)
        flow_control_.on_flood(*channel->session, *route->queues.front());
}

[[gnu::flatten]] void CoreState::apply(LaneIndex lane, CommandBatch& batch, Time now) {
    note_input(now);
    if (!core_.serves() && service_.hold(lane, batch)) [[unlikely]]
        return;
    const LaneCommand* const last =
        batch.size() < FlowControl::kFloodCommands ? nullptr : &batch.back();
    for (LaneCommand& command : batch) {
        if (&command == last) [[unlikely]]
            pace(lane, command);
        if (auto* const publish = std::get_if<Publish>(&command)) [[likely]] {
            dispatch(lane, *publish);
            continue;
        }
        const std::span<const LaneCommand> rest(&command, std::to_address(batch.end()));
        if (rest.size() > kPrefetchAhead) prefetch_settled(sessions_, lane, rest);
        perform(lane, command);
    }
    batch.clear();
}

template <class Command>
[[gnu::noinline]] bool CoreState::yield_if_long(ChannelState& channel, Command& command) {
    const Route* const known = channel.route_cache.find(*command.message, core_.topology.epoch());
    if (known && known->size() <= kFewQueues) return false;
    sessions_.yield(channel, std::move(command));
    return true;
}

void CoreState::perform(ChannelState& channel, Publish& command) {
    if (core_.client_work.is_over()) [[unlikely]] {
        if (yield_if_long(channel, command)) return;
    }
    if (channel.session->traits.moves_messages) [[unlikely]]
        return moves_.perform(channel, command);
    publishing_.publish(channel, command);
}

void CoreState::perform(ChannelState& channel, PublishWill& command) {
    if (core_.client_work.is_over() && yield_if_long(channel, command)) return;
    wills_.perform(channel, command);
}

void CoreState::perform(ChannelState& channel, Perform& command) {
    if (has_lost_publish(sessions_, channel)) return;
    if (!std::holds_alternative<amqp::BasicGet>(*command.method) &&
        !admits_method(channel, command))
        return;
    const auto visit = [&]<class M>(const M& method) {
        if (core_.clustered() && awaits_definitions(channel, method))
            return sessions_.wait_for_definitions(channel, std::move(command));
        Done done;
        if constexpr (requires { exchange_methods_.run(channel, method); })
            done = exchange_methods_.run(channel, method);
        else if constexpr (requires { queue_methods_.run(channel, method); })
            done = queue_methods_.run(channel, method);
        else if constexpr (requires { deletions_.run(channel, method); })
            done = deletions_.run(channel, method);
        else if constexpr (requires { basic_.run(channel, method); })
            done = basic_.run(channel, method);
        else
            done = AmqpError{ReplyCode::command_invalid, "unimplemented method"};
        if (done.has_error()) sessions_.fail(channel, caused_by<M>(std::move(done).error()));
    };
    std::visit(visit, *command.method);
}

void CoreState::on_due(Waiter& waiter) {
    const ChannelKey& key = waiter.channel;
    if (auto* const run = std::get_if<Waiter::ConfirmRun>(&waiter.action)) {
        ChannelState* const channel = sessions_.find_channel(key);
        if (!channel) return;
        count_confirmed(*channel, run->last - run->first + 1);
        core_.effects(key.lane).push_back(
            Confirm{key.session, key.channel, false, run->first, run->last});
    } else if (auto* const held = std::get_if<Waiter::HeldReply>(&waiter.action)) {
        ChannelState* const channel = sessions_.find_channel(key);
        if (!channel) return;
        if (held->method) {
            core_.effects(key.lane).push_back(
                Reply{key.session, key.channel, std::move(held->method)});
        }
        sessions_.resume(*channel);
    } else if (std::holds_alternative<Waiter::ChannelDone>(waiter.action)) {
        sessions_.finish_channel(key);
    } else if (std::holds_alternative<Waiter::SessionDone>(waiter.action)) {
        sessions_.forget_session(key);
    } else if (auto* const opened = std::get_if<Waiter::QueueOpened>(&waiter.action)) {
        Queue* const queue = core_.topology.find_queue(opened->queue);
        if (!queue) return;
        core_.list_to_run(*queue);
        if (!queue->entry.replicated || queue->record.delivering() || queue->stream) return;
        // The shard has committed the entry, but the queue's record does not have it yet.
        shards_.hurry_records(queue->entry.home);
        core_.wait({core_.commits.ticket(), {}, Waiter::QueueOpened{queue->uid}});
    } else if (auto* const gone = std::get_if<Waiter::ConsumerGone>(&waiter.action)) {
        const ChannelState* const channel = sessions_.find_channel(key);
        const Consumer* const consumer = channel ? channel->consumer(gone->effect.slot) : nullptr;
        if (consumer && consumer->id == gone->consumer)
            core_.effects(key.lane).push_back(gone->effect);
    } else if (auto* const done = std::get_if<Waiter::Administered>(&waiter.action)) {
        core_.output.answers.push_back(std::move(done->answer));
    } else if (auto* const published = std::get_if<Waiter::PublishedFor>(&waiter.action)) {
        ForwardedPublishes::send_batch_answer(peers_.of(published->peer), *published);
    } else if (const auto* const leased = std::get_if<Waiter::Leased>(&waiter.action)) {
        if (sessions_.find_channel(key)) core_.effects(key.lane).push_back(leased->answer);
    } else if (const auto* const stored = std::get_if<Waiter::GroupStored>(&waiter.action)) {
        core_.output.group_stored = stored->ticket;
    } else if (const auto* const shard = std::get_if<Waiter::ShardOpened>(&waiter.action)) {
        shards_.open(shard->shard, shard->term);
    } else if (const auto* const receipt = std::get_if<Waiter::Receipt>(&waiter.action)) {
        ack_barriers_.reply(*receipt);
    } else if (std::holds_alternative<Waiter::PublishedHere>(waiter.action)) {
        retries_.on_committed(waiter.ticket);
    } else if (std::holds_alternative<Waiter::MovedHere>(waiter.action)) {
        mover_.on_moved_here(waiter.ticket);
    } else if (std::holds_alternative<Waiter::SnapshotWanted>(waiter.action)) {
        auto snapshot = make_snapshot(core_.topology, core_.commits, core_.clustered());
        snapshot.is_ahead_of_journal = !core_.commits.durable(core_.topology_ticket);
        core_.output.store.emplace_back(SnapshotRequest{std::move(snapshot)});
    }
}

Result<void> CoreState::take(RemoteNode& peer, PeerItem& item) {
    if (flow_control_.take_alarm(peer, item)) return {};
    const auto visit = [&]<class Item>(Item& one) -> Result<void> {
        if constexpr (requires { forwarded_sessions_.handle(peer, one); }) {
            return forwarded_sessions_.handle(peer, one);
        } else if constexpr (requires { answers_.handle(peer, one); }) {
            return answers_.handle(peer, one);
        } else if constexpr (requires { confirms_.handle(peer, one); }) {
            return confirms_.handle(peer, one);
        } else if constexpr (requires { replication_.handle(peer, one); }) {
            return replication_.handle(peer, one);
        } else if constexpr (requires { forwarded_publishes_.handle(peer, one); }) {
            forwarded_publishes_.handle(peer, one);
        } else if constexpr (requires { closing_.handle(peer, one); }) {
            closing_.handle(peer, one);
        } else if constexpr (std::is_same_v<Item, PeerRelay>) {
            core_.output.relayed.push_back({peer.id, Relayed::Kind::message, std::move(one.bytes)});
        } else {
            // Peers handles the first three, and FlowControl the fourth.
            static_assert(
                std::is_same_v<Item, PeerHello> || std::is_same_v<Item, PeerNeeds> ||
                std::is_same_v<Item, LimitCounts> || std::is_same_v<Item, PeerAlarm>);
        }
        return {};
    };
    return std::visit(visit, item);
}

}  // namespace lvt::broker
