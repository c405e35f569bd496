#include "broker/logins/web_client.h"

#include "cluster/discovery/http_client.h"
#include "cluster/outbound/url.h"

#include <fmt/format.h>

#include <set>

namespace lvt::broker {

namespace {

constexpr std::size_t kWebThreadsMax = 4;
constexpr std::size_t kWebQueueMax = 64;
constexpr int kRedirectsMax = 5;
constexpr int kSeeOther = 303;

bool is_redirect(int status) { return std::set{301, 302, kSeeOther, 307, 308}.contains(status); }

discovery::HttpOptions curl_options(const WebRequest& request) {
    discovery::HttpOptions options;
    options.tls = request.tls;
    options.authorities = request.authorities;
    options.connect_timeout = request.connect_timeout;
    options.body_bytes_max = request.answer_bytes_max;
    options.reports_long_body = true;
    return options;
}

discovery::HttpRequest curl_request(const WebRequest& request, const std::string& server_name) {
    discovery::HttpRequest sent;
    sent.url = request.url;
    sent.timeout = request.timeout;
    sent.without_proxy = true;
    if (request.form) {
        sent.method = "POST";
        sent.headers = {{"Content-Type", "application/x-www-form-urlencoded"}};
        sent.body = *request.form;
    }
    const std::optional<Url> url = parse_url(request.url);
    if (server_name.empty() || !url || url->scheme != "https") return sent;
    // libcurl takes the name for TLS only from the URL.
    sent.connect_host =
        url->port == 0 ? url->address : url->address.substr(0, url->address.rfind(':'));
    const auto host_at = static_cast<std::size_t>(url->address.data() - request.url.data());
    sent.url.replace(host_at, sent.connect_host.size(), server_name);
    sent.headers.emplace_back("Host", url->address);
    return sent;
}

WebAnswer failed_answer(const discovery::DiscoveryError& error) {
    // The message begins with the method and the URL.
    const std::size_t colon = error.message.find(": ");
    return {0, {}, colon == std::string::npos ? "cancelled" : error.message.substr(colon + 2)};
}

}  // namespace

struct WebConnection::Curl {
    explicit Curl(const WebRequest& options)
        : server_name(options.tls.server_name),
          answer_bytes_max(options.answer_bytes_max),
          client(curl_options(options), log) {}

    const std::string server_name;
    const std::size_t answer_bytes_max;
    /// Requests contain passwords, so they are not logged at any level.
    NullLogSink log;
    discovery::HttpClient client;
};

WebConnection::WebConnection(const WebRequest& options) : curl_(std::make_unique<Curl>(options)) {}
WebConnection::~WebConnection() = default;

WebAnswer WebConnection::send(WebRequest request) {
    for (int redirects = 0;; ++redirects) {
        auto response = curl_->client.perform(curl_request(request, curl_->server_name));
        if (response.has_error()) return failed_answer(response.error());
        const long status = response->status;
        if (response->is_too_long)
            return {
                status,
                {},
                fmt::format("the response is longer than {} bytes", curl_->answer_bytes_max)};
        if (!is_redirect(status)) return {status, std::move(response->body)};
        if (redirects == kRedirectsMax)
            return {status, {}, fmt::format("it redirects more than {} times", kRedirectsMax)};
        std::optional<std::string> target =
            redirect_target(request.url, response->headers["location"]);
        if (!target)
            return {status, {}, "it redirects to another scheme, host or port, or to nowhere"};
        request.url = std::move(*target);
        // After the other codes the form is sent again, because the service needs its fields.
        if (status == kSeeOther) request.form.reset();
    }
}

void WebConnection::interrupt() { curl_->client.cancel(); }

WebClient::WebClient(EventLoop& loop, const Clock& clock)
    : loop_(loop), pool_(loop, clock, {"logins-web", kWebThreadsMax}) {}

void WebClient::send(WebRequest request, std::function<void(WebAnswer)> done) {
    if (pool_.queued() >= kWebQueueMax)
        return loop_.post([done = std::move(done)] { done({0, {}, "too many requests wait"}); });
    const auto answer = std::make_shared<WebAnswer>();
    const auto shared = std::make_shared<const WebRequest>(std::move(request));
    pool_.submit(
        {[answer, shared](BlockingClient& client) {
             *answer = dynamic_cast<WebConnection&>(client).send(*shared);
         },
         [answer, done = std::move(done)](WorkerPool::Outcome outcome) {
             const bool is_in_time = outcome == WorkerPool::Outcome::finished;
             done(is_in_time ? std::move(*answer) : WebAnswer{0, {}, "timeout"});
         },
         shared->timeout,
         shared->timeout,
         true,
         [shared] { return std::make_shared<WebConnection>(*shared); }});
}

}  // namespace lvt::broker
