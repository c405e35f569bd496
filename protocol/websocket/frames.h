// Reads a client's WebSocket frames and writes a server's (RFC 6455, section 5).
//
//   FIN 1, reserved 3, opcode 4 | MASK 1, length 7 | length 0, 16 or 64 | mask 0 or 32 | payload
#pragma once

#include "protocol/base/bytes.h"

#include <array>
#include <cstdint>
#include <span>

namespace lvt::websocket {

enum class Opcode : std::uint8_t { continuation, text, binary, close = 8, ping, pong };

enum class CloseCode : std::uint16_t {
    normal = 1000,
    protocol_error = 1002,
    unsupported_data = 1003,
    invalid_text = 1007,
};

/// Checks UTF-8 that arrives in pieces, as strictly as a browser does.
class Utf8Check {
public:
    /// Returns false if the text is invalid, whatever follows.
    [[nodiscard]] bool add(ByteView piece);
    bool is_complete() const { return missing_ == 0; }

private:
    std::uint8_t missing_ = 0;
    /// The next continuation byte must lie in this range.
    std::uint8_t lowest_ = 0x80;
    std::uint8_t highest_ = 0xbf;
};

/// It passes payloads on as they arrive, so neither a frame nor a message needs a size limit.
class FrameReader {
public:
    struct Step {
        enum class Kind : std::uint8_t { nothing, data, ping, close, error };

        Kind kind = Kind::nothing;
        /// It is valid until the next call.
        ByteView payload = {};
        /// A close frame with this code answers `close` and `error`.
        CloseCode code = CloseCode::normal;
    };

    explicit FrameReader(bool accepts_text) : accepts_text_(accepts_text) {}

    /// Removes at least one byte from `input`, which must not be empty, and unmasks data into
    /// `scratch`. It must not be called after `close` or `error`.
    [[nodiscard]] Step next(ByteView& input, std::span<char> scratch);
    bool is_between_messages() const { return header_size_ == 0 && !in_message_; }

private:
    static constexpr std::size_t kHeaderBytesMax = 14;

    std::size_t wanted_header_size() const;
    Opcode opcode() const { return static_cast<Opcode>(header_[0] & 0x0f); }
    bool is_final() const { return (header_[0] & 0x80) != 0; }
    /// Checks the complete header. It returns `nothing` or `error`.
    Step begin_frame();
    Step read_payload(ByteView& input, std::span<char> scratch);
    Step finish_control();

    const bool accepts_text_;
    bool in_payload_ = false;
    bool in_message_ = false;
    bool is_text_ = false;
    std::uint8_t header_size_ = 0;
    std::array<std::uint8_t, kHeaderBytesMax> header_{};
    Utf8Check text_;
    std::uint64_t payload_size_ = 0;
    std::uint64_t received_ = 0;
    Bytes control_;
};

/// Returns the header of an unfragmented message.
[[nodiscard]] Bytes frame_header(Opcode opcode, std::uint64_t size);

}  // namespace lvt::websocket
