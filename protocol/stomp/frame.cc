#include "protocol/stomp/frame.h"

#include "protocol/base/parse_number.h"

#include <fmt/format.h>

#include <stdexcept>

namespace lvt::stomp {
namespace {

void append_escaped(Bytes& out, ByteView text) {
    for (const char one : text) {
        if (one == '\n')
            out += "\\n";
        else if (one == '\r')
            out += "\\r";
        else if (one == ':')
            out += "\\c";
        else if (one == '\\')
            out += "\\\\";
        else
            out += one;
    }
}

}  // namespace

void throw_exception_from_error(const Problem& problem, const boost::source_location& /*where*/) {
    throw std::logic_error("unchecked STOMP error: " + problem.message);
}

std::optional<ByteView> Frame::find(ByteView name) const {
    for (const auto& [key, value] : headers)
        if (key == name) return value;
    return std::nullopt;
}

std::optional<bool> Frame::flag(ByteView name) const {
    const std::optional<ByteView> value = find(name);
    if (value == "true" || value == "True") return true;
    if (value == "false" || value == "False") return false;
    return std::nullopt;
}

void append_header(Bytes& out, ByteView name, ByteView value) {
    append_escaped(out, name);
    out += ':';
    append_escaped(out, value);
    out += '\n';
}

void append_length(Bytes& out, std::size_t body_size) {
    out.append("content-length:").append(fmt::format_int(body_size).c_str()).append("\n\n");
}

std::size_t first_frame_size(ByteView output) {
    constexpr ByteView kLength = "\ncontent-length:";
    if (output.starts_with('\n')) return 1;
    const ByteView head = output.substr(0, output.find("\n\n"));
    const std::size_t at = head.rfind(kLength);
    const ByteView length = at == ByteView::npos ? "" : head.substr(at + kLength.size());
    return head.size() + 2 + parse_number<std::size_t>(length).value_or(0) + kFrameEnd.size();
}

}  // namespace lvt::stomp
