#include "tests/broker/mqtt/sim_devices.h"

#include "protocol/base/byte_writer.h"

#include <algorithm>

namespace lvt::broker::mqtt {
namespace {

constexpr std::uint16_t kKeepAliveSeconds = 6;
constexpr Milliseconds kPingInterval{1'000};
/// A device gives a silent node up after this time, even if its claim is about to be answered.
constexpr Milliseconds kSilenceMax{4'500};
constexpr std::size_t kSenderWindow = 8;
constexpr char kDuplicateFlag = 8;

Bytes text_field(ByteView text) {
    Bytes out;
    append_binary(out, text);
    return out;
}

Bytes number_field(std::uint16_t number) {
    Bytes out;
    ByteWriter(out).u16(number);
    return out;
}

Bytes packet_of(PacketType type, unsigned flags, ByteView body) {
    Bytes out(1, static_cast<char>(static_cast<unsigned>(type) << 4 | flags));
    append_varint(out, static_cast<std::uint32_t>(body.size()));
    return out.append(body);
}

Bytes ack_of(PacketType type, PacketId id) {
    return packet_of(type, type == PacketType::pubrel ? 2 : 0, number_field(id));
}

Bytes publish_of(ByteView topic, unsigned qos, bool retain, PacketId id, ByteView payload) {
    return packet_of(
        PacketType::publish,
        qos << 1 | (retain ? 1 : 0),
        text_field(topic) + number_field(id) + Bytes(payload));
}

}  // namespace

void SimDevice::step(
    Milliseconds now, const std::function<void(std::shared_ptr<SimSocket>)>& dial) {
    if (is_off_) return;
    if (!socket_) {
        dial(socket_ = std::make_shared<SimSocket>());
        last_heard_ = now;
        return connect();
    }
    read(now);
    if (socket_->is_closed_by_broker || now > last_heard_ + kSilenceMax) return drop();
    if (!is_connected_) return;
    proceed();
    if (now < next_ping_) return;
    next_ping_ = now + kPingInterval;
    send(packet_of(PacketType::pingreq, 0, {}));
}

void SimDevice::connect() {
    const auto [will_flags, will_fields] = will();
    const Bytes head{4, static_cast<char>(will_flags | (is_clean_ ? 2 : 0))};
    send(packet_of(
        PacketType::connect,
        0,
        text_field("MQTT") + head + number_field(kKeepAliveSeconds) + text_field(id_) +
            will_fields));
}

void SimDevice::drop(std::size_t unsent_bytes) {
    if (is_off_ || !socket_) return;
    Bytes& written = socket_->to_broker;
    written.resize(written.size() - std::min(written.size(), unsent_bytes));
    socket_->is_closed_by_client = true;
    socket_.reset();
    is_connected_ = false;
}

void SimDevice::read(Milliseconds now) {
    const Bytes input = std::exchange(socket_->to_client, {});
    for (ByteView rest = input; !rest.empty();) {
        last_heard_ = now;
        const FixedHeader header = read_fixed_header(rest).value();
        const ByteView body = rest.substr(header.header_size, header.body_size);
        rest.remove_prefix(header.packet_size());
        if (header.type == PacketType::connack) {
            is_connected_ = body.at(1) == 0;
            if (is_connected_) on_connected();
        } else if (header.type == PacketType::suback) {
            if (static_cast<std::uint8_t>(body.back()) <= 2) on_subscribed();
        } else if (header.type != PacketType::pingresp) {
            Version version = Version::v3_1_1;
            const ClientPacket packet = decode_packet(header, body, version);
            const auto* const publish = std::get_if<PublishPacket>(&packet);
            publish ? on_publish(*publish) : on_ack(std::get<AckPacket>(packet));
        }
    }
}

void SimSender::on_connected() {
    for (const auto& [id, packet] : open_) send(packet);
}

void SimSender::proceed() {
    for (; sent_ < limit && open_.size() < kSenderWindow; ++sent_) {
        PacketId packet_id = 1;
        while (std::ranges::count(open_, packet_id, &std::pair<PacketId, Bytes>::first) > 0)
            ++packet_id;
        const Bytes number = std::to_string(sent_);
        // With equal payloads, only the broker's own numbering tells two messages apart.
        Bytes packet = publish_of(
            retain_ ? id() + '/' + number : id(),
            qos_,
            retain_,
            packet_id,
            id().ends_with("same") ? "" : number);
        send(packet);
        packet.front() |= kDuplicateFlag;
        open_.emplace_back(packet_id, std::move(packet));
    }
}

void SimSender::on_ack(const AckPacket& packet) {
    const auto open = std::ranges::find(open_, packet.id, &std::pair<PacketId, Bytes>::first);
    ASSERT(open != open_.end());
    if (packet.type == PacketType::pubrec)
        return send(open->second = ack_of(PacketType::pubrel, packet.id));
    open_.erase(open);
    ++completed;
}

void SimReceiver::on_connected() {
    if (!is_subscribed)
        send(packet_of(PacketType::subscribe, 2, number_field(1) + text_field(filter_) + '\2'));
}

void SimReceiver::on_publish(const PublishPacket& packet) {
    if (packet.qos < 2 || unreleased_.insert(packet.id).second)
        payloads[Bytes(packet.topic)].emplace_back(packet.payload);
    if (packet.qos > 0)
        send(ack_of(packet.qos == 1 ? PacketType::puback : PacketType::pubrec, packet.id));
}

void SimReceiver::on_ack(const AckPacket& packet) {
    unreleased_.erase(packet.id);
    send(ack_of(PacketType::pubcomp, packet.id));
}

std::pair<std::uint8_t, Bytes> SimPlug::will() const {
    constexpr std::uint8_t kRetainedWithQos1 = 4 | 8 | 32;
    return {kRetainedWithQos1, text_field("status/" + id()) + text_field("offline")};
}

void SimPlug::on_connected() {
    is_announced_ = false;
    send(publish_of("status/" + id(), 1, true, 1, "online"));
}

}  // namespace lvt::broker::mqtt
