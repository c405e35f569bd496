// A build with LEVERET_HTTP_API=OFF serves the routes only to `leveret ctl` and to other members.
// These functions replace the web page and the compression there.
#include "broker/management/api/gzip.h"
#include "broker/management/api/web_page.h"

namespace lvt::broker {

bool accepts_gzip(const http::Request& /*request*/) { return false; }

void pack(http::Response& /*response*/) {}

std::optional<http::Response> answer_web_page(
    const http::Request& /*request*/, std::string_view /*path*/,
    std::string_view /*oauth_sources*/) {
    return std::nullopt;
}

}  // namespace lvt::broker
