// Parses a JSON web token (RFC 7519) in its compact form, without verifying it.
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/base/result.h"

#include <boost/json/object.hpp>

#include <optional>

namespace lvt::broker {

inline constexpr std::size_t kJwtBytesMax = 64 * 1024;

struct Jwt {
    /// These are `alg` and `kid` of the header. The key ID is empty if the header has none.
    Bytes algorithm;
    Bytes key_id;
    boost::json::object claims;
    /// The signature covers this text.
    Bytes signed_text;
    Bytes signature;
};

/// An error's message never quotes `text`, which may be a password.
[[nodiscard]] Result<Jwt> parse_jwt(ByteView text);

/// Decodes the Base64 variant of tokens and keys (RFC 7515, section 2). Padding is optional.
[[nodiscard]] std::optional<Bytes> base64url_decoded(ByteView text);

/// Returns nothing unless the text is a JSON object.
[[nodiscard]] std::optional<boost::json::object> parse_json_object(ByteView text);

}  // namespace lvt::broker
