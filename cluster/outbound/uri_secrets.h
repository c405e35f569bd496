// Hides the passwords of URIs in text that is shown to users, and puts them back.
//
// A URI starts at "://", and ends at the next AMQP or HTTP URI or with the text. If a double quote
// precedes the first colon, as in JSON, a URI also ends at the next unescaped double quote. A text
// without "://" is one URI if it starts like "user:password@proxy:3128". So the functions work on a
// setting, on JSON text, and on command lines.
#pragma once

#include "protocol/base/bytes.h"

#include <optional>

namespace lvt {

inline constexpr ByteView kHiddenPassword = "******";

/// Replaces the user's password and the value of the query key `password` with kHiddenPassword.
[[nodiscard]] Bytes hide_passwords(ByteView text);

/// Replaces each URI with a hidden password by the URI of `stored` that is shown in the same way.
/// Returns nothing if `stored` has no such URI. A password therefore never goes to another host.
[[nodiscard]] std::optional<Bytes> restore_passwords(ByteView text, ByteView stored);

}  // namespace lvt
