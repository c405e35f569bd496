#include "broker/logins/http_user_service.h"

#include "cluster/discovery/curl_library.h"
#include "cluster/outbound/url.h"
#include "protocol/base/text.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace lvt::broker {

namespace {

constexpr std::size_t kHttpConnectionsMax = 64;
constexpr std::size_t kHttpVerdictBytesMax = std::size_t{16} * 1024;
constexpr Milliseconds kHttpServiceTimeout{15'000};
constexpr Milliseconds kHttpIdleTimeout{10'000};
/// The pool reports a timeout, so libcurl's own comes this much later.
constexpr Milliseconds kCurlTimeoutMargin{1000};
constexpr ByteView kVerdictBlanks = " \t\r\n";

struct HttpServiceSettings {
    std::string user_url;
    std::string vhost_url;
    std::string resource_url;
    std::string topic_url;
    bool posts = true;
    /// It has the timeouts and the TLS settings.
    WebRequest request;
};

void add_form_field(std::string& form, ByteView name, ByteView value) {
    std::string encoded = percent_encoded(value, " ");
    std::ranges::replace(encoded, ' ', '+');
    form += fmt::format("{}{}={}", form.empty() ? "" : "&", name, encoded);
}

/// A service may quote the password in any encoding or in part, so a short piece of it counts.
bool may_quote_password(ByteView reason, ByteView password) {
    constexpr std::size_t kPieceBytes = 4;
    const std::string text = lower_case(Bytes(reason) + ' ' + percent_decoded(reason, true));
    const std::string secret = lower_case(password);
    const std::size_t size = std::min(kPieceBytes, secret.size());
    for (std::size_t at = 0; size > 0 && at + size <= secret.size(); ++at)
        if (text.find(ByteView(secret).substr(at, size)) != std::string::npos) return true;
    // An escape such as \u00e4 or &auml; may stand for a character of the password.
    return size > 0 && reason.find_first_of("\\&") != ByteView::npos;
}

ByteView take_verdict_word(ByteView& rest) {
    const ByteView word = rest.substr(0, rest.find_first_of(kVerdictBlanks));
    rest = trimmed(rest.substr(word.size()), kVerdictBlanks);
    return word;
}

/// A service that works may refuse with any status but those that tell of an outage.
ServiceReply unknown_reply(long status, Bytes reason) {
    const bool is_outage = status >= 500 || status == 408 || status == 429;
    return {.reason = std::move(reason), .may_be_refusal = !is_outage};
}

class HttpServiceConnection final : public ServiceConnection {
public:
    explicit HttpServiceConnection(std::shared_ptr<const HttpServiceSettings> settings)
        : settings_(std::move(settings)), web_(settings_->request) {}

    ServiceReply log_in(const Account& claimed) override {
        std::string form;
        add_form_field(form, "username", claimed.user);
        if (!claimed.password.empty()) add_form_field(form, "password", claimed.password);
        if (!claimed.client_id.empty()) {
            add_form_field(form, "vhost", claimed.vhost);
            add_form_field(form, "client_id", claimed.client_id);
        }
        return read_http_verdict(send(settings_->user_url, form), &claimed);
    }

    ServiceReply decide(const Account& account, const AccessQuestion& question) override {
        using Kind = AccessQuestion::Kind;
        std::string form;
        add_form_field(form, "username", account.user);
        add_form_field(form, "vhost", question.vhost);
        if (question.kind == Kind::vhost) {
            add_form_field(form, "ip", question.ip);
        } else {
            add_form_field(form, "resource", resource_name(question));
            add_form_field(form, "name", question.name);
            add_form_field(form, "permission", right_name(question.right));
        }
        add_form_field(form, "tags", fmt::format("{}", fmt::join(account.tags, " ")));
        if (question.kind == Kind::topic) {
            add_form_field(form, "routing_key", question.routing_key);
            add_form_field(form, "variable_map.username", account.user);
            add_form_field(form, "variable_map.vhost", question.vhost);
            if (!question.client_id.empty())
                add_form_field(form, "variable_map.client_id", question.client_id);
        } else if (!account.client_id.empty()) {
            add_form_field(form, "client_id", account.client_id);
        }
        const std::string& url = question.kind == Kind::vhost   ? settings_->vhost_url
                                 : question.kind == Kind::topic ? settings_->topic_url
                                                                : settings_->resource_url;
        return read_http_verdict(send(url, form), nullptr);
    }

    void interrupt() override { web_.interrupt(); }

private:
    WebAnswer send(const std::string& url, const std::string& form) {
        const Milliseconds timeout = settings_->request.timeout + kCurlTimeoutMargin;
        if (settings_->posts) return web_.send({url, form, timeout});
        const char separator = url.find('?') == std::string::npos ? '?' : '&';
        return web_.send({url + separator + form, std::nullopt, timeout});
    }

    const std::shared_ptr<const HttpServiceSettings> settings_;
    WebConnection web_;
};

std::string read_service_url(SettingReader& reader, const std::string& kind) {
    const std::string name = kind + "_path";
    std::string url = reader.text(name, "http://localhost:8000/auth/" + kind);
    if (!is_web_url(url) || url.find_first_of(" \t#") != std::string::npos)
        reader.reject(name, "expected a URL that begins with http:// or https://");
    return url;
}

bool uses_https(const HttpServiceSettings& settings) {
    return std::ranges::any_of(
        std::array{
            &settings.user_url, &settings.vhost_url, &settings.resource_url, &settings.topic_url},
        [](const std::string* url) { return url->starts_with("https://"); });
}

}  // namespace

ServiceReply read_http_verdict(const WebAnswer& answer, const Account* claimed) {
    using Verdict = ServiceReply::Verdict;
    if (answer.status == 0) return {Verdict::error, answer.error};
    if (!answer.error.empty()) return unknown_reply(answer.status, answer.error);
    // An error page may quote the request, so its body is not shown.
    if (answer.status == 401 || answer.status == 403)
        return {Verdict::deny, fmt::format("the service replied with status {}", answer.status)};
    if (answer.status != 200 && answer.status != 201)
        return unknown_reply(
            answer.status, fmt::format("the service replied with status {}", answer.status));
    ByteView rest = trimmed(answer.body, kVerdictBlanks);
    const std::string word = lower_case(take_verdict_word(rest));
    if (word == "deny") {
        if (rest.empty() || !claimed) return {Verdict::deny, "denied by the service"};
        if (may_quote_password(rest, claimed->password))
            return {Verdict::deny, "denied by the service, whose reason may quote the password"};
        return {Verdict::deny, fmt::format("denied by the service: {}", rest)};
    }
    if (word != "allow" || (!claimed && !rest.empty()))
        return unknown_reply(answer.status, "the service replied neither 'allow' nor 'deny'");
    ServiceReply reply{Verdict::allow};
    if (claimed) reply.account.user = claimed->user;
    while (!rest.empty()) reply.account.tags.push_back(lower_case(take_verdict_word(rest)));
    return reply;
}

Result<UserService> make_http_user_service(const SettingSource& source) {
    SettingReader reader(source, "auth_http.");
    auto settings = std::make_shared<HttpServiceSettings>();
    settings->user_url = read_service_url(reader, "user");
    settings->vhost_url = read_service_url(reader, "vhost");
    settings->resource_url = read_service_url(reader, "resource");
    settings->topic_url = read_service_url(reader, "topic");
    settings->posts = reader.choice("http_method", {"post", "get"}) == "post";
    WebRequest& request = settings->request;
    request.timeout = reader.timeout("request_timeout", kHttpServiceTimeout);
    request.connect_timeout = reader.timeout("connection_timeout", request.timeout);
    request.answer_bytes_max = kHttpVerdictBytesMax;
    request.tls = reader.tls();
    LVT_TRY(reader.finish());
    if (const auto curl = discovery::curl_library(); curl.has_error())
        return Error{ErrorKind::invalid, "auth_backends: http: " + curl.error().message};
    UserService service{
        .name = "http",
        .connect = [settings] { return std::make_shared<HttpServiceConnection>(settings); },
        .connections_max = kHttpConnectionsMax,
        .timeout = request.timeout,
        .idle_timeout = kHttpIdleTimeout,
        .needs_client_id = true};
    if (!request.tls.verify_peer || !uses_https(*settings)) return service;
    request.authorities = std::make_shared<SharedTlsContext>(ClientTls{request.tls.cacertfile});
    if (const auto loaded = request.authorities->get(); loaded.has_error())
        return Error{
            ErrorKind::invalid, "auth_http.ssl_options.cacertfile: " + loaded.error().message};
    return service;
}

}  // namespace lvt::broker
