#include "broker/logins/service_backend.h"

#include "broker/logins/http_user_service.h"
#include "cluster/outbound/url.h"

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

    SystemClock clock_;
    NullLogSink log_;
    EventLoop loop_;
    BackendContext context_{clock_, log_, loop_};
    std::promise<void> opener_;
    std::vector<ServiceReply> replies_;
    std::shared_ptr<ServiceBackend> backend_ = std::make_shared<ServiceBackend>(
        UserService{
            "test",
            [gate = opener_.get_future().share()] {
                return std::make_shared<GatedConnection>(gate);
            },
            4,
            std::chrono::hours(1),
            std::chrono::hours(1)},
        CacheSettings{}, Milliseconds::max(), context_);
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
    ReplyCache cache(Milliseconds(10), Milliseconds(0), 10'000);
    for (int i = 0; i < 1000; ++i) cache.put(std::to_string(i), {Verdict::allow}, Milliseconds(0));
    EXPECT_LE(cache.bytes(), 10'000u);
    EXPECT_EQ(cache.find("0", Milliseconds(0)), nullptr);
    EXPECT_NE(cache.find("999", Milliseconds(9)), nullptr);
    EXPECT_EQ(cache.find("999", Milliseconds(10)), nullptr);
}

TEST(ReplyCache, ExtendsOnlyGrantsAndOnlyWithinTheGraceTime) {
    ReplyCache cache(Milliseconds(10), Milliseconds(100), 10'000);
    cache.put("granted", {Verdict::allow}, Milliseconds(0));
    cache.put("refused", {Verdict::deny}, Milliseconds(0));
    EXPECT_FALSE(cache.extend("refused", Milliseconds(50)));
    EXPECT_FALSE(cache.extend("unknown", Milliseconds(50)));
    EXPECT_TRUE(cache.extend("granted", Milliseconds(50)));
    EXPECT_NE(cache.find("granted", Milliseconds(59)), nullptr);
    EXPECT_EQ(cache.find("granted", Milliseconds(60)), nullptr);
    EXPECT_TRUE(cache.extend("granted", Milliseconds(105)));
    EXPECT_EQ(cache.find("granted", Milliseconds(110)), nullptr);
    EXPECT_FALSE(cache.extend("granted", Milliseconds(110)));
}

TEST(ReplyCache, RepliesForEndedLoginsDisplaceNoOthers) {
    ReplyCache cache(Milliseconds(10), Milliseconds(0), 1'000'000);
    const auto running = std::make_shared<int>();
    cache.put("running", {Verdict::allow}, Milliseconds(0), running);
    for (int i = 0; i < 10'000; ++i)
        cache.put(std::to_string(i), {Verdict::allow}, Milliseconds(0), std::make_shared<int>());
    EXPECT_NE(cache.find("running", Milliseconds(0)), nullptr);
}

TEST(WorkerPool, StartsUrgentJobsInTheirOrderAndThenTheNewestOfTheOthers) {
    SystemClock clock;
    EventLoop loop;
    const std::chrono::hours hour(1);
    const auto connect = [] {
        return std::make_shared<GatedConnection>(std::shared_future<void>());
    };
    WorkerPool pool(loop, clock, {"test", 1, hour, connect});
    std::string order;
    for (const char name : std::string("abcXY")) {
        const auto done = [&order, name](WorkerPool::Outcome) { order += name; };
        pool.submit({[](BlockingClient&) {}, done, hour, hour, name < 'a'});
    }
    loop.run_until([&] { return order.size() == 5; });
    EXPECT_EQ(order, "aXYcb");
}

TEST(Redirect, StaysWithinTheOrigin) {
    const ByteView url = "https://me:pw@auth.test/a/user?x=1";
    EXPECT_EQ(redirect_target(url, "user/?x=1"), "https://me:pw@auth.test/a/user/?x=1");
    EXPECT_EQ(redirect_target(url, "?y"), "https://me:pw@auth.test/a/user?y");
    for (const ByteView same : {"/b#c", "//auth.test/b", "HTTPS://Auth.Test:443/b"})
        EXPECT_EQ(redirect_target(url, same), "https://me:pw@auth.test/b") << same;
    for (const ByteView other :
         {"",
          "/a b",
          "http://auth.test/",
          "https://auth.test:444/",
          "//auth.test@other.test/",
          "https://auth.test.other.test/"})
        EXPECT_EQ(redirect_target(url, other), std::nullopt) << other;
    EXPECT_EQ(redirect_target("http://[::1]:80", "@other"), "http://[::1]:80/@other");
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
