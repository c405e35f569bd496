#include "broker/app/test_broker/test_server.h"

#include "broker/app/embedding.h"
#include "broker/app/test_broker/api_checks.h"
#include "broker/app/test_broker/test_files.h"
#include "broker/service/http_service.h"
#include "protocol/base/text.h"

#include <chrono>
#include <cstdio>
#include <future>
#include <list>
#include <optional>
#include <system_error>
#include <utility>

namespace lvt::broker {
namespace {

/// Each call in progress has a thread.
constexpr std::size_t kTestCallsMax = 256;

testkit::KitOptions kit_options(const TestSettings& settings, const Config& config) {
    testkit::KitOptions options;
    options.vhost = config.default_user.vhost;
    options.profile = test_profile(settings, config);
    // The bindings recognise these lines by their beginning.
    options.show_warning = [](const std::string& text) {
        (void)std::fputs(("leveret: warning: " + text + '\n').c_str(), stderr);
    };
    if (settings.record_bytes != 0) options.record_bytes_max = settings.record_bytes;
    return options;
}

}  // namespace

class TestServer::Parts final : public http::Handler {
public:
    Parts(const TestSettings& settings, const std::string& host, const Config& config, LogSink& log)
        : log_(log),
          token_(settings.token.empty() ? random_test_token() : settings.token),
          network_(host, settings),
          kit_(kit_options(settings, config)),
          nodes_(kit_, network_, log) {}
    ~Parts() override {
        if (service_) service_->stop();
        kit_.close();
        nodes_.close();
        // This ends the calls that wait for a node's HTTP API.
        for (unsigned i = 0; i < nodes_.size(); ++i) nodes_.stop(i, true);
        calls_.clear();
    }
    Parts(const Parts&) = delete;
    Parts& operator=(const Parts&) = delete;

    Result<void> open(const TestSettings& settings, const ListenAddress& address) {
        if (settings.tls) LVT_TRY(files_.make_certificates(network_.public_host()));
        LVT_TRY(nodes_.open(settings, files_));
        const Config& config = nodes_.config();
        const auto on_fatal = [this](const Error& error) {
            log_.log(LogLevel::critical, "the test kit's server stops: {}", error.message);
        };
        LVT_TRY_ASSIGN(const ReservedPort reserved, network_.reserve(address));
        const std::uint16_t port = reserved.port();
        ports_.listener = {address.host, port};
        service_ = std::make_unique<HttpService>(
            HttpService::Parts{config, loop_, clock_, log_, on_fatal},
            HttpService::Ports{"test", ports_, {}, {}, false});
        LVT_TRY(service_->bind());
        boost::json::object facts{
            {"http_url", network_.public_url("http://" + local_authority(address.host, port))},
            {"token", token_},
            {"user", config.default_user.name},
            {"password", config.default_user.password},
            {"vhost", config.default_user.vhost},
            {"like", settings.like}};
        if (settings.tls) {
            facts["ca_file"] = files_.ca_file().string();
            facts["ca_certificate"] = files_.ca_certificate();
        }
        dispatcher_.emplace(kit_, nodes_, std::move(facts));
        http::ServerOptions options;
        // A test that waits in a debugger keeps its connection.
        options.header_timeout = std::chrono::hours(24);
        service_->add_server(options, *this);
        service_->start_thread("test");
        return {};
    }

    TestNodes& nodes() { return nodes_; }
    TestDispatcher& dispatcher() { return *dispatcher_; }

    void admit(http::Request head, std::function<void()> proceed, http::Respond refuse) override {
        auto refusal = check_access(head);
        if (!refusal) return proceed();
        refuse([refusal = std::move(*refusal)] { return refusal; });
    }

    void handle(http::Request request, http::Respond respond) override {
        const auto reply = [respond](http::Response response) {
            respond([response = std::move(response)]() mutable { return std::move(response); });
        };
        if (auto refusal = check_access(request)) return reply(std::move(*refusal));
        calls_.remove_if([](const std::future<void>& call) {
            return call.wait_for(Milliseconds(0)) == std::future_status::ready;
        });
        if (calls_.size() >= kTestCallsMax)
            return reply(test_error(503, "unavailable", "too many calls are waiting"));
        try {
            calls_.push_back(
                std::async(std::launch::async, [this, reply, request = std::move(request)] {
                    reply(dispatcher_->call(request));
                }));
        } catch (const std::system_error& failure) {
            reply(test_error(503, "unavailable", failure.what()));
        }
    }

private:
    /// Returns the refusal, or else removes the token from the request.
    std::optional<http::Response> check_access(http::Request& request) const {
        if (!request.header("origin").empty() || !request.header("sec-fetch-site").empty())
            return test_error(403, "forbidden", "the test kit refuses requests from browser pages");
        const std::string_view header = request.header("authorization");
        const std::string_view scheme = header.substr(0, header.find(' '));
        // The node's HTTP API checks the password.
        if (equal_ignoring_case(scheme, "Basic") && request.target.starts_with("/api/"))
            return std::nullopt;
        if (!equal_ignoring_case(scheme, "Bearer") ||
            !is_same_token(trimmed(header.substr(scheme.size())), token_))
            return test_error(
                401, "not_authorized", "send the token as 'Authorization: Bearer TOKEN'");
        std::erase_if(request.headers, [](const auto& one) {
            return equal_ignoring_case(one.first, "authorization");
        });
        return std::nullopt;
    }

    LogSink& log_;
    SystemClock clock_;
    std::string token_;
    TestFiles files_;
    TestNetwork network_;
    testkit::Kit kit_;
    TestNodes nodes_;
    std::optional<TestDispatcher> dispatcher_;
    EventLoop loop_;
    HttpPorts ports_;
    std::unique_ptr<HttpService> service_;
    /// The server's thread owns the list. Destroying a call waits for its end.
    std::list<std::future<void>> calls_;
};

Result<std::unique_ptr<TestServer>> TestServer::start(const TestSettings& settings, LogSink& log) {
    LVT_TRY_ASSIGN(const ListenAddress address, check_test_settings(settings));
    // The profile is read from the configuration as the test has given it.
    TestSettings lenient = settings;
    lenient.strict = false;
    LVT_TRY_ASSIGN(const Config config, test_node_config(lenient, address.host, 0, {}));
    LVT_TRY(check_definition_files(config.load_definitions));
    auto parts = std::make_unique<Parts>(settings, address.host, config, log);
    LVT_TRY(parts->open(settings, address));
    return std::unique_ptr<TestServer>(new TestServer(std::move(parts)));
}

TestServer::TestServer(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

TestServer::~TestServer() = default;

TestDispatcher& TestServer::dispatcher() { return parts_->dispatcher(); }

TestNodes& TestServer::nodes() { return parts_->nodes(); }

}  // namespace lvt::broker
