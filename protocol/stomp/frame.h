// A STOMP frame, and the functions that write one.
//
//   COMMAND LF  { name ":" value LF }  LF  body  NUL
//
// A line may end with CR LF. In names and values, \n, \r, \c and \\ stand for LF, CR, ":" and "\".
#pragma once

#include "protocol/base/bytes.h"

#include <boost/assert/source_location.hpp>
#include <boost/system/result.hpp>

#include <optional>
#include <utility>
#include <vector>

namespace lvt::stomp {

/// The content of an ERROR frame.
struct Problem {
    Problem() = default;
    /// With this constructor, a Checked<Bytes> cannot mistake its value for a Problem.
    Problem(Bytes message, Bytes detail, bool closes = false)
        : message(std::move(message)), detail(std::move(detail)), closes(closes) {}

    Bytes message;
    Bytes detail;
    bool closes = false;
};

template <class T>
using Checked = boost::system::result<T, Problem>;

[[noreturn]] void throw_exception_from_error(const Problem&, const boost::source_location&);

using Header = std::pair<ByteView, ByteView>;

/// It refers to the memory of its decoder and to the input.
struct Frame {
    ByteView command;
    /// The names differ, because only the first of repeated headers counts.
    std::vector<Header> headers;
    ByteView body;

    std::optional<ByteView> find(ByteView name) const;
    /// Returns nothing unless the header is "true" or "false". The first letter may be a capital.
    std::optional<bool> flag(ByteView name) const;
};

/// Appends a header's line. Neither string may contain NUL.
void append_header(Bytes& out, ByteView name, ByteView value);
/// Appends `content-length` and the empty line.
void append_length(Bytes& out, std::size_t body_size);
/// It follows every body. As in RabbitMQ, the line feed helps clients that read lines.
inline constexpr ByteView kFrameEnd{"\0\n", 2};

/// Returns the size of the first frame or heart-beat in a session's output, which must include the
/// frame's headers.
[[nodiscard]] std::size_t first_frame_size(ByteView output);

}  // namespace lvt::stomp
