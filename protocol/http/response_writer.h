// ResponseWriter encodes a response as bytes: the head, and then the body part by part. It does no
// I/O.
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/http/message.h"

#include <cstddef>
#include <string>

namespace lvt::http {

/// The properties of a request that determine the form of its response.
struct AnswerForm {
    /// HTTP/1.0 has no chunks, so closing the connection ends a long response there.
    bool is_http_1_1 = true;
    bool keep_alive = false;
    /// The response to HEAD has the body's length, but no body.
    bool head_only = false;
};

class ResponseWriter {
public:
    /// Writes "100 Continue", which lets the client send its body.
    void begin_continue();
    /// Moves the body out of `response`. Further parts follow through add().
    void begin(Response& response, const AnswerForm& form);
    /// Requires that all output is sent. An empty part ends the body.
    void add(std::string part);

    /// Returns the next contiguous bytes to send, or an empty view if all are sent.
    ByteView output() const;
    void consume(std::size_t bytes);

    /// Returns the memory that the buffers take.
    std::size_t bytes() const { return text_.capacity() + part_.capacity(); }

private:
    void add_body(std::string body);

    /// text_ holds the head and short bodies. A long body follows in part_.
    std::string text_;
    std::string part_;
    /// Counts the sent bytes of both buffers together.
    std::size_t sent_ = 0;
    bool in_chunks_ = false;
};

}  // namespace lvt::http
