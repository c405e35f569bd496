// FrameDecoder cuts a client's bytes into frames. The input may arrive in pieces of any size.
#pragma once

#include "protocol/stomp/frame.h"

#include <cstdint>

namespace lvt::stomp {

class FrameDecoder {
public:
    static constexpr std::size_t kHeadersMax = 256;

    /// They may change between two calls.
    struct Rules {
        /// This limits the command and the headers together.
        std::size_t head_bytes_max = 0;
        std::uint64_t body_bytes_max = 0;
        /// STOMP 1.0 has no escapes, so an unknown one is kept as it is. Spaces after the colon
        /// are dropped.
        bool is_1_0 = false;
    };

    enum class Step : std::uint8_t {
        need_more,
        /// frame() has everything but the body.
        head,
        frame,
    };

    /// Removes what it has read from `input`. It must not be called again after an error.
    [[nodiscard]] Checked<Step> next(ByteView& input, const Rules& rules);
    const Frame& frame() const { return frame_; }
    /// Makes a complete frame independent of the input.
    void keep_body() {
        if (body_.empty()) frame_.body = body_.assign(frame_.body);
    }
    /// Frees the memory of a complete frame. It must be called before the next one is read.
    void release();

    bool is_between_frames() const { return head_.empty(); }
    std::size_t buffered_body_bytes() const { return body_.size(); }

private:
    Checked<Step> read_head(ByteView& input, const Rules& rules);
    Checked<Step> parse_head(const Rules& rules);
    /// Decodes a part of `head_` in place. Returns nothing if an escape is unknown.
    std::optional<ByteView> unescape(ByteView text, bool is_lenient);
    Checked<Step> read_body(ByteView& input, const Rules& rules);

    Bytes head_;
    /// It is used only for a body that arrives in several pieces.
    Bytes body_;
    Frame frame_;
    std::optional<std::uint64_t> length_;
    bool in_body_ = false;
};

}  // namespace lvt::stomp
