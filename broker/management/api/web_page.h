// Serves the web page on the HTTP API's port. Its files, from broker/web/page, are in the binary.
#pragma once

#include "protocol/http/message.h"

#include <optional>
#include <span>
#include <string_view>

namespace lvt::broker {

struct WebFile {
    /// The path is relative to the page's address, and empty for the page itself. Other paths
    /// contain a digest of the contents.
    std::string_view path;
    std::string_view type;
    std::string_view body;
    /// This is the body compressed with gzip.
    std::string_view packed;
};

/// broker/web/embed.py generates this function.
std::span<const WebFile> web_files();

/// `path` is the part after the prefix, without a query. Returns nothing if it names no file.
/// See ApiOptions::oauth_sources.
std::optional<http::Response> answer_web_page(
    const http::Request& request, std::string_view path, std::string_view oauth_sources = {});

}  // namespace lvt::broker
