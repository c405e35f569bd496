// Gives the node's Authenticator the backends of auth_backends.*.
#include "broker/service/service.h"

#include "broker/logins/feature.h"
#include "broker/logins/login_chain.h"

namespace lvt::broker {
namespace {

class LoginService final : public Service {
public:
    explicit LoginService(NodeContext& node)
        : node_(node),
          chain_(node.config.logins, node.thread->loop(), node.message_clock, node.log) {}

    void attach() override {
        chain_.install(node_.thread->authenticator(), node_.core->topology());
        node_.verbs.push_back({"clear_auth_backend_cache", [this](const ControlRequest& request) {
                                   for (const auto& service : chain_.services())
                                       service->clear_caches();
                                   request.reply();
                               }});
        if (chain_.services().empty()) return;
        node_.metrics.emplace_back(
            [this](Exposition& out, bool /*per_object*/) { add_metrics(out); });
    }
    void stop() override { chain_.stop(); }
    void add_facts(NodeFacts& facts) const override { facts.login_problems = chain_.problems(); }

private:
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
};

}  // namespace

std::unique_ptr<Service> make_login_service(NodeContext& node) {
    return std::make_unique<LoginService>(node);
}

}  // namespace lvt::broker
