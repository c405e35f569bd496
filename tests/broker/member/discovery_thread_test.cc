#include "broker/member/discovery_thread.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>

namespace lvt::broker {
namespace {

using discovery::DiscoveryError;
using discovery::DiscoveryResult;
using discovery::Failure;

/// A service that takes registrations, and may never let go of them.
class FakeRegistry final : public discovery::PeerDiscovery {
public:
    explicit FakeRegistry(bool silent) : silent_(silent) {}

    std::string_view name() const override { return "service"; }
    DiscoveryResult<discovery::PeerList> list() override { return discovery::PeerList{}; }
    bool supports_registration() const override { return true; }
    DiscoveryResult<void> unregister_node() override {
        while (silent_ && cancels_ < 2) cancels_.wait(cancels_);
        if (silent_) return DiscoveryError{Failure::cancelled, "cancelled"};
        return {};
    }
    void cancel() override {
        ++cancels_;
        cancels_.notify_all();
    }

private:
    const bool silent_;
    std::atomic<int> cancels_ = 0;
};

class LastLine final : public LogSink {
public:
    void write(LogLevel, std::string_view line) override { text = line; }
    bool enabled(LogLevel) const override { return true; }
    std::string text;
};

/// What the log says in the end.
std::string register_and_stop(bool silent) {
    LastLine log;
    std::promise<void> listed;
    const SystemClock clock;
    DiscoveryThread thread(
        std::make_unique<FakeRegistry>(silent),
        true,
        [&](const auto&) { listed.set_value(); },
        clock,
        log);
    thread.start();
    thread.list();
    listed.get_future().wait();
    thread.stop(Milliseconds{silent ? 0 : 60'000});
    return log.text;
}

TEST(DiscoveryThread, UnregistersAtTheEnd) {
    EXPECT_EQ(register_and_stop(false), "cluster: registered with service");
}

TEST(DiscoveryThread, LeavesASilentServiceAlone) {
    EXPECT_EQ(register_and_stop(true), "cluster: not unregistered: service does not answer");
}

}  // namespace
}  // namespace lvt::broker
