#include "broker/core/remote/forwarded_sessions.h"

#include "broker/core/context/sessions.h"
#include "broker/core/delivery/direct_replies.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// A client has fewer than 65,536 channels with few consumers each, so a higher slot is invalid.
constexpr ConsumerSlot kSlotMax = 1u << 24;
/// The bytes of deliveries that may be in transit to one client of another node. The path is longer
/// than to a lane, and credit returns behind the publishes of the client's node.
constexpr std::uint64_t kForwardedWindowBytesMax = 4 * 1024 * 1024;
/// The clients of one node share about this many bytes. Each has at least a lane's window.
constexpr std::uint64_t kForwardedWindowsBytes = 64 * 1024 * 1024;

/// Returns the seq of an unacknowledged delivery. Returns nothing if there is no such delivery, or
/// if the message is not replicated.
std::optional<storage::Seq> seq_of(
    const Topology& topology, ChannelState* channel, ConsumerSlot slot, DeliveryIndex index) {
    Consumer* const consumer = channel ? channel->consumer(slot) : nullptr;
    if (!channel || (slot != 0 && !consumer)) return std::nullopt;
    if (consumer && consumer->queue && !consumer->queue->entry.replicated) return std::nullopt;
    const Unacked* const unacked = (consumer ? consumer->unacked : channel->gets).find(index);
    // A stream's delivery has no message here, and carries its offset in a header.
    if (!unacked || !unacked->entry.message || !unacked->entry.message->persistent())
        return std::nullopt;
    const QueueEntry* const queue = topology.find_entry(unacked->queue);
    return queue && queue->replicated ? std::optional(unacked->entry.seq) : std::nullopt;
}

bool is_method(const LaneCommand& command) {
    return std::holds_alternative<Perform>(command) || std::holds_alternative<Consume>(command) ||
           std::holds_alternative<LeaveGroup>(command);
}

/// The slot of a new consumer may only hold one that BasicMethods::free_slot is meant to replace.
Result<void> check_slot(SessionState* forwarded, ChannelId id, ConsumerSlot slot) {
    const ChannelState* const channel = forwarded ? forwarded->channel(id) : nullptr;
    const Consumer* const there = channel ? channel->consumer(slot) : nullptr;
    const Queue* const queue = there ? there->queue : nullptr;
    if (slot == 0 || slot > kSlotMax || (queue && !queue->entry.replicated))
        return Error{ErrorKind::corrupt, "it consumes in a slot that is taken"};
    return {};
}

/// A stopping node hands its shards over long before this time has passed.
constexpr std::uint64_t kHandoverHoldMs = 60'000;

/// Moves the unacknowledged messages of replicated queues from `list` to Queue::claimed. The client
/// keeps them at the next leader, so the end of its session stub must not requeue them.
void hold_for_next_leader(CoreContext& core, UnackedList& list) {
    std::vector<DeliveryIndex> indexes;
    list.for_each([&](const Unacked& one) {
        const Queue* const queue = core.topology.find_queue(one.queue);
        if (queue && queue->entry.replicated && one.entry.message->persistent())
            indexes.push_back(one.index);
    });
    for (const DeliveryIndex index : indexes) {
        list.take_range(index, index + 1, [&](Unacked&& one) {
            std::unique_ptr<ReservedMessages>& claimed =
                core.topology.find_queue(one.queue)->claimed;
            if (!claimed) claimed = std::make_unique<ReservedMessages>();
            claimed->hold(std::move(one.entry), core.monotonic_ms() + kHandoverHoldMs);
        });
    }
}

}  // namespace

SessionState* ForwardedSessions::find_forwarded(const RemoteNode& peer, SessionId theirs) {
    const auto found = peer.guests.find(theirs.slot);
    if (found == peer.guests.end() || slots_[found->second.slot].theirs != theirs) return nullptr;
    return sessions_.find(sessions_.forwarded_lane(), found->second);
}

Result<void> ForwardedSessions::handle(RemoteNode& peer, OpenShadow& item) {
    if (peer.guests.contains(item.session.slot))
        return Error{ErrorKind::corrupt, "it opens a session twice"};
    std::uint32_t slot = 0;
    if (free_slots_.empty()) {
        slot = static_cast<std::uint32_t>(slots_.size());
        slots_.emplace_back();
    } else {
        slot = free_slots_.back();
        free_slots_.pop_back();
    }
    slots_[slot] = {&peer, item.session, ++last_epoch_};
    const SessionId id{slot, last_epoch_};
    peer.guests[item.session.slot] = id;
    LoginRequest request;
    request.user = std::move(item.user);
    request.peer = std::move(item.peer);
    request.local = std::move(item.local);
    request.internal = request.owner = true;
    request.origin_node = peer.name;
    // The client's node has checked its rights, and sends its prefetch counts.
    request.traits = {
        .uses_tables = true,
        .chooses_prefetch = true,
        .has_no_consumer_timeout = item.has_no_consumer_timeout};
    sessions_.perform(sessions_.forwarded_lane(), Login{id, std::move(request)});
    VhostRequest vhost;
    vhost.vhost = std::move(item.vhost);
    if (!item.connection_name.empty())
        vhost.client_properties.add_string("connection_name", item.connection_name);
    sessions_.perform(sessions_.forwarded_lane(), OpenVhost{id, std::move(vhost)});
    if (SessionState* const forwarded = sessions_.find(sessions_.forwarded_lane(), id)) {
        forwarded->delivery_credit.limit = std::clamp(
            kForwardedWindowsBytes / peer.guests.size(),
            kDeliveryWindowBytes,
            kForwardedWindowBytesMax);
    }
    return {};
}

template <class Command>
Result<void> ForwardedSessions::handle_command(RemoteNode& peer, Command& command) {
    const SessionState* const forwarded = find_forwarded(peer, command.session);
    // The session was closed here, and the other node does not know that yet.
    if (!forwarded) return {};
    command.session = forwarded->id;
    sessions_.perform(sessions_.forwarded_lane(), std::move(command));
    return {};
}

Result<void> ForwardedSessions::handle(RemoteNode& peer, OpenChannel& item) {
    return handle_command(peer, item);
}

Result<void> ForwardedSessions::handle(RemoteNode& peer, CloseChannel& item) {
    return handle_command(peer, item);
}

Result<void> ForwardedSessions::handle(RemoteNode& peer, Perform& item) {
    return handle_command(peer, item);
}

Result<void> ForwardedSessions::handle(RemoteNode& peer, JoinGroup& item) {
    return handle_command(peer, item);
}

Result<void> ForwardedSessions::handle(RemoteNode& peer, LeaveGroup& item) {
    return handle_command(peer, item);
}

Result<void> ForwardedSessions::handle(RemoteNode& peer, StopDeliveries& item) {
    return handle_command(peer, item);
}

Result<void> ForwardedSessions::handle(RemoteNode& peer, Cancel& item) {
    return handle_command(peer, item);
}

Result<void> ForwardedSessions::handle(RemoteNode& peer, Recover& item) {
    return handle_command(peer, item);
}

Result<void> ForwardedSessions::handle(RemoteNode& peer, Settle& item) {
    return handle_command(peer, item);
}

Result<void> ForwardedSessions::handle(RemoteNode& peer, DeliveriesTaken& item) {
    return handle_command(peer, item);
}

Result<void> ForwardedSessions::handle(RemoteNode& peer, CloseSession& item) {
    if (const SessionState* const forwarded = find_forwarded(peer, item.session))
        end_forwarded(forwarded->id);
    return {};
}

void ForwardedSessions::end_forwarded(SessionId id) {
    if (std::exchange(slots_[id.slot].ended, true)) return;
    // The client's node has given up the methods that still wait, and has reported or repeated
    // them.
    if (SessionState* const forwarded = sessions_.find(sessions_.forwarded_lane(), id))
        sessions_.drop_deferred(*forwarded, is_method);
    sessions_.perform(sessions_.forwarded_lane(), CloseSession{id, {}});
}

Result<void> ForwardedSessions::handle(RemoteNode& peer, Consume& item) {
    LVT_TRY(check_slot(find_forwarded(peer, item.session), item.channel, item.slot));
    return handle_command(peer, item);
}

Result<void> ForwardedSessions::handle(RemoteNode& peer, Attach& item) {
    LVT_TRY(check_slot(find_forwarded(peer, item.session), item.channel, item.slot));
    DeliveryIndex end = 0;
    for (const ClaimedMessage& one : item.claims->messages) {
        if (one.index < end || one.index >= item.claims->next)
            return Error{ErrorKind::corrupt, "its claims are in no order"};
        end = one.index + 1;
    }
    return handle_command(peer, item);
}

Result<void> ForwardedSessions::handle(RemoteNode&, PeerDirectReply& item) {
    const VirtualHost* const vhost = core_.topology.find_vhost(item.vhost);
    if (vhost) (void)replies_.deliver(*vhost, item.name, item.message);
    return {};
}

bool ForwardedSessions::send_not_leader(const ChannelState& channel) {
    const Guest& forwarded = slots_[channel.session->id.slot];
    if (!forwarded.peer) return false;
    tell(*forwarded.peer, NotLeader{forwarded.theirs, channel.id});
    return true;
}

void ForwardedSessions::send_stream_start(const Consumer& consumer) {
    const ChannelState& channel = *consumer.channel;
    const Guest& forwarded = slots_[channel.session->id.slot];
    if (!forwarded.peer) return;
    tell(
        *forwarded.peer,
        StreamStart{forwarded.theirs, channel.id, consumer.slot, consumer.cursor->place});
}

void ForwardedSessions::send_forwarded_effects() {
    EffectBatch& batch = core_.effects(sessions_.forwarded_lane());
    for (LaneEffect& effect : batch) {
        const SessionId id = session_of(effect);
        Guest& forwarded = slots_[id.slot];
        if (forwarded.epoch != id.epoch) continue;
        if (forwarded.peer) std::visit([&](auto& one) { send_effect(forwarded, one); }, effect);
        if (!std::holds_alternative<SessionClosed>(effect)) continue;
        if (forwarded.peer) forwarded.peer->guests.erase(forwarded.theirs.slot);
        forwarded = {};
        free_slots_.push_back(id.slot);
    }
    batch.clear();
}

template <class Effect>
void ForwardedSessions::send_effect(const Guest& forwarded, Effect& effect) {
    constexpr bool kOfNoConcern =
        std::is_same_v<Effect, Confirm> || std::is_same_v<Effect, ReturnMessage> ||
        std::is_same_v<Effect, LoginDecided> || std::is_same_v<Effect, VhostOpened> ||
        std::is_same_v<Effect, LimitChannels> || std::is_same_v<Effect, Throttle> ||
        std::is_same_v<Effect, Blocked>;
    if constexpr (!kOfNoConcern) {
        [[maybe_unused]] const SessionId own = std::exchange(effect.session, forwarded.theirs);
        if constexpr (std::is_same_v<Effect, Deliver> || std::is_same_v<Effect, GotMessage>) {
            ChannelState* const channel =
                effect.no_ack
                    ? nullptr
                    : sessions_.addressed(sessions_.forwarded_lane(), own, effect.channel);
            if constexpr (std::is_same_v<Effect, Deliver>) {
                if (const auto seq = seq_of(core_.topology, channel, effect.slot, effect.index))
                    return tell(*forwarded.peer, ShardDeliver{*seq, std::move(effect)});
            } else if (const auto seq = seq_of(core_.topology, channel, 0, effect.index)) {
                return tell(*forwarded.peer, ShardGot{*seq, std::move(effect)});
            }
        }
        tell(*forwarded.peer, effect);
    }
}

void ForwardedSessions::end_guests(RemoteNode& peer) {
    for (const auto& [slot, id] : std::exchange(peer.guests, {})) {
        slots_[id.slot].peer = nullptr;
        if (SessionState* const forwarded = sessions_.find(sessions_.forwarded_lane(), id))
            forwarded->ended_by = EndedBy::node_loss;
        end_forwarded(id);
    }
}

void ForwardedSessions::end_guests() {
    for (std::uint32_t slot = 0; slot < slots_.size(); ++slot) {
        const SessionId id{slot, slots_[slot].epoch};
        const SessionState* const forwarded = sessions_.find(sessions_.forwarded_lane(), id);
        if (!forwarded) continue;
        for (const auto& [number, channel] : forwarded->channels) {
            hold_for_next_leader(core_, channel->gets);
            for (const auto& consumer : channel->consumers)
                if (consumer) hold_for_next_leader(core_, consumer->unacked);
        }
        end_forwarded(id);
    }
}

}  // namespace lvt::broker
