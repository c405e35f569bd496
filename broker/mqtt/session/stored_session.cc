#include "broker/mqtt/session/stored_session.h"

#include "broker/core/api/tables.h"
#include "broker/mqtt/codec.h"
#include "broker/mqtt/mapping/names.h"
#include "protocol/base/byte_writer.h"
#include "protocol/base/parse_number.h"

namespace lvt::broker::mqtt {
namespace {

/// The filter of a subscription with this bit is the one that its client wrote.
constexpr std::uint8_t kHasDotsBit = 16;

}  // namespace

Bytes StoredSession::subscription_key(ByteView filter) {
    return Bytes(kSubscriptionKeyPrefix) + digest_of(filter);
}
Bytes StoredSession::spelling_key(ByteView filter) { return "dots." + digest_of(filter); }
Bytes StoredSession::incoming_key(PacketId id) {
    return Bytes(kIncomingKeyPrefix) + std::to_string(id);
}
Bytes StoredSession::outgoing_key(PacketId id) {
    return Bytes(kOutgoingKeyPrefix) + std::to_string(id);
}

Bytes StoredSession::encode(ByteView filter, const SubscriptionOptions& options) {
    Bytes out(kMarker);
    ByteWriter writer(out);
    writer.u8(
        options.qos | (options.no_local ? 4 : 0) | (options.retain_as_published ? 8 : 0) |
        kHasDotsBit);
    writer.u32(options.id);
    return out.append(filter);
}

Bytes StoredSession::incoming_value(std::uint64_t content) {
    Bytes out(kMarker);
    ByteWriter(out).u64(content);
    return out;
}

Bytes StoredSession::record_value(std::uint64_t first_salt, ByteView user) {
    Bytes out(kMarker);
    ByteWriter(out).u64(first_salt);
    return out.append(user);
}

Bytes StoredSession::encode(std::span<const StoredDelivery> deliveries) {
    Bytes out(kMarker);
    ByteWriter writer(out);
    for (const StoredDelivery& one : deliveries) {
        writer.u16(one.id);
        writer.u8(one.qos | (one.is_released ? 4 : 0));
        writer.u64(one.fingerprint);
    }
    return out;
}

Bytes StoredSession::encode(std::span<const StoredRead> reads) {
    Bytes out(kMarker);
    for (const StoredRead& one : reads) {
        for (const Bytes* const text : {&one.filter, &one.from_key}) {
            ByteWriter(out).u16(static_cast<std::uint16_t>(text->size()));
            out += *text;
        }
        ByteWriter(out).u64(one.subscribed_at_ms);
    }
    return out;
}

const Bytes& StoredSession::as_written(const StoredSubscription& one) const {
    if (!one.may_lack_dots) return one.filter;
    const auto found = spellings.find(spelling_key(one.filter));
    return found == spellings.end() ? one.filter : found->second;
}

void StoredSession::add(ByteView key, ByteView value) {
    if (!value.starts_with(kMarker)) return;
    ByteReader in(value.substr(kMarker.size()));
    if (key == kSessionRecordKey) {
        exists = true;
        first_salt = in.rest().empty() ? 0 : in.u64();
        user = in.rest();
    } else if (key == kIdentitiesKey) {
        identities = PacketIdentities::decode(in.rest());
    } else if (key.starts_with("dots.")) {
        if (parse_filter(in.rest())) spellings[Bytes(key)] = in.rest();
    } else if (key.starts_with(kSubscriptionKeyPrefix)) {
        const std::uint8_t bits = in.u8();
        const SubscriptionOptions options{
            static_cast<std::uint8_t>(bits & 3), (bits & 4) != 0, (bits & 8) != 0, in.u32()};
        if (in.ok() && options.id <= kVarintMax && parse_filter(in.rest()))
            subscriptions.push_back({Bytes(in.rest()), options, (bits & kHasDotsBit) == 0});
    } else if (key == kReadsKey) {
        reads.clear();
        while (in.ok() && !in.rest().empty()) {
            StoredRead one{Bytes(in.view(in.u16()))};
            one.from_key = in.view(in.u16());
            one.subscribed_at_ms = in.u64();
            one.is_resumed = true;
            if (in.ok()) reads.push_back(std::move(one));
        }
    } else if (key.starts_with(kIncomingKeyPrefix)) {
        if (const auto id = parse_number<PacketId>(key.substr(kIncomingKeyPrefix.size())))
            incoming.push_back({*id, in.rest().empty() ? 0 : in.u64()});
    } else if (key.starts_with(kOutgoingKeyPrefix) || key == kUnacknowledgedKey) {
        while (in.ok() && !in.rest().empty()) {
            const PacketId id = in.u16();
            const std::uint8_t bits = in.u8();
            const StoredDelivery one{
                id, static_cast<std::uint8_t>(bits & 3), (bits & 4) != 0, in.u64()};
            if (in.ok() && id != 0) outgoing.push_back(one);
        }
    }
}

}  // namespace lvt::broker::mqtt
