#include "broker/core/topology/vhost_parameter.h"

#include <boost/json/parse.hpp>

namespace lvt::broker {

namespace {

constexpr char kEnd = '\0';
constexpr ByteView kPrefix("\0parameter\0", 11);

/// Removes and returns the text before the next zero byte, and skips that byte. Returns nothing if
/// there is none.
std::optional<Bytes> take_part(ByteView& text) {
    const std::size_t end = text.find(kEnd);
    if (end == ByteView::npos) return std::nullopt;
    Bytes part(text.substr(0, end));
    text.remove_prefix(end + 1);
    return part;
}

}  // namespace

std::optional<Bytes> user_of_access_key(ByteView value) {
    boost::system::error_code error;
    const boost::json::value key = boost::json::parse(value, error);
    const auto* const user =
        !error && key.is_object() ? key.get_object().if_contains("user") : nullptr;
    if (!user || !user->is_string()) return std::nullopt;
    return Bytes(user->get_string());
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
