// The vocabulary of MQTT 3.1, 3.1.1 and 5, and the fixed header that starts every packet:
//
//   type (4 bits)  flags (4 bits)  size of the rest (1 to 4 bytes of 7 bits, the lowest first)
#pragma once

#include "protocol/base/byte_reader.h"

#include <cstdint>
#include <optional>

namespace lvt::mqtt {

/// The values are the protocol levels of CONNECT.
enum class Version : std::uint8_t { v3_1 = 3, v3_1_1 = 4, v5 = 5 };

enum class PacketType : std::uint8_t {
    /// No packet has this type. It selects the properties that a will may have.
    will = 0,
    connect,
    connack,
    publish,
    puback,
    pubrec,
    pubrel,
    pubcomp,
    subscribe,
    suback,
    unsubscribe,
    unsuback,
    pingreq,
    pingresp,
    disconnect,
    auth,
};

/// The reason codes of MQTT 5. The encoders translate them for the earlier versions.
enum class Reason : std::uint8_t {
    success = 0x00,
    no_matching_subscribers = 0x10,
    no_subscription_existed = 0x11,
    unspecified_error = 0x80,
    malformed_packet = 0x81,
    protocol_error = 0x82,
    implementation_specific_error = 0x83,
    unsupported_version = 0x84,
    client_id_not_valid = 0x85,
    bad_credentials = 0x86,
    not_authorized = 0x87,
    server_unavailable = 0x88,
    server_shutting_down = 0x8B,
    bad_authentication_method = 0x8C,
    keep_alive_timeout = 0x8D,
    session_taken_over = 0x8E,
    topic_filter_invalid = 0x8F,
    topic_name_invalid = 0x90,
    packet_id_not_found = 0x92,
    receive_maximum_exceeded = 0x93,
    topic_alias_invalid = 0x94,
    packet_too_large = 0x95,
    quota_exceeded = 0x97,
    administrative_action = 0x98,
};

constexpr bool is_failure(Reason reason) { return reason >= Reason::unspecified_error; }

/// Says why a connection must end.
struct Failure {
    Reason reason = Reason::unspecified_error;
    Bytes text;
};

using PacketId = std::uint16_t;

inline constexpr std::uint32_t kVarintMax = 268'435'455;

struct FixedHeader {
    PacketType type = PacketType::will;
    std::uint8_t flags = 0;
    /// It is 0 while the header is incomplete.
    std::uint8_t header_size = 0;
    std::uint32_t body_size = 0;

    std::size_t packet_size() const { return std::size_t{header_size} + body_size; }
};

/// Reads the header at the start of `input`. Returns nothing if its size field is too long.
[[nodiscard]] std::optional<FixedHeader> read_fixed_header(ByteView input);

/// Returns true if the text is well-formed UTF-8 without a null character.
[[nodiscard]] bool is_valid_text(ByteView text);

/// Reads the fields of a packet. After the first failure it returns zeros and empty views, so a
/// decoder reads all fields and checks once.
class PacketReader {
public:
    explicit PacketReader(ByteView bytes) : bytes_(bytes) {}

    std::uint8_t u8() { return bytes_.u8(); }
    std::uint16_t u16() { return bytes_.u16(); }
    std::uint32_t u32() { return bytes_.u32(); }
    std::uint32_t varint();
    ByteView view(std::size_t size) { return bytes_.view(size); }
    ByteView binary() { return bytes_.view(bytes_.u16()); }
    ByteView text();
    ByteView take_rest() { return bytes_.view(bytes_.rest().size()); }
    bool at_end() const { return bytes_.done(); }
    ByteView rest() const { return bytes_.rest(); }

    /// Records a failure unless `holds` is true. `text` must be a string literal.
    void require(bool holds, Reason reason, const char* text);
    /// Returns the first failure. Bytes that are left over are one too.
    [[nodiscard]] std::optional<Failure> finish();

private:
    ByteReader bytes_;
    Reason reason_ = Reason::success;
    const char* text_ = nullptr;
};

void append_varint(Bytes& out, std::uint32_t value);
/// Requires at most 65,535 bytes.
void append_binary(Bytes& out, ByteView value);

}  // namespace lvt::mqtt
