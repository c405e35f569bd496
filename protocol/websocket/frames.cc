#include "protocol/websocket/frames.h"

#include "protocol/base/byte_reader.h"

#include <algorithm>

namespace lvt::websocket {
namespace {

using Kind = FrameReader::Step::Kind;

constexpr std::uint8_t kLength16 = 126;
constexpr std::uint8_t kLength64 = 127;
constexpr std::size_t kMaskBytes = 4;

FrameReader::Step failure(CloseCode code = CloseCode::protocol_error) {
    return {Kind::error, {}, code};
}

bool is_control(Opcode opcode) { return opcode >= Opcode::close; }

bool is_valid_close_code(unsigned code) {
    return (code >= 1000 && code <= 1003) || (code >= 1007 && code <= 1014) ||
           (code >= 3000 && code <= 4999);
}

}  // namespace

bool Utf8Check::add(ByteView piece) {
    for (const char one : piece) {
        const auto byte = static_cast<std::uint8_t>(one);
        if (missing_ > 0) {
            if (byte < lowest_ || byte > highest_) return false;
            --missing_;
            lowest_ = 0x80;
            highest_ = 0xbf;
        } else if (byte >= 0x80) {
            if (byte < 0xc2 || byte > 0xf4) return false;
            missing_ = static_cast<std::uint8_t>(1 + int{byte >= 0xe0} + int{byte >= 0xf0});
            // These ranges exclude overlong forms, surrogates, and code points above 10FFFF.
            if (byte == 0xe0) lowest_ = 0xa0;
            if (byte == 0xf0) lowest_ = 0x90;
            if (byte == 0xed) highest_ = 0x9f;
            if (byte == 0xf4) highest_ = 0x8f;
        }
    }
    return true;
}

std::size_t FrameReader::wanted_header_size() const {
    if (header_size_ < 2) return 2;
    const std::uint8_t length = header_[1] & 0x7f;
    if (length == kLength64) return 2 + sizeof(std::uint64_t) + kMaskBytes;
    return 2 + (length == kLength16 ? sizeof(std::uint16_t) : 0) + kMaskBytes;
}

FrameReader::Step FrameReader::next(ByteView& input, std::span<char> scratch) {
    while (!in_payload_) {
        if (input.empty()) return {};
        header_[header_size_++] = static_cast<std::uint8_t>(input.front());
        input.remove_prefix(1);
        const bool has_reserved_bits = (header_[0] & 0x70) != 0;
        if (header_size_ == 2 && (has_reserved_bits || (header_[1] & 0x80) == 0)) return failure();
        if (header_size_ < wanted_header_size()) continue;
        if (const Step begun = begin_frame(); begun.kind == Kind::error) return begun;
    }
    return read_payload(input, scratch);
}

FrameReader::Step FrameReader::begin_frame() {
    const std::uint8_t length = header_[1] & 0x7f;
    payload_size_ = length < kLength16 ? length : 0;
    for (std::size_t i = 2; i + kMaskBytes < header_size_; ++i)
        payload_size_ = payload_size_ << 8 | header_[i];
    received_ = 0;
    in_payload_ = true;
    if (is_control(opcode())) {
        control_.clear();
        return opcode() > Opcode::pong || !is_final() || length >= kLength16 ? failure() : Step{};
    }
    const bool continues = opcode() == Opcode::continuation;
    if (opcode() > Opcode::binary || continues != in_message_ || payload_size_ >> 63 != 0)
        return failure();
    if (!continues) is_text_ = opcode() == Opcode::text;
    in_message_ = true;
    return is_text_ && !accepts_text_ ? failure(CloseCode::unsupported_data) : Step{};
}

FrameReader::Step FrameReader::read_payload(ByteView& input, std::span<char> scratch) {
    const auto size = static_cast<std::size_t>(
        std::min<std::uint64_t>(std::min(input.size(), scratch.size()), payload_size_ - received_));
    std::array<std::uint8_t, kMaskBytes> mask{};
    for (std::size_t i = 0; i < kMaskBytes; ++i)
        mask[i] = header_[header_size_ - kMaskBytes + (received_ + i) % kMaskBytes];
    for (std::size_t i = 0; i < size; ++i)
        scratch[i] = static_cast<char>(input[i] ^ mask[i % kMaskBytes]);
    input.remove_prefix(size);
    received_ += size;
    const ByteView payload(scratch.data(), size);
    in_payload_ = received_ < payload_size_;
    if (!in_payload_) header_size_ = 0;
    if (is_control(opcode())) {
        control_.append(payload);
        return in_payload_ ? Step{} : finish_control();
    }
    in_message_ = in_payload_ || !is_final();
    if (is_text_ && (!text_.add(payload) || (!in_message_ && !text_.is_complete())))
        return failure(CloseCode::invalid_text);
    return {payload.empty() ? Kind::nothing : Kind::data, payload};
}

FrameReader::Step FrameReader::finish_control() {
    if (opcode() == Opcode::pong) return {};
    if (opcode() == Opcode::ping) return {Kind::ping, control_};
    if (control_.empty()) return {Kind::close};
    if (control_.size() < 2) return failure();
    const auto code = load_big_endian<std::uint16_t>(control_.data());
    if (!is_valid_close_code(code)) return failure();
    Utf8Check reason;
    if (!reason.add(ByteView(control_).substr(2)) || !reason.is_complete())
        return failure(CloseCode::invalid_text);
    return {Kind::close, {}, static_cast<CloseCode>(code)};
}

Bytes frame_header(Opcode opcode, std::uint64_t size) {
    const bool is_long = size > UINT16_MAX;
    std::size_t length_bytes = size < kLength16 ? 0 : sizeof(std::uint16_t);
    if (is_long) length_bytes = sizeof(std::uint64_t);
    Bytes to(2 + length_bytes, '\0');
    to[0] = static_cast<char>(0x80 | static_cast<std::uint8_t>(opcode));
    to[1] = static_cast<char>(is_long ? kLength64 : std::min<std::uint64_t>(size, kLength16));
    for (std::size_t i = 0; i < length_bytes; ++i)
        to[2 + i] = static_cast<char>(size >> (8 * (length_bytes - 1 - i)));
    return to;
}

}  // namespace lvt::websocket
