// Parses the response that a client has received.
#pragma once

#include "protocol/http/message.h"

#include <optional>
#include <string_view>

namespace lvt::http {

/// `bytes` is all that arrived before the connection closed, in reply to a request with `verb`.
/// Returns nothing unless it has a whole response. Of the headers, only the content type is kept.
[[nodiscard]] std::optional<Response> read_response(std::string_view bytes, Verb verb);

}  // namespace lvt::http
