#include "protocol/mqtt/client_packets.h"

#include "protocol/mqtt/topic.h"

namespace lvt::mqtt {
namespace {

/// A packet may name this many filters, which bounds the memory of its decoded form.
constexpr std::size_t kFiltersMax = 65'535;

Properties read_properties(PacketReader& in, Version version, PacketType type) {
    return version == Version::v5 ? Properties::read(in, type) : Properties();
}

PacketId read_packet_id(PacketReader& in) {
    const PacketId id = in.u16();
    in.require(id != 0, Reason::protocol_error, "a packet identifier is 0");
    return id;
}

PublishPacket read_will(PacketReader& in, Version version, std::uint8_t flags) {
    PublishPacket will;
    will.qos = (flags >> 3) & 3;
    will.retain = (flags & 0x20) != 0;
    in.require(will.qos <= 2, Reason::malformed_packet, "the QoS of the will is 3");
    will.properties = read_properties(in, version, PacketType::will);
    will.topic = in.text();
    in.require(is_topic_name(will.topic), Reason::topic_name_invalid, "invalid topic of the will");
    will.payload = in.binary();
    return will;
}

ConnectPacket read_connect(PacketReader& in, Version& version) {
    ConnectPacket out;
    const ByteView name = in.binary();
    in.require(name == "MQTT" || name == "MQIsdp", Reason::protocol_error, "unknown protocol name");
    const std::uint8_t level = in.u8();
    out.is_bridge = (level & 0x80) != 0;
    const auto named = static_cast<Version>(level & 0x7f);
    const bool is_known =
        name == "MQTT" ? named == Version::v3_1_1 || named == Version::v5 : named == Version::v3_1;
    in.require(is_known, Reason::unsupported_version, "unknown protocol level");
    if (is_known) version = named;
    const std::uint8_t flags = in.u8();
    const bool has_will = (flags & 0x04) != 0;
    const bool has_invalid_flags =
        (flags & 0x01) || (version != Version::v3_1 && !has_will && (flags & 0x38));
    in.require(!has_invalid_flags, Reason::malformed_packet, "invalid flags of CONNECT");
    out.clean_start = (flags & 0x02) != 0;
    out.keep_alive_s = in.u16();
    out.properties = read_properties(in, version, PacketType::connect);
    out.client_id = in.text();
    if (has_will) out.will = read_will(in, version, flags);
    if (flags & 0x80) out.user = in.text();
    if (flags & 0x40) out.password = in.binary();
    return out;
}

PublishPacket read_publish(PacketReader& in, Version version, std::uint8_t flags) {
    PublishPacket out;
    out.qos = (flags >> 1) & 3;
    out.retain = (flags & 0x01) != 0;
    out.duplicate = (flags & 0x08) != 0;
    in.require(out.qos <= 2, Reason::malformed_packet, "the QoS is 3");
    in.require(out.qos > 0 || !out.duplicate, Reason::malformed_packet, "DUP is set with QoS 0");
    out.topic = in.text();
    if (out.qos > 0) out.id = read_packet_id(in);
    out.properties = read_properties(in, version, PacketType::publish);
    in.require(!has_wildcard(out.topic), Reason::topic_name_invalid, "a topic has a wildcard");
    in.require(
        !out.topic.empty() || out.properties.number(PropertyId::topic_alias),
        Reason::protocol_error,
        "a topic is empty");
    out.payload = in.take_rest();
    return out;
}

AckPacket read_ack(PacketReader& in, Version version, PacketType type) {
    AckPacket out{type, read_packet_id(in)};
    if (version == Version::v5 && !in.at_end()) out.reason = static_cast<Reason>(in.u8());
    if (!in.at_end()) read_properties(in, version, type);
    return out;
}

ByteView read_filter(PacketReader& in, std::size_t earlier) {
    in.require(earlier < kFiltersMax, Reason::quota_exceeded, "a packet has too many filters");
    const ByteView text = in.text();
    in.require(parse_filter(text).has_value(), Reason::topic_filter_invalid, "invalid filter");
    return text;
}

SubscribePacket read_subscribe(PacketReader& in, Version version) {
    SubscribePacket out{read_packet_id(in), {}};
    const Properties properties = read_properties(in, version, PacketType::subscribe);
    const std::uint32_t id = properties.number(PropertyId::subscription_id).value_or(0);
    do {
        const ByteView filter = read_filter(in, out.entries.size());
        const std::uint8_t bits = in.u8();
        const SubscriptionOptions options{
            static_cast<std::uint8_t>(bits & 3), (bits & 0x04) != 0, (bits & 0x08) != 0, id};
        const bool is_valid = options.qos <= 2 && bits < (version == Version::v5 ? 0x30 : 0x04);
        in.require(is_valid, Reason::malformed_packet, "invalid subscription options");
        in.require(
            !options.no_local || !filter.starts_with("$share/"),
            Reason::protocol_error,
            "a shared subscription has No Local");
        out.entries.push_back({filter, options, static_cast<RetainHandling>(bits >> 4)});
    } while (!in.at_end());
    return out;
}

UnsubscribePacket read_unsubscribe(PacketReader& in, Version version) {
    UnsubscribePacket out{read_packet_id(in), {}};
    read_properties(in, version, PacketType::unsubscribe);
    do out.filters.push_back(read_filter(in, out.filters.size()));
    while (!in.at_end());
    return out;
}

DisconnectPacket read_disconnect(PacketReader& in, Version version) {
    DisconnectPacket out;
    if (version == Version::v5 && !in.at_end()) out.reason = static_cast<Reason>(in.u8());
    if (in.at_end()) return out;
    out.session_expiry_s =
        read_properties(in, version, PacketType::disconnect).number(PropertyId::session_expiry);
    return out;
}

bool has_valid_flags(const FixedHeader& header, Version version) {
    if (header.type == PacketType::publish) return true;
    const bool is_acknowledged = header.type == PacketType::pubrel ||
                                 header.type == PacketType::subscribe ||
                                 header.type == PacketType::unsubscribe;
    if (!is_acknowledged) return header.flags == 0;
    // MQTT 3.1 sets DUP when it repeats such a packet.
    return (version == Version::v3_1 ? header.flags & 0x07 : header.flags) == 0x02;
}

ClientPacket read_packet(PacketReader& in, const FixedHeader& header, Version& version) {
    switch (header.type) {
        case PacketType::connect:
            return read_connect(in, version);
        case PacketType::publish:
            return read_publish(in, version, header.flags);
        case PacketType::puback:
        case PacketType::pubrec:
        case PacketType::pubrel:
        case PacketType::pubcomp:
            return read_ack(in, version, header.type);
        case PacketType::subscribe:
            return read_subscribe(in, version);
        case PacketType::unsubscribe:
            return read_unsubscribe(in, version);
        case PacketType::pingreq:
            return PingPacket{};
        case PacketType::disconnect:
            return read_disconnect(in, version);
        default:
            in.require(false, Reason::protocol_error, "a client must not send this packet type");
            return {};
    }
}

}  // namespace

ClientPacket decode_packet(const FixedHeader& header, ByteView body, Version& version) {
    PacketReader in(body);
    in.require(has_valid_flags(header, version), Reason::malformed_packet, "invalid packet flags");
    ClientPacket packet = read_packet(in, header, version);
    if (std::optional<Failure> failure = in.finish()) packet = std::move(*failure);
    return packet;
}

}  // namespace lvt::mqtt
