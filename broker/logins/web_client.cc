#include "broker/logins/web_client.h"

#include "cluster/discovery/http_client.h"

namespace lvt::broker {

namespace {

constexpr std::size_t kWebThreadsMax = 4;
constexpr std::size_t kWebQueueMax = 64;

discovery::HttpOptions curl_options(const WebRequest& request) {
    discovery::HttpOptions options;
    options.tls.verify_peer = request.tls.verify_peer;
    options.tls.verify_host = request.tls.verify_host;
    options.tls.ca_file = request.tls.cacertfile;
    options.tls.trusts_only_ca_file = true;
    options.tls.certificate_file = request.tls.certfile;
    options.tls.key_file = request.tls.keyfile;
    options.tls.key_password = request.tls.key_password;
    options.connect_timeout = request.connect_timeout;
    options.body_bytes_max = request.answer_bytes_max;
    return options;
}

}  // namespace

struct WebConnection::Curl {
    explicit Curl(const WebRequest& options) : client(curl_options(options), log) {}

    /// Requests contain passwords, so they are not logged at any level.
    NullLogSink log;
    discovery::HttpClient client;
};

WebConnection::WebConnection(const WebRequest& options) : curl_(std::make_unique<Curl>(options)) {}
WebConnection::~WebConnection() = default;

WebAnswer WebConnection::send(const WebRequest& request) {
    discovery::HttpRequest sent;
    sent.url = request.url;
    sent.timeout = request.timeout;
    sent.without_proxy = true;
    if (request.form) {
        sent.method = "POST";
        sent.headers = {{"Content-Type", "application/x-www-form-urlencoded"}};
        sent.body = *request.form;
    }
    auto response = curl_->client.perform(sent);
    if (response.has_value()) return {response->status, std::move(response->body)};
    // The message begins with the method and the URL.
    const std::string& message = response.error().message;
    const std::size_t colon = message.find(": ");
    return {0, {}, colon == std::string::npos ? "cancelled" : message.substr(colon + 2)};
}

void WebConnection::interrupt() { curl_->client.cancel(); }

WebClient::WebClient(EventLoop& loop, const Clock& clock)
    : loop_(loop), pool_(loop, clock, "logins-web", kWebThreadsMax, nullptr) {}

void WebClient::send(WebRequest request, std::function<void(WebAnswer)> done) {
    if (pool_.queued() >= kWebQueueMax)
        return loop_.post([done = std::move(done)] { done({0, {}, "too many requests wait"}); });
    const auto answer = std::make_shared<WebAnswer>();
    const auto shared = std::make_shared<const WebRequest>(std::move(request));
    pool_.submit(
        {[answer, shared](BlockingClient& client) {
             *answer = dynamic_cast<WebConnection&>(client).send(*shared);
         },
         [answer, done = std::move(done)](bool is_in_time) {
             done(is_in_time ? std::move(*answer) : WebAnswer{0, {}, "timeout"});
         },
         shared->timeout,
         true,
         [shared] { return std::make_shared<WebConnection>(*shared); }});
}

}  // namespace lvt::broker
