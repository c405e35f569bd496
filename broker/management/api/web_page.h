// Serves the web page on the HTTP API's port. Its files, from broker/web/page, are in the binary.
#pragma once

#include "protocol/http/message.h"

#include <optional>
#include <string_view>

namespace lvt::broker {

/// `path` is the part after the prefix, without a query. Returns nothing if it names no file.
/// See ApiOptions::oauth_sources.
std::optional<http::Response> answer_web_page(
    const http::Request& request, std::string_view path, std::string_view oauth_sources = {});

}  // namespace lvt::broker
