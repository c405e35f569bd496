#include "broker/app/test_broker/api_relay.h"

#include "broker/ctl/control_client.h"
#include "protocol/base/text.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <string>

namespace lvt::broker {
namespace {

/// The order is that of http::Verb.
constexpr std::array<std::string_view, 6> kVerbNames{
    "GET", "HEAD", "PUT", "POST", "DELETE", "OPTIONS"};
constexpr std::array<std::string_view, 3> kRelayedHeaders{
    "authorization", "content-type", "x-reason"};

}  // namespace

http::Verb verb_named(std::string_view name) {
    const auto* const found = std::ranges::find(kVerbNames, name);
    if (found == kVerbNames.end()) return http::Verb::other;
    return static_cast<http::Verb>(found - kVerbNames.begin());
}

std::optional<http::Response> relay_to_api(TestNodes& nodes, const http::Request& request) {
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) return std::nullopt;
    const OwnedFd socket(ends[0]);
    if (!nodes.serve_api(OwnedFd(ends[1]))) return std::nullopt;
    http::Request relayed = request;
    std::erase_if(relayed.headers, [](const auto& header) {
        return std::ranges::none_of(kRelayedHeaders, [&](std::string_view name) {
            return equal_ignoring_case(header.first, name);
        });
    });
    const std::string& prefix = nodes.config().management.path_prefix;
    if (!relayed.target.starts_with(prefix)) relayed.target.insert(0, prefix);
    auto response = exchange_http(
        socket.get(), kVerbNames.at(static_cast<std::size_t>(request.verb)), relayed, std::nullopt);
    if (response.has_error()) return std::nullopt;
    return std::move(*response);
}

}  // namespace lvt::broker
