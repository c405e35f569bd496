// Turns the sources of the web page, which are in the binary, into the files that are served.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace lvt::broker {

struct WebSource {
    std::string_view name;
    std::string_view text;
};

/// Returns the files of broker/web/page. broker/web/embed.cmake generates this function.
std::span<const WebSource> web_sources();

struct WebFile {
    /// The path is relative to the page's address, and empty for the page itself. Other paths
    /// contain a digest of all contents, so that a browser can keep those files forever.
    std::string path;
    std::string_view type;
    std::string body;
};

/// The page itself comes first. The sources must include index.html and main.js.
[[nodiscard]] std::vector<WebFile> web_files_of(std::span<const WebSource> sources);

}  // namespace lvt::broker
