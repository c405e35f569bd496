#include "broker/auth/authenticator.h"

#include <utility>

namespace lvt::broker {

struct Authenticator::Pending {
    LoginAttempt attempt;
    LoginDone done;
    LoginResult refusal;
};

void Authenticator::check(LoginAttempt attempt, LoginDone done) {
    ask_backend(std::make_shared<Pending>(Pending{std::move(attempt), std::move(done), {}}), 0);
}

void Authenticator::ask_backend(const std::shared_ptr<Pending>& pending, std::size_t index) {
    const LoginBackends& chain =
        pending->attempt.over_http && !http_backends_.empty() ? http_backends_ : backends_;
    if (index == chain.size()) return pending->done(pending->refusal);
    chain[index]->check(pending->attempt, [this, pending, index](LoginResult result) {
        if (result.principal)
            return pending->done(admit(std::move(*result.principal), pending->attempt.loopback));
        LoginResult& all = pending->refusal;
        all.refusal.append(index > 0 ? "; " : "").append(result.refusal);
        all.is_unavailable = all.is_unavailable || result.is_unavailable;
        ask_backend(pending, index + 1);
    });
}

LoginResult Authenticator::admit(Principal principal, bool loopback) const {
    if (!loopback && loopback_users_.contains(principal.user))
        return {std::nullopt, Bytes(kOnlyFromLoopback)};
    if (principal.expires_at && *principal.expires_at <= clock_.now().wall)
        return {std::nullopt, "the credentials have expired"};
    // The key may have been withdrawn while another backend decided the permissions.
    if (principal.is_withdrawn && *principal.is_withdrawn)
        return {std::nullopt, Bytes(kKeyWithdrawn)};
    return {std::move(principal)};
}

}  // namespace lvt::broker
