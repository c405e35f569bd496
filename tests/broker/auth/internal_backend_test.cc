#include "broker/auth/internal_backend.h"

#include "broker/auth/password_hash.h"

#include <gtest/gtest.h>

#include <deque>
#include <string>

namespace lvt::broker {
namespace {

/// The user's password "secret" has a slow hash, which Python's hashlib has computed.
class SlowHashTest : public testing::Test {
protected:
    void log_in(Bytes password) {
        backend_->check(
            attempts_.emplace_back(LoginAttempt{"ann", std::move(password)}),
            [this](const LoginResult& result) {
                results_ += result.principal ? 'y' : result.is_unavailable ? '?' : 'n';
            });
    }
    void run_oldest_job() {
        const auto [work, done] = std::move(jobs_.front());
        jobs_.pop_front();
        run_at_once(work, done);
    }

    Bytes hash_ = "AAECAwQFBgcICQoLDA0OD0BZX1LeUzli/mffyRZwIBe6ojkI4eJuoSJ2bpIVvNQD";
    std::deque<LoginAttempt> attempts_;
    std::deque<std::pair<std::function<void()>, std::function<void()>>> jobs_;
    std::string results_;
    std::shared_ptr<LoginBackend> backend_ = internal_backend(
        [this](ByteView) { return &hash_; },
        [this](auto work, auto done) { jobs_.emplace_back(std::move(work), std::move(done)); });
};

TEST_F(SlowHashTest, LoginsShareOneCheckAndLaterOnesNeedNone) {
    log_in("secret");
    log_in("secret");
    ASSERT_EQ(jobs_.size(), 1U);
    EXPECT_EQ(results_, "");
    run_oldest_job();
    for (const char* const password : {"secret", "wrong", ""}) log_in(password);
    EXPECT_EQ(results_, "yyynn");
    EXPECT_TRUE(jobs_.empty());
}

TEST_F(SlowHashTest, APasswordThatChangesDuringItsCheckIsRefused) {
    log_in("secret");
    hash_ = hash_password("other", "salt");
    run_oldest_job();
    EXPECT_EQ(results_, "n");
}

TEST_F(SlowHashTest, OnlyAFewPasswordsOfOneUserWait) {
    for (const char* const password : {"", "2", "3", "4", "5"}) log_in(password);
    EXPECT_EQ(jobs_.size(), 4U);
    run_oldest_job();
    EXPECT_EQ(results_, "?n");
}

}  // namespace
}  // namespace lvt::broker
