#include "broker/management/api/web_page.h"

#include "broker/management/api/gzip.h"
#include "broker/management/api/web_files.h"
#include "protocol/base/text.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

namespace {

/// The page may connect only to its own broker and to identity providers, run only its own files,
/// and appear in no frame.
std::string page_policy(std::string_view oauth_sources) {
    return fmt::format(
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
        "connect-src 'self'{}; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
        oauth_sources);
}

/// Identity providers that are set up for RabbitMQ send the browser back to this path.
constexpr std::string_view kLoginCallback = "/js/oidc-oauth/login-callback.html";

/// Passes the provider's reply on to the page.
http::Response from_login_callback(std::string_view target) {
    const std::string_view query = target.substr(std::min(target.find('?'), target.size()));
    return {
        302,
        {{"location", "../../" + percent_encoded(query, "?=&%+~")}, {"cache-control", "no-store"}},
        {},
        {}};
}

/// Redirects "/rabbit" to "rabbit/". The location is relative, because a proxy may add a prefix.
http::Response to_folder(std::string_view target) {
    const std::string_view path = target.substr(0, target.find('?'));
    return {301, {{"location", std::string(path.substr(path.rfind('/') + 1)) + "/"}}, {}, {}};
}

const std::vector<WebFile>& web_files() {
    // The list is never destroyed, because an embedded broker may still run when its host exits.
    static const auto* const kFiles = new std::vector(web_files_of(web_sources()));
    return *kFiles;
}

/// Returns the page's ETag, which is the digest in the paths of the other files.
std::string page_tag() {
    const std::string_view path = web_files().back().path;
    return '"' + std::string(path.substr(0, path.rfind('/'))) + '"';
}

}  // namespace

std::optional<http::Response> answer_web_page(
    const http::Request& request, std::string_view path, std::string_view oauth_sources) {
    if (!oauth_sources.empty() && path == kLoginCallback)
        return from_login_callback(request.target);
    if (path.empty()) return to_folder(request.target);
    const auto file = std::ranges::find(web_files(), path.substr(1), &WebFile::path);
    if (path.front() != '/' || file == web_files().end()) return std::nullopt;

    const bool is_page = file->path.empty();
    http::Response response{
        200,
        {{"cache-control", is_page ? "no-cache" : "public, max-age=31536000, immutable"},
         {"content-security-policy", page_policy(oauth_sources)},
         {"referrer-policy", "no-referrer"},
         {"vary", "accept-encoding"}},
        std::string(file->type),
        {}};
    if (is_page) {
        response.headers.emplace_back("etag", page_tag());
        if (request.header("if-none-match").find(page_tag()) != std::string_view::npos) {
            response.status = 304;
            response.content_type.clear();
            return response;
        }
    }
    response.body = file->body;
    if (accepts_gzip(request)) pack(response);
    return response;
}

}  // namespace lvt::broker
