// Gives the node's Authenticator the backends of auth_backends.*.
#include "broker/app/services/service_list.h"
#include "broker/logins/login_chain.h"

namespace lvt::broker {
namespace {

class LoginService final : public Service {
public:
    explicit LoginService(NodeContext& node)
        : node_(node),
          chain_(node.config.logins, node.thread->loop(), node.message_clock, node.log) {}

    Result<void> bind() override { return chain_.configure(); }
    void attach() override {
        chain_.install(node_.thread->authenticator(), node_.core->topology());
    }
    void stop() override { chain_.stop(); }

private:
    NodeContext& node_;
    LoginChain chain_;
};

}  // namespace

std::unique_ptr<Service> make_login_service(NodeContext& node) {
    return std::make_unique<LoginService>(node);
}

}  // namespace lvt::broker
