// RequestReader parses bytes into one request. It does no I/O. The caller keeps the bytes that were
// not consumed, and appends new input to them.
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/http/message.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

namespace lvt::http {

class RequestReader {
public:
    enum class Fault : unsigned char { none, malformed, head_too_long, body_too_long };

    /// The head is the request line with all headers.
    RequestReader(std::uint32_t head_bytes_max, std::uint64_t body_bytes_max);
    RequestReader(const RequestReader&) = delete;
    RequestReader& operator=(const RequestReader&) = delete;
    ~RequestReader();

    /// Returns the number of bytes consumed. It stops at the end of the head, at the end of the
    /// request, and at an error.
    [[nodiscard]] std::size_t take(ByteView bytes);

    Fault fault() const { return fault_; }
    /// Describes what is malformed.
    const std::string& fault_text() const { return fault_text_; }
    bool has_head() const;
    bool is_done() const;

    // The following functions require has_head().

    /// The request's body is incomplete until is_done().
    const Request& request() const;
    /// Returns the announced size of the body, or 0 if it is chunked.
    std::uint64_t body_bytes() const;
    bool comes_in_chunks() const;
    /// Returns whether the client waits for "100 Continue" before it sends the body.
    bool waits_for_continue() const;
    bool speaks_http_1_1() const;
    bool keeps_alive() const;

    /// Requires is_done().
    [[nodiscard]] Request release();

private:
    class Parser;

    const std::uint32_t head_bytes_max_;
    std::size_t head_bytes_ = 0;
    Fault fault_ = Fault::none;
    std::string fault_text_;
    std::unique_ptr<Parser> parser_;
};

}  // namespace lvt::http
