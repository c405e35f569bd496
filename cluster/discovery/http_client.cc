#include "cluster/discovery/http_client.h"

#include "cluster/discovery/curl_library.h"
#include "cluster/discovery/redaction.h"
#include "protocol/base/assert.h"
#include "protocol/base/text.h"

#include <boost/json/parse.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <atomic>
#include <cctype>

namespace lvt::discovery {
namespace {

constexpr int kPollMilliseconds = 1000;

/// What one request collects.
struct Answer {
    HttpResponse response;
    std::size_t body_bytes_max = 0;
    bool reports_long_body = false;
};

std::size_t take_body(char* data, std::size_t, std::size_t size, void* to) {
    Answer& answer = *static_cast<Answer*>(to);
    if (answer.response.body.size() + size > answer.body_bytes_max) {
        answer.response.is_too_long = true;
        return 0;
    }
    answer.response.body.append(data, size);
    return size;
}

std::size_t take_header(char* data, std::size_t, std::size_t size, void* to) {
    static constexpr std::size_t kHeadersMax = 200;
    Answer& answer = *static_cast<Answer*>(to);
    std::string_view line{data, size};
    const std::size_t colon = line.find(':');
    if (colon == std::string_view::npos || answer.response.headers.size() >= kHeadersMax)
        return size;
    answer.response.headers[lower_case(line.substr(0, colon))] = trimmed(line.substr(colon + 1));
    return size;
}

CURLcode add_authorities(CURL* /*handle*/, void* connection, void* authorities) {
    X509_STORE* const store = SSL_CTX_get_cert_store(static_cast<SSL_CTX*>(authorities));
    const bool is_added =
        SSL_CTX_set1_verify_cert_store(static_cast<SSL_CTX*>(connection), store) == 1;
    return is_added ? CURLE_OK : CURLE_OUT_OF_MEMORY;
}

/// Returns true if this node's own files or settings are wrong.
bool is_permanent(CURLcode code) {
    switch (code) {
        case CURLE_URL_MALFORMAT:
        case CURLE_NOT_BUILT_IN:
        case CURLE_SSL_CERTPROBLEM:
        case CURLE_SSL_CIPHER:
        case CURLE_SSL_CACERT_BADFILE:
        case CURLE_SSL_ENGINE_NOTFOUND:
        case CURLE_SSL_ENGINE_SETFAILED:
            return true;
        default:
            return false;
    }
}

/// One easy handle with all that it points to.
class Transfer {
public:
    /// Unless `authorities` is null, libcurl loads none itself. They must outlive the transfer.
    Transfer(
        const CurlLibrary& curl, const HttpOptions& options, SSL_CTX* authorities,
        const HttpRequest& request)
        : curl_(curl), handle_(curl.easy_init()) {
        ASSERT(handle_);
        answer_.body_bytes_max = options.body_bytes_max;
        answer_.reports_long_body = options.reports_long_body;
        set_request(request);
        set_proxy(options, request);
        set_tls(options.tls, authorities);
        set(CURLOPT_CONNECTTIMEOUT_MS,
            static_cast<long>(std::min(options.connect_timeout, request.timeout).count()));
        set(CURLOPT_TIMEOUT_MS, static_cast<long>(request.timeout.count()));
        set(CURLOPT_NOSIGNAL, 1L);
        // Else a name that is being looked up holds up timeouts and cancel() until the machine's DNS servers have answered or been given up. The thread
        // that looks it up ends by itself.
        set(CURLOPT_QUICK_EXIT, 1L);
        set(CURLOPT_FOLLOWLOCATION, 0L);
        set(CURLOPT_PROTOCOLS_STR, "http,https");
        set(CURLOPT_ERRORBUFFER, fault_);
        set(CURLOPT_WRITEFUNCTION, &take_body);
        set(CURLOPT_WRITEDATA, static_cast<void*>(&answer_));
        set(CURLOPT_HEADERFUNCTION, &take_header);
        set(CURLOPT_HEADERDATA, static_cast<void*>(&answer_));
    }
    ~Transfer() {
        curl_.easy_cleanup(handle_);
        curl_.slist_free_all(headers_);
        curl_.slist_free_all(connect_to_);
    }
    Transfer(const Transfer&) = delete;
    Transfer& operator=(const Transfer&) = delete;

    CURL* handle() { return handle_; }

    DiscoveryResult<HttpResponse> finish(CURLcode code) {
        const bool is_too_long = answer_.response.is_too_long;
        if (is_too_long && !answer_.reports_long_body)
            return transient(
                fmt::format("the response is longer than {} bytes", answer_.body_bytes_max));
        if (code != CURLE_OK && !is_too_long) {
            const std::string why = *fault_ ? fault_ : curl_.easy_strerror(code);
            return is_permanent(code) ? permanent(why) : transient(why);
        }
        long status = 0;
        curl_.easy_getinfo(handle_, CURLINFO_RESPONSE_CODE, &status);
        answer_.response.status = static_cast<int>(status);
        return std::move(answer_.response);
    }

private:
    template <class T>
    void set(CURLoption option, T value) {
        const CURLcode code = curl_.easy_setopt(handle_, option, value);
        if (code != CURLE_OK && !*fault_)
            fmt::format_to_n(fault_, sizeof fault_ - 1, "{}", curl_.easy_strerror(code));
    }

    /// Curl copies strings; an empty one would be a value too.
    void set_text(CURLoption option, const std::string& value) {
        if (!value.empty()) set(option, value.c_str());
    }

    void add_header(const std::string& line) {
        headers_ = curl_.slist_append(headers_, line.c_str());
        ASSERT(headers_);
    }

    void set_request(const HttpRequest& request) {
        set(CURLOPT_URL, request.url.c_str());
        for (const auto& [name, value] : request.headers)
            add_header(fmt::format("{}{} {}", name, value.empty() ? ";" : ":", value));
        if (request.method != "GET") {
            set(CURLOPT_POSTFIELDSIZE, static_cast<long>(request.body.size()));
            set(CURLOPT_COPYPOSTFIELDS, request.body.c_str());
            set(CURLOPT_CUSTOMREQUEST, request.method.c_str());
        }
        set(CURLOPT_HTTPHEADER, headers_);
        if (!request.connect_host.empty()) {
            const std::string rule = fmt::format("::{}:", request.connect_host);
            connect_to_ = curl_.slist_append(nullptr, rule.c_str());
            ASSERT(connect_to_);
            set(CURLOPT_CONNECT_TO, connect_to_);
        }
        set_text(CURLOPT_USERNAME, request.user);
        set_text(CURLOPT_PASSWORD, request.password);
        if (!request.aws) return;
        const AwsSigning& aws = *request.aws;
        set(CURLOPT_AWS_SIGV4, fmt::format("aws:amz:{}:{}", aws.region, aws.service).c_str());
        set_text(CURLOPT_USERNAME, aws.access_key_id);
        set_text(CURLOPT_PASSWORD, aws.secret_key);
    }

    void set_proxy(const HttpOptions& options, const HttpRequest& request) {
        if (request.without_proxy) return set(CURLOPT_PROXY, "");
        const bool tls = request.url.starts_with("https:");
        set_text(CURLOPT_PROXY, tls ? options.https_proxy : options.http_proxy);
        if (!options.proxy_exclusions.empty())
            set(CURLOPT_NOPROXY,
                fmt::format("{}", fmt::join(options.proxy_exclusions, ",")).c_str());
    }

    void set_tls(const ClientTls& tls, SSL_CTX* authorities) {
        set(CURLOPT_SSL_VERIFYPEER, tls.verify_peer ? 1L : 0L);
        set(CURLOPT_SSL_VERIFYHOST, tls.verify_peer && tls.verify_host ? 2L : 0L);
        if (authorities || !tls.cacertfile.empty()) {
            set(CURLOPT_CAINFO, authorities ? nullptr : tls.cacertfile.c_str());
            set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
        }
        if (authorities) {
            set(CURLOPT_SSL_CTX_FUNCTION, &add_authorities);
            set(CURLOPT_SSL_CTX_DATA, static_cast<void*>(authorities));
        }
        set_text(CURLOPT_SSLCERT, tls.certfile);
        set_text(CURLOPT_SSLKEY, tls.keyfile);
        set_text(CURLOPT_KEYPASSWD, tls.key_password);
        set_text(CURLOPT_SSL_CIPHER_LIST, tls.ciphers);
        const long least =
            tls.version_min == TLS1_3_VERSION ? CURL_SSLVERSION_TLSv1_3 : CURL_SSLVERSION_TLSv1_2;
        const long most = tls.version_max == TLS1_2_VERSION ? CURL_SSLVERSION_MAX_TLSv1_2
                                                            : CURL_SSLVERSION_MAX_DEFAULT;
        set(CURLOPT_SSLVERSION, least | most);
    }

    const CurlLibrary& curl_;
    CURL* const handle_;
    curl_slist* headers_ = nullptr;
    curl_slist* connect_to_ = nullptr;
    Answer answer_;
    char fault_[CURL_ERROR_SIZE] = {};
};

}  // namespace

struct HttpClient::State {
    State(HttpOptions with, LogSink& to) : options(std::move(with)), log(to) {
        if (!options.authorities)
            options.authorities =
                std::make_shared<SharedTlsContext>(ClientTls{.cacertfile = options.tls.cacertfile});
    }

    HttpOptions options;
    LogSink& log;
    const CurlLibrary* curl = nullptr;
    CURLM* multi = nullptr;
    std::string fault;
    std::atomic<int> cancels = 0;

    bool stops(const HttpRequest& request) const {
        return cancels.load() > (request.after_cancel ? 1 : 0);
    }

    DiscoveryResult<HttpResponse> run(const HttpRequest& request) {
        static const DiscoveryError kCancelled{Failure::cancelled, "cancelled"};
        if (!curl) return permanent(fault);
        if (stops(request)) return kCancelled;
        std::shared_ptr<SSL_CTX> authorities;
        // The broker may have its own copy of OpenSSL, whose objects the other copy cannot use.
        if (options.tls.verify_peer && lower_case(request.url).starts_with("https:") &&
            curl->openssl == reinterpret_cast<const void*>(&SSL_CTX_new)) {
            auto loaded = options.authorities->get();
            if (loaded.has_error()) return permanent(loaded.error().message);
            authorities = std::move(*loaded);
        }
        Transfer transfer{*curl, options, authorities.get(), request};
        ASSERT(curl->multi_add_handle(multi, transfer.handle()) == CURLM_OK);
        CURLcode code = CURLE_OK;
        int running = 1;
        while (running != 0 && !stops(request)) {
            ASSERT(curl->multi_perform(multi, &running) == CURLM_OK);
            if (running != 0)
                static_cast<void>(curl->multi_poll(multi, nullptr, 0, kPollMilliseconds, nullptr));
        }
        int left = 0;
        while (const CURLMsg* message = curl->multi_info_read(multi, &left))
            if (message->msg == CURLMSG_DONE) code = message->data.result;
        curl->multi_remove_handle(multi, transfer.handle());
        if (running != 0) return kCancelled;
        return transfer.finish(code);
    }
};

HttpClient::HttpClient(HttpOptions options, LogSink& log)
    : state_(std::make_unique<State>(std::move(options), log)) {
    Result<const CurlLibrary*> curl = curl_library();
    if (curl.has_error()) {
        state_->fault = curl.error().message;
        return;
    }
    state_->curl = *curl;
    state_->multi = (*curl)->multi_init();
    ASSERT(state_->multi);
}

HttpClient::~HttpClient() {
    if (state_->multi) state_->curl->multi_cleanup(state_->multi);
}

DiscoveryResult<HttpResponse> HttpClient::perform(const HttpRequest& request) {
    LogSink& log = state_->log;
    const std::string asked = fmt::format("{} {}", request.method, redacted_url(request.url));
    if (log.enabled(LogLevel::debug)) {
        std::string headers;
        for (const auto& [name, value] : request.headers)
            headers += fmt::format(" {}: {};", name, redacted_header(name, value));
        log.log(
            LogLevel::debug,
            "peer discovery: {}{} {}",
            asked,
            headers,
            redacted_body(request.body));
    }
    DiscoveryResult<HttpResponse> result = state_->run(request);
    if (result.has_error()) {
        log.log(LogLevel::debug, "peer discovery: {}: {}", asked, result.error().message);
        if (result.error().failure == Failure::cancelled) return result;
        return DiscoveryError{
            result.error().failure, fmt::format("{}: {}", asked, result.error().message)};
    }
    if (log.enabled(LogLevel::debug))
        log.log(
            LogLevel::debug,
            "peer discovery: {}: {} {}",
            asked,
            result->status,
            request.secret_answer ? fmt::format("({} bytes)", result->body.size())
                                  : redacted_body(result->body));
    return result;
}

void HttpClient::cancel() {
    ++state_->cancels;
    if (state_->multi) state_->curl->multi_wakeup(state_->multi);
}

bool HttpClient::cancelled() const { return state_->cancels > 0; }

std::optional<boost::json::value> HttpResponse::json() const {
    boost::system::error_code error;
    boost::json::value out = boost::json::parse(body, error);
    if (error) return {};
    return out;
}

}  // namespace lvt::discovery
