#include "broker/mqtt/session/inbox.h"

#include "broker/core/api/tables.h"
#include "broker/mqtt/codec.h"
#include "broker/mqtt/mapping/names.h"
#include "protocol/base/fnv_hash.h"

#include <algorithm>

namespace lvt::broker::mqtt {
namespace {

/// A connection remembers this many permitted routing keys, and then starts again.
constexpr std::size_t kPermittedKeysMax = 256;
/// Identities start anew above this many runs when no publish is open, and in any case at eight
/// times as many.
constexpr std::size_t kIdentityRunsMax = 128;

std::uint64_t content_hash(const PublishPacket& packet) {
    return fnv1a(fnv1a(kFnvStart + packet.topic.size(), packet.topic), packet.payload);
}

}  // namespace

KeptPublish::KeptPublish(const PublishPacket& from)
    : packet(from), bytes_(Bytes(from.topic).append(from.payload).append(from.properties.bytes())) {
    const ByteView all = bytes_;
    packet.topic = all.substr(0, from.topic.size());
    packet.payload = all.substr(from.topic.size(), from.payload.size());
    packet.properties =
        Properties::of(all.substr(from.topic.size() + from.payload.size()), PacketType::publish)
            .value_or(Properties());
}

Inbox::Extras& Inbox::extras() {
    if (extras_) return *extras_;
    extras_ = std::make_unique<Extras>();
    if (context_.first_salt != 0) {
        extras_->identities.emplace(context_.first_salt);
        extras_->stores_identities = true;
    }
    return *extras_;
}

void Inbox::restore(const StoredSession& stored) {
    for (const StoredPublish& one : stored.incoming)
        extras().received[one.id] = {.content = one.content, .is_restored = true};
    if (!stored.identities) return;
    extras().identities = stored.identities;
    extras().stores_identities = true;
}

bool Inbox::resolve_alias(PublishPacket& packet) {
    const auto alias = packet.properties.number(PropertyId::topic_alias);
    if (!alias) return true;
    if (*alias == 0 || *alias > context_.config.topic_aliases_max) {
        context_.fail(Reason::topic_alias_invalid, "a topic alias is out of range");
        return false;
    }
    Bytes& topic = extras().aliases[static_cast<std::uint16_t>(*alias)];
    // A longer topic is refused anyway.
    if (!packet.topic.empty()) topic = packet.topic.substr(0, ShortView::kBytesMax + 1);
    if (topic.empty()) context_.fail(Reason::protocol_error, "a topic alias is unknown");
    packet.topic = topic;
    return !topic.empty();
}

void Inbox::on_publish(PublishPacket packet) {
    if (!packet.properties.bytes().empty() && !resolve_alias(packet)) return;
    const std::optional<ShortText> key = ShortText::key_of(packet.topic, context_.config);
    if (!key) return context_.fail(Reason::topic_name_invalid, "a topic has more than 255 bytes");
    if (packet.properties.bytes().size() > kPropertyBytesMax)
        return context_.fail(Reason::packet_too_large, "the properties have more than 48 KiB");
    if (context_.config.disconnects_unauthorized ||
        extras().permitted_keys.contains(ByteView(key->view())))
        return accept(packet, key->view());
    check_permission(packet, key->view());
}

/// A denied publish would close the channel, and the publishes behind it would be lost.
void Inbox::check_permission(const PublishPacket& packet, ShortView key) {
    context_.is_busy = true;
    auto kept = std::make_shared<KeptPublish>(packet);
    context_.link.may_publish(
        context_.config.exchange,
        key,
        [this, kept, key = Bytes(key)](const amqp::AmqpError* error) {
            context_.is_busy = false;
            if (error) return refuse(kept->packet, Reason::not_authorized);
            auto& keys = extras().permitted_keys;
            if (keys.size() == kPermittedKeysMax) keys.clear();
            keys.insert(key);
            accept(kept->packet, ShortView::asserted(key));
        });
}

void Inbox::refuse(const PublishPacket& packet, Reason reason) {
    if (packet.qos > 0) then(packet.qos == 1 ? Step::puback : Step::pubrec, packet.id, reason);
}

void Inbox::accept(const PublishPacket& packet, ShortView key) {
    if (packet.qos < 2) {
        publish(packet, key, packet.qos == 1);
        if (packet.qos == 1) then(Step::puback, packet.id);
        return;
    }
    const auto& received = extras().received;
    if (context_.version == Version::v5 && received.size() >= kReceiveMax &&
        !received.contains(packet.id))
        return context_.fail(Reason::receive_maximum_exceeded, "too many publishes await PUBREL");
    if (context_.is_stored && !prepare_identities(packet, key)) return;
    const bool is_new = receive(packet);
    if (is_new) publish(packet, key, true);
    // In a cluster, two publishes share no commit.
    if (context_.is_stored && context_.host.is_clustered()) return then(Step::record, packet.id);
    if (context_.is_stored && is_new) record_with_message(packet);
    then(Step::pubrec, packet.id);
}

bool Inbox::receive(const PublishPacket& packet) {
    const std::uint64_t content = context_.is_stored ? content_hash(packet) : 0;
    const auto [at, is_new] = extras().received.try_emplace(packet.id, Received{content});
    Received& open = at->second;
    // A device that has restarted without its state uses the open ID for another message. A packet
    // with the DUP flag is always a repeat, because a program may have reused the payload's buffer.
    const bool is_reused = std::exchange(open.is_restored, false) && !packet.duplicate &&
                           open.content != 0 && open.content != content;
    if (!is_reused) return is_new;
    open.content = content;
    release_identity(packet.id);
    return true;
}

MessagePtr Inbox::incoming_entry(PacketId id) {
    return context_.entry(
        StoredSession::incoming_key(id),
        StoredSession::incoming_value(extras().received.at(id).content));
}

/// A single node writes the ID in the message's commit. It must not store the ID of a rejected
/// message, because after a crash the client's repeat would pass for a duplicate.
void Inbox::record_with_message(const PublishPacket& packet) {
    write(incoming_entry(packet.id), true, packet.retain ? 2 : 1);
}

bool Inbox::prepare_identities(const PublishPacket& packet, ShortView key) {
    Extras& own = extras();
    if (own.identities) {
        // A packet that is open, or is being repeated, must keep its identity.
        const std::size_t runs = own.identities->runs();
        if (runs <= kIdentityRunsMax || packet.duplicate) return true;
        if (runs <= 8 * kIdentityRunsMax && has_unrecorded_publishes()) return true;
    }
    own.identities.emplace(context_.random.next());
    if (!own.stores_identities) return true;
    context_.is_busy = true;
    const auto go_on = [this, kept = std::make_shared<KeptPublish>(packet), key = Bytes(key)] {
        context_.is_busy = false;
        accept(kept->packet, ShortView::asserted(key));
    };
    context_.store(kIdentitiesKey, identities_value(), go_on);
    return false;
}

Bytes Inbox::identities_value() {
    return Bytes(StoredSession::kMarker) + extras().identities->encode();
}

void Inbox::store_identities(bool is_confirmed) {
    if (extras().stores_identities)
        write(context_.entry(kIdentitiesKey, identities_value()), is_confirmed);
}

void Inbox::release_identity(PacketId id) {
    if (std::optional<PacketIdentities>& identities = extras().identities) {
        identities->release(id);
        store_identities(true);
    }
}

void Inbox::on_release(PacketId id) {
    // An earlier connection may have erased the ID without storing its release.
    release_identity(id);
    if (extras().received.erase(id) == 0)
        return then(Step::pubcomp, id, Reason::packet_id_not_found);
    if (context_.is_stored) write(context_.entry(StoredSession::incoming_key(id), {}), true);
    then(Step::pubcomp, id);
}

void Inbox::publish_will(const PublishPacket& will, bool was_permitted) {
    const ShortText key = *ShortText::key_of(will.topic, context_.config);
    const SessionId id = context_.core.id();
    MessagePtr message = build(will, ShortView::asserted(context_.config.exchange), key.view());
    PublishWill command{id, kPublishChannel, true, 0, std::move(message)};
    command.was_permitted = was_permitted;
    context_.link.submit(kPublishChannel, std::move(command));
    if (!will.retain) return;
    WriteTable retained{
        id, kPublishChannel, 0, build_retained(will, {.is_retained_will = was_permitted})};
    retained.is_for_will = true;
    context_.link.submit(kPublishChannel, std::move(retained));
}

MessagePtr Inbox::build(
    const PublishPacket& packet, ShortView exchange, ShortView key, MappingOptions options) {
    if (packet.qos == 2 && options.unique_id == 0)
        options.unique_id = random_unique_id(context_.random);
    if (subscriptions_.has_no_local()) options.origin = context_.client_id;
    return message_of(
        context_.pool, packet, exchange, key, options, context_.config, context_.now.wall);
}

MessagePtr Inbox::build_retained(const PublishPacket& packet, MappingOptions options) {
    const ShortText key = *ShortText::exact_key_of(packet.topic, context_.config);
    return build(packet, kRetainedTable, key.view(), options);
}

void Inbox::publish(const PublishPacket& packet, ShortView key, bool is_confirmed) {
    const bool is_mandatory = is_confirmed && context_.version == Version::v5;
    const ShortView exchange = ShortView::asserted(context_.config.exchange);
    MappingOptions options;
    if (packet.qos == 2 && context_.is_stored) options.unique_id = extras().identities->of(packet);
    MessagePtr message = build(packet, exchange, key, options);
    const std::uint64_t seqno = is_confirmed ? await_confirm(*message) : 0;
    context_.link.submit(
        kPublishChannel,
        Publish{context_.core.id(), kPublishChannel, is_mandatory, seqno, std::move(message)});
    // The table checks no permission, but a denied publish closes the channel before this write.
    if (packet.retain) write(build_retained(packet), is_confirmed);
}

void Inbox::write(MessagePtr entry, bool is_confirmed, std::uint8_t depends_on) {
    const std::uint64_t seqno = is_confirmed ? await_confirm(*entry) : 0;
    WriteTable command{context_.core.id(), kPublishChannel, seqno, std::move(entry)};
    command.depends_on = depends_on;
    context_.link.submit(kPublishChannel, std::move(command));
}

std::uint64_t Inbox::await_confirm(const Message& message) {
    awaited_.push_back({++last_seqno_, &message});
    return last_seqno_;
}

void Inbox::then(Step step, PacketId id, Reason reason) {
    if (awaited_.empty() || awaited_.back().step != Step::none)
        awaited_.push_back({last_seqno_, nullptr, id, step, reason, true});
    awaited_.back().step = step;
    awaited_.back().id = id;
    awaited_.back().reason = std::max(awaited_.back().reason, reason);
    if (awaited_.front().is_done) send_answers();
}

void Inbox::on_return(const Message& message) {
    std::size_t at = awaited_.find_place(
        awaited_.size(), [&](const Awaited& one) { return one.seqno <= last_returned_; });
    for (; at < awaited_.size(); ++at) {
        Awaited& one = awaited_[at];
        if (one.message != &message || one.is_done) continue;
        one.reason = Reason::no_matching_subscribers;
        last_returned_ = one.seqno;
        return;
    }
}

void Inbox::on_confirm(const Confirm& confirm) {
    std::size_t at = awaited_.find_place(
        awaited_.size(), [&](const Awaited& one) { return one.seqno < confirm.first; });
    for (; at < awaited_.size() && awaited_[at].seqno <= confirm.last; ++at) {
        Awaited& one = awaited_[at];
        if (!std::exchange(one.is_done, true) && confirm.nack)
            one.reason = Reason::implementation_specific_error;
    }
    send_answers();
}

void Inbox::send_answers() {
    while (!awaited_.empty() && awaited_.front().is_done) {
        const Awaited one = awaited_.pop_front();
        outcome_ = std::max(outcome_, one.reason);
        if (one.step != Step::none) answer(one, std::exchange(outcome_, Reason::success));
    }
}

void Inbox::answer(const Awaited& one, Reason reason) {
    constexpr Reason kRejected = Reason::implementation_specific_error;
    PacketType type = one.step == Step::puback ? PacketType::puback : PacketType::pubcomp;
    if (one.step == Step::record || one.step == Step::pubrec) {
        type = PacketType::pubrec;
        // The message is accepted, and its ID may be stored. A reason code would free that ID for
        // another message, which would then pass for a duplicate.
        if (reason == kRejected && one.step == Step::pubrec && context_.is_stored &&
            context_.host.is_clustered())
            return context_.fail(reason, "a queue or a table has rejected a message");
        // The client may have released the ID while the answer to its repeat was waiting.
        const bool is_open = extras().received.contains(one.id);
        if (reason == kRejected) {
            reject_repeats(one.id);
            extras().received.erase(one.id);
            if (context_.is_stored) forget_rejected(one.id);
        } else if (one.step == Step::record && is_open) {
            write(incoming_entry(one.id), true);
            awaited_.back() = {last_seqno_, nullptr, one.id, Step::pubrec, reason};
            return;
        }
    }
    // Only a closed connection makes the client send the packet again.
    if (reason == kRejected && (context_.version != Version::v5 || type == PacketType::pubcomp))
        return context_.fail(reason, "a queue or a table has rejected a message");
    if (!context_.failure) context_.answer(encode_ack(context_.version, type, one.id, reason));
}

void Inbox::reject_repeats(PacketId id) {
    for (std::size_t at = 0; at < awaited_.size(); ++at) {
        Awaited& later = awaited_[at];
        if (later.id == id && (later.step == Step::record || later.step == Step::pubrec))
            later.reason = Reason::implementation_specific_error;
    }
}

void Inbox::forget_rejected(PacketId id) {
    write(context_.entry(StoredSession::incoming_key(id), {}), false);
    if (!extras().identities) return;
    // A reason code ends the exchange. Without one, the client sends the same packet again.
    if (context_.version == Version::v5) extras().identities->release(id);
    extras().stores_identities |= context_.version != Version::v5;
    store_identities(false);
}

bool Inbox::has_unrecorded_publishes() const {
    if (!context_.is_stored) return false;
    for (std::size_t at = 0; at < awaited_.size(); ++at)
        if (awaited_[at].step == Step::record || awaited_[at].step == Step::pubrec) return true;
    return false;
}

}  // namespace lvt::broker::mqtt
