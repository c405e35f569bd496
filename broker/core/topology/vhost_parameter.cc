#include "broker/core/topology/vhost_parameter.h"

#include <charconv>

namespace lvt::broker {

namespace {

constexpr char kEnd = '\0';
constexpr ByteView kPrefix("\0parameter\0", 11);

/// Up to the next zero, which goes with it; nothing: there is none.
std::optional<Bytes> take_part(ByteView& text) {
    const std::size_t end = text.find(kEnd);
    if (end == ByteView::npos) return std::nullopt;
    Bytes part(text.substr(0, end));
    text.remove_prefix(end + 1);
    return part;
}

/// Decodes and removes the JSON escape that follows a backslash. `text` must not be empty.
char take_json_escape(ByteView& text) {
    constexpr ByteView letters = "bfnrt";
    constexpr ByteView controls = "\b\f\n\r\t";
    constexpr std::size_t digits = 4;
    const char letter = text.front();
    text.remove_prefix(1);
    if (const std::size_t at = letters.find(letter); at != ByteView::npos) return controls[at];
    if (letter != 'u' || text.size() < digits) return letter;
    // The serializer uses this form for control characters only.
    unsigned code = 0;
    std::from_chars(text.data(), text.data() + digits, code, 16);
    text.remove_prefix(digits);
    return static_cast<char>(code);
}

}  // namespace

std::optional<Bytes> user_of_access_key(ByteView value) {
    constexpr ByteView field = R"("user":")";
    const std::size_t at = value.find(field);
    if (at == ByteView::npos) return std::nullopt;
    value.remove_prefix(at + field.size());
    Bytes user;
    while (!value.empty()) {
        const char next = value.front();
        value.remove_prefix(1);
        if (next == '"') return user;
        user += next == '\\' && !value.empty() ? take_json_escape(value) : next;
    }
    return std::nullopt;
}

std::optional<Bytes> global_name(const VhostParameter& parameter) {
    Bytes out(kPrefix);
    for (const Bytes* part : {&parameter.vhost, &parameter.component}) {
        if (part->find(kEnd) != Bytes::npos) return std::nullopt;
        out.append(*part).push_back(kEnd);
    }
    return out + parameter.name;
}

std::optional<VhostParameter> vhost_parameter(ByteView global_name) {
    if (!global_name.starts_with(kPrefix)) return std::nullopt;
    global_name.remove_prefix(kPrefix.size());
    auto vhost = take_part(global_name);
    if (!vhost) return std::nullopt;
    auto component = take_part(global_name);
    if (!component) return std::nullopt;
    return VhostParameter{std::move(*vhost), std::move(*component), Bytes(global_name)};
}

}  // namespace lvt::broker
