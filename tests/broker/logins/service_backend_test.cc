#include "broker/logins/service_backend.h"

#include "broker/logins/http_user_service.h"

#include <gtest/gtest.h>

#include <future>

namespace lvt::broker {
namespace {

using Verdict = ServiceReply::Verdict;

/// It allows everything once the future is ready.
class GatedConnection final : public ServiceConnection {
public:
    explicit GatedConnection(std::shared_future<void> gate) : gate_(std::move(gate)) {}

    ServiceReply log_in(const Account& /*claimed*/) override {
        gate_.wait();
        return {Verdict::allow};
    }
    ServiceReply decide(const Account& account, const AccessQuestion& /*question*/) override {
        return log_in(account);
    }
    void interrupt() override {}

private:
    std::shared_future<void> gate_;
};

class ServiceBackendTest : public testing::Test {
protected:
    void log_in(const Account& claimed) {
        backend_->log_in(
            claimed, false, [this](const ServiceReply& reply) { replies_.push_back(reply); });
    }
    void release_and_await(std::size_t replies) {
        opener_.set_value();
        loop_.run_until([&] { return replies_.size() == replies; });
    }

    LoginSettings settings_;
    SystemClock clock_;
    NullLogSink log_;
    EventLoop loop_;
    BackendContext context_{settings_, clock_, log_, loop_};
    std::promise<void> opener_;
    std::vector<ServiceReply> replies_;
    std::shared_ptr<ServiceBackend> backend_ = std::make_shared<ServiceBackend>(
        UserService{
            "test",
            [gate = opener_.get_future().share()] {
                return std::make_shared<GatedConnection>(gate);
            },
            4,
            std::chrono::hours(1)},
        CacheSettings{}, context_);
};

TEST_F(ServiceBackendTest, EqualLoginsShareOneRequest) {
    for (int i = 0; i < 5; ++i) log_in({"u", "p"});
    log_in({"u", "other"});
    release_and_await(6);
    EXPECT_EQ(backend_->counts().allowed, 2u);
}

TEST_F(ServiceBackendTest, BoundsPendingLoginsInBytesAndLeavesRoomForPermissions) {
    const Bytes password(100'000, 'p');
    std::size_t sent = 0;
    while (replies_.empty() && sent < 100) log_in({std::to_string(sent++), password});
    EXPECT_LT(sent * password.size(), ServiceBackend::kBytesMax);
    EXPECT_EQ(replies_.at(0).reason, "too many requests wait for the service");
    backend_->make_decider({"u"}, false)->ask({.vhost = "/"}, [this](const AccessAnswer& answer) {
        replies_.push_back({answer.allowed ? Verdict::allow : Verdict::deny});
    });
    release_and_await(sent + 1);
    EXPECT_EQ(backend_->counts().allowed, sent);
}

TEST(ReplyCache, ForgetsByAgeAndBySize) {
    ReplyCache cache(Milliseconds(10), 10'000);
    for (int i = 0; i < 1000; ++i) cache.put(std::to_string(i), {Verdict::allow}, Milliseconds(0));
    EXPECT_LE(cache.bytes(), 10'000u);
    EXPECT_EQ(cache.find("0", Milliseconds(0)), nullptr);
    EXPECT_NE(cache.find("999", Milliseconds(9)), nullptr);
    EXPECT_EQ(cache.find("999", Milliseconds(10)), nullptr);
}

TEST(HttpVerdict, ReadsWholeWordsOnly) {
    const Account claimed{"u", "p\u00e4 ss&word"};
    EXPECT_EQ(read_http_verdict({201, " Allow a  b\n"}, &claimed).account.tags.size(), 2u);
    EXPECT_EQ(read_http_verdict({200, "allow\n"}, nullptr).verdict, Verdict::allow);
    for (const char* const body : {"", "allowed", "allow x"})
        EXPECT_EQ(read_http_verdict({200, body}, nullptr).verdict, Verdict::error) << body;
    EXPECT_EQ(read_http_verdict({204, "allow"}, nullptr).verdict, Verdict::error);
    EXPECT_EQ(
        read_http_verdict({200, "deny p%C3%A4+ss%26"}, &claimed).reason,
        "denied by the service, whose reason may quote the password");
}

}  // namespace
}  // namespace lvt::broker
