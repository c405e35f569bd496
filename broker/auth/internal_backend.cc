#include "broker/auth/internal_backend.h"

#include "broker/auth/password_hash.h"

#include <map>
#include <utility>

namespace lvt::broker {
namespace {

/// Wrong passwords for one user must not delay the logins of all others for long.
constexpr std::size_t kWaitingPasswordsMax = 4;
/// This many logins may wait for the check of the same password.
constexpr std::size_t kWaitingLoginsMax = 1000;

LoginResult result_of_password(const Bytes& user, bool is_right) {
    if (is_right) return {Principal{user}};
    return {std::nullopt, "invalid credentials"};
}

/// The slow hash has a random salt, so it can serve as the salt of the fast one.
Bytes fast_hash_of(ByteView password, ByteView slow_hash) {
    return hash_password(Bytes(slow_hash).append(password), "fast");
}

class InternalBackend final : public LoginBackend {
public:
    InternalBackend(FindHash find_hash, RunAside run_aside)
        : find_hash_(std::move(find_hash)), run_aside_(std::move(run_aside)) {}

    void check(const LoginAttempt& attempt, LoginDone done) override {
        const Bytes* const hash = find_hash_(attempt.user);
        if (attempt.is_proved)
            return done(
                hash ? LoginResult{Principal{attempt.user}}
                     : LoginResult{std::nullopt, "there is no such user"});
        if (hash && is_slow(hashing_of(*hash))) return check_slow(attempt, *hash, std::move(done));
        // An unknown user takes as long to reject as a wrong password.
        done(result_of_password(
            attempt.user, verify_password(attempt.password, hash ? *hash : ByteView())));
    }

private:
    struct Waiting {
        const LoginAttempt* attempt = nullptr;
        LoginDone done;
    };
    struct SlowUser {
        /// `fast_hash` is that of the right password, for as long as the user has this hash.
        Bytes verified_hash;
        Bytes fast_hash;
        /// The key is the fast hash of the password that is being checked.
        std::map<Bytes, std::vector<Waiting>> waiting;
    };

    void check_slow(const LoginAttempt& attempt, const Bytes& hash, LoginDone done) {
        SlowUser& user = slow_users_[attempt.user];
        const Bytes fast_hash = fast_hash_of(attempt.password, hash);
        if (user.verified_hash == hash)
            return done(result_of_password(attempt.user, fast_hash == user.fast_hash));
        const auto same = user.waiting.find(fast_hash);
        const bool is_first = same == user.waiting.end();
        if (is_first ? user.waiting.size() >= kWaitingPasswordsMax
                     : same->second.size() >= kWaitingLoginsMax)
            return done({std::nullopt, "too many logins of this user are being checked", true});
        user.waiting[fast_hash].push_back({&attempt, std::move(done)});
        if (!is_first) return;
        const auto is_right = std::make_shared<bool>(false);
        run_aside_(
            [is_right, password = attempt.password, hash] {
                *is_right = verify_password(password, hash);
            },
            [this, &user, is_right, hash, fast_hash] { finish(user, hash, fast_hash, *is_right); });
    }

    void finish(SlowUser& user, const Bytes& hash, const Bytes& fast_hash, bool is_right) {
        if (is_right) {
            user.verified_hash = hash;
            user.fast_hash = fast_hash;
        }
        const auto entry = user.waiting.extract(fast_hash);
        for (Waiting& one : entry.mapped()) {
            // The password may have changed meanwhile, so the login starts over.
            if (is_right)
                check(*one.attempt, std::move(one.done));
            else
                one.done(result_of_password(one.attempt->user, false));
        }
    }

    const FindHash find_hash_;
    const RunAside run_aside_;
    std::map<Bytes, SlowUser> slow_users_;
};

}  // namespace

std::shared_ptr<LoginBackend> internal_backend(FindHash find_hash, RunAside run_aside) {
    return std::make_shared<InternalBackend>(std::move(find_hash), std::move(run_aside));
}

}  // namespace lvt::broker
