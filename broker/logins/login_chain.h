// LoginChain builds the Authenticator's backends from auth_backends.* and owns their threads.
#pragma once

#include "broker/auth/authenticator.h"
#include "broker/logins/service_backend.h"

namespace lvt::broker {

class Topology;

class LoginChain {
public:
    /// The arguments must outlive it. `loop` is that of the core's thread.
    LoginChain(const LoginConfig& config, EventLoop& loop, const Clock& clock, LogSink& log)
        : config_(config), context_{config.settings, clock, log, loop} {}
    ~LoginChain() { stop(); }
    LoginChain(const LoginChain&) = delete;
    LoginChain& operator=(const LoginChain&) = delete;

    /// Reads the settings of the backends that the chains use. A mistake fails with `invalid`,
    /// unless LoginConfig::admits_internal_users(): then that backend refuses every login.
    [[nodiscard]] Result<void> configure();
    /// Replaces the authenticator's only backend, `internal`, with the chains.
    void install(Authenticator& authenticator, const Topology& topology);
    /// Requires that the core's loop has ended.
    void stop();

    std::vector<std::shared_ptr<ServiceBackend>> services() const;

private:
    class Entry;
    /// Exactly one of the two is set.
    struct Backend {
        std::shared_ptr<LoginBackend> local = nullptr;
        std::shared_ptr<ServiceBackend> service = nullptr;
    };

    Result<Backend> make_backend(const std::string& name);

    const LoginConfig& config_;
    BackendContext context_;
    std::map<std::string, Backend> backends_;
};

}  // namespace lvt::broker
