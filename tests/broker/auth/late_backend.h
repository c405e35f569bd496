// LateBackend: a login backend that answers when the test says so.
#pragma once

#include "broker/auth/authenticator.h"
#include "broker/auth/permissions.h"

#include <deque>
#include <utility>

namespace lvt::broker {

class LateBackend final : public LoginBackend {
public:
    void check(const LoginAttempt& attempt, LoginDone done) override {
        waiting_.emplace_back(&attempt, std::move(done));
    }

    std::size_t waiting() const { return waiting_.size(); }
    const LoginAttempt& oldest() const { return *waiting_.front().first; }
    /// Answers the oldest login.
    void answer(LoginResult result) {
        const LoginDone done = std::move(waiting_.front().second);
        waiting_.pop_front();
        done(std::move(result));
    }

private:
    std::deque<std::pair<const LoginAttempt*, LoginDone>> waiting_;
};

/// Returns a principal without a record, which may use the names that match `pattern` in "/".
inline Principal granted(Bytes user, ByteView pattern, std::vector<Bytes> tags = {}) {
    const PermissionPattern names = PermissionPattern::parse(pattern).value();
    auto rights = std::make_shared<Rights>();
    rights->tags = std::move(tags);
    rights->permissions["/"] = {names, names, names};
    return {std::move(user), std::move(rights)};
}

}  // namespace lvt::broker
