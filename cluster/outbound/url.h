// Splits URLs, and decides where a redirect may lead.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace lvt {

/// The parts are views of the parsed text, and keep their percent escapes.
struct Url {
    std::string_view scheme;
    /// There is a user, perhaps an empty one, if the authority has an "@".
    std::optional<std::string_view> user;
    std::optional<std::string_view> password;
    /// This is the host with its port as they are written, such as "[::1]:8443".
    std::string_view address;
    /// An IPv6 address has no brackets here.
    std::string_view host;
    /// It is 0 if the URL names none.
    std::uint16_t port = 0;
    std::string_view path;
    /// This is everything after the first "?".
    std::string_view query;
};

/// Returns nothing unless `text` is "scheme://" and an authority with a valid host and port. Outside
/// the host, characters that should have been escaped stand for themselves, including "#".
[[nodiscard]] std::optional<Url> parse_url(std::string_view text);

/// Returns true for an http or https URL that has a host.
[[nodiscard]] bool is_web_url(std::string_view text);

/// Returns the URL that the header Location leads to from `url`, or nothing if that has another
/// origin. The result always has the scheme, credentials, host and port of `url`.
[[nodiscard]] std::optional<std::string> redirect_target(
    std::string_view url, std::string_view location);

}  // namespace lvt
