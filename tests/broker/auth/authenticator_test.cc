#include "broker/auth/authenticator.h"

#include "broker/auth/internal_backend.h"
#include "broker/auth/password_hash.h"
#include "tests/broker/auth/late_backend.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

/// The backend `internal` knows the user guest, and a late backend follows it.
class AuthenticatorTest : public testing::Test {
protected:
    void check(LoginAttempt attempt) {
        result_.reset();
        authenticator_.check(
            std::move(attempt), [this](LoginResult one) { result_ = std::move(one); });
    }

    const Bytes hash_ = hash_password("secret", "salt");
    ManualClock clock_;
    std::shared_ptr<LateBackend> late_ = std::make_shared<LateBackend>();
    Authenticator authenticator_{
        {internal_backend([this](ByteView user) { return user == "guest" ? &hash_ : nullptr; }),
         late_},
        {"guest"},
        clock_};
    std::optional<LoginResult> result_;
};

TEST_F(AuthenticatorTest, AcceptsAnInternalUserAtOnce) {
    for (const LoginAttempt& attempt :
         {LoginAttempt{"guest", "secret", true}, LoginAttempt{"guest", "", true, true}}) {
        check(attempt);
        ASSERT_TRUE(result_ && result_->principal);
        EXPECT_EQ(result_->principal->user, "guest");
        EXPECT_EQ(result_->principal->rights, nullptr);
    }
    EXPECT_EQ(late_->waiting(), 0U);
}

TEST_F(AuthenticatorTest, ListsTheRefusalsOfAllBackends) {
    check({"guest", "wrong", true});
    ASSERT_FALSE(result_);
    EXPECT_EQ(late_->oldest().password, "wrong");
    late_->answer({std::nullopt, "the audience is wrong"});
    ASSERT_TRUE(result_);
    EXPECT_FALSE(result_->principal);
    EXPECT_EQ(result_->refusal, "invalid credentials; the audience is wrong");
}

TEST_F(AuthenticatorTest, AppliesLoopbackUsersToTheNameThatTheBackendChose) {
    check({"anybody", "token", false});
    late_->answer({granted("guest", ".*")});
    EXPECT_FALSE(result_.value().principal);
    EXPECT_EQ(result_.value().refusal, kOnlyFromLoopback);
}

TEST_F(AuthenticatorTest, RefusesAPrincipalThatExpiredWhileTheBackendWasAsked) {
    Principal principal = granted("ann", ".*");
    principal.expires_at = clock_.now().wall + Milliseconds(10);
    check({"ann", "token", false});
    clock_.advance(Milliseconds(10));
    late_->answer({principal});
    EXPECT_FALSE(result_.value().principal);
}

}  // namespace
}  // namespace lvt::broker
