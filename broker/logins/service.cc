// Gives the node's Authenticator the backends of auth_backends.*.
#include "broker/service/service.h"

#include "broker/core/context/session_state.h"
#include "broker/logins/feature.h"
#include "broker/logins/login_chain.h"
#include "broker/logins/oauth2/oauth2_backend.h"
#include "broker/management/api/management_api.h"

namespace lvt::broker {
namespace {

constexpr Milliseconds kKeyCheckInterval{1000};

class LoginService final : public Service {
public:
    explicit LoginService(NodeContext& node)
        : node_(node),
          chain_(node.config.logins, node.thread->loop(), node.message_clock, node.log) {}

    void attach() override {
        chain_.install(node_.thread->authenticator(), node_.core->topology());
        node_.parts.add(chain_);
        if (chain_.tokens()) node_.thread->loop().post([this] { check_keys(); });
        if (chain_.services().empty()) return;
        node_.metrics.emplace_back(
            [this](Exposition& out, bool /*per_object*/) { add_metrics(out); });
    }
    void stop() override { chain_.stop(); }
    void add_facts(NodeFacts& facts) const override { facts.login_problems = chain_.problems(); }

private:
    void check_keys() {
        if (chain_.tokens()->refresh_keys()) close_withdrawn();
        const Milliseconds now = node_.clock.now().monotonic;
        key_timer_.arm_at_latest(now + kKeyCheckInterval, now);
    }

    void close_withdrawn() {
        CloseConnections close{.reason = Bytes(kKeyWithdrawn)};
        for (const auto& lane : node_.core->sessions()) {
            for (const auto& session : lane)
                if (session && session->is_withdrawn && *session->is_withdrawn)
                    close.numbers.push_back(session->number);
        }
        node_.thread->administer(std::move(close), [](const AdminReply&) {});
    }

    void add_metrics(Exposition& out) const {
        const Exposition::Family family = out.family(
            "auth_backend_requests_total", MetricType::counter, "Requests to login backends");
        for (const auto& service : chain_.services()) {
            const std::string backend = label("backend", service->name());
            out.add(family, service->counts().allowed, backend + label("result", "allow"));
            out.add(family, service->counts().denied, backend + label("result", "deny"));
            out.add(family, service->counts().errors, backend + label("result", "error"));
        }
    }

    NodeContext& node_;
    LoginChain chain_;
    LoopTimer key_timer_{node_.thread->loop(), [this] { check_keys(); }};
};

void clear_login_caches(const CallPtr& call) {
    if (const LoginChain* const chain = call->api.parts.find<LoginChain>())
        for (const auto& service : chain->services()) service->clear_caches();
    call->done(204);
}

constexpr Endpoint kLoginRoutes[] = {
    {http::Verb::del, "/ctl/login-caches", Access::socket, clear_login_caches}};

}  // namespace

std::vector<std::span<const Endpoint>> login_socket_routes() { return {kLoginRoutes}; }

std::unique_ptr<Service> make_login_service(NodeContext& node) {
    return std::make_unique<LoginService>(node);
}

}  // namespace lvt::broker
