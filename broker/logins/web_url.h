// Takes URLs apart, and decides where a redirect may lead.
#pragma once

#include "protocol/base/bytes.h"

#include <optional>

namespace lvt::broker {

/// The parts keep their separators, so that together they give the URL. They are views of it.
struct UrlParts {
    /// This is for example "https://".
    ByteView scheme;
    /// This is empty, or for example "user:password@".
    ByteView credentials;
    ByteView host;
    /// This is empty, or for example ":8443".
    ByteView port;
    /// This is the path with the query.
    ByteView rest;
};

/// Returns nothing unless the URL begins with a scheme and "://".
[[nodiscard]] std::optional<UrlParts> split_url(ByteView url);

/// Returns the URL that the header Location leads to from `url`, or nothing if that has another
/// origin. The result always has the scheme, credentials, host and port of `url`.
[[nodiscard]] std::optional<Bytes> redirect_target(ByteView url, ByteView location);

}  // namespace lvt::broker
