#include "protocol/mqtt/packet.h"

#include "protocol/base/byte_writer.h"
#include "protocol/base/utf8.h"

namespace lvt::mqtt {

std::optional<FixedHeader> read_fixed_header(ByteView input) {
    std::uint32_t size = 0;
    for (std::uint8_t at = 1; at <= 4; ++at) {
        if (at >= input.size()) return FixedHeader{};
        const auto byte = static_cast<std::uint8_t>(input[at]);
        size |= (byte & 0x7fU) << (7 * (at - 1));
        if (byte & 0x80) continue;
        const auto first = static_cast<std::uint8_t>(input[0]);
        return FixedHeader{
            static_cast<PacketType>(first >> 4),
            static_cast<std::uint8_t>(first & 0x0f),
            static_cast<std::uint8_t>(at + 1),
            size};
    }
    return std::nullopt;
}

bool is_valid_text(ByteView text) {
    while (!text.empty()) {
        const auto first = static_cast<std::uint8_t>(text.front());
        const std::size_t size = first < 0x80 ? 1 : unicode_sequence_size(text);
        if (first == 0 || size == 0) return false;
        text.remove_prefix(size);
    }
    return true;
}

std::uint32_t PacketReader::varint() {
    std::uint32_t value = 0;
    for (int shift = 0; shift < 28; shift += 7) {
        const std::uint8_t byte = u8();
        value |= (byte & 0x7fU) << shift;
        if (!(byte & 0x80)) return value;
    }
    require(false, Reason::malformed_packet, "a variable byte integer is too long");
    return 0;
}

ByteView PacketReader::text() {
    const ByteView text = binary();
    require(is_valid_text(text), Reason::malformed_packet, "a string is not valid UTF-8");
    return text;
}

void PacketReader::require(bool holds, Reason reason, const char* text) {
    if (holds || text_ || !bytes_.ok()) return;
    reason_ = reason;
    text_ = text;
    bytes_ = ByteReader({});
}

std::optional<Failure> PacketReader::finish() {
    require(at_end(), Reason::malformed_packet, "a packet is longer than its fields");
    if (text_) return Failure{reason_, text_};
    if (!bytes_.ok()) return Failure{Reason::malformed_packet, "a packet ends within a field"};
    return std::nullopt;
}

void append_varint(Bytes& out, std::uint32_t value) {
    ASSERT(value <= kVarintMax);
    for (; value >= 0x80; value >>= 7) out.push_back(static_cast<char>((value & 0x7f) | 0x80));
    out.push_back(static_cast<char>(value));
}

void append_binary(Bytes& out, ByteView value) {
    ASSERT(value.size() <= UINT16_MAX);
    ByteWriter(out).u16(static_cast<std::uint16_t>(value.size()));
    out.append(value);
}

}  // namespace lvt::mqtt
