// Authenticator: checks the logins of all protocols, the HTTP API, ctl and links, by asking its
// backends in order. It and its backends are called on the core's thread, between two turns.
#pragma once

#include "broker/auth/principal.h"

#include <functional>
#include <memory>
#include <set>
#include <vector>

namespace lvt::broker {

/// This is the refusal of a user of loopback_users who connects from another machine.
inline constexpr ByteView kOnlyFromLoopback = "user can only log in via localhost";

/// A login or a connection ends with this text if Principal::is_withdrawn.
inline constexpr ByteView kKeyWithdrawn = "the key that has signed the token is withdrawn";

/// It is called once on the core's thread, during check() or later, but never within a turn.
using LoginDone = std::function<void(LoginResult)>;

class LoginBackend {
public:
    LoginBackend() = default;
    LoginBackend(const LoginBackend&) = delete;
    LoginBackend& operator=(const LoginBackend&) = delete;
    virtual ~LoginBackend() = default;

    /// It must not block. `attempt` stays valid for as long as the backend keeps `done`. A backend
    /// that cannot reach its service must refuse after a timeout.
    virtual void check(const LoginAttempt& attempt, LoginDone done) = 0;
};

using LoginBackends = std::vector<std::shared_ptr<LoginBackend>>;

/// Runs `work` where it does not delay the core's thread, and then `done` on that thread.
using RunAside = std::function<void(std::function<void()> work, std::function<void()> done)>;

/// This is the RunAside of a broker without threads.
inline void run_at_once(const std::function<void()>& work, const std::function<void()>& done) {
    work();
    done();
}

class Authenticator {
public:
    /// `clock` must outlive it.
    Authenticator(LoginBackends backends, std::set<Bytes> loopback_users, const Clock& clock)
        : backends_(std::move(backends)),
          loopback_users_(std::move(loopback_users)),
          clock_(clock) {}

    /// The list may only be changed before the first login, and must not be left empty.
    LoginBackends& backends() { return backends_; }
    /// Unless this list is empty, it replaces the other one for LoginAttempt::over_http.
    LoginBackends& http_backends() { return http_backends_; }

    /// The first backend that accepts the login decides. If none does, the refusal lists the reasons
    /// of all, and is unavailable if one of them was.
    void check(LoginAttempt attempt, LoginDone done);

    /// Returns false while the cluster may have changed its users without this node. The core holds
    /// its own clients back then, and every other caller of check() must ask this first.
    std::function<bool()> has_current_users = [] { return true; };
    /// New passwords are hashed through this function if their algorithm is slow.
    RunAside run_aside = run_at_once;

private:
    struct Pending;

    void ask_backend(const std::shared_ptr<Pending>& pending, std::size_t index);
    LoginResult admit(Principal principal, bool loopback) const;

    LoginBackends backends_;
    LoginBackends http_backends_;
    const std::set<Bytes> loopback_users_;
    const Clock& clock_;
};

}  // namespace lvt::broker
