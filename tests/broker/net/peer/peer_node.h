// PeerNode: a PeerTransport with its listener, for tests; several share one loop.
#pragma once

#include "broker/net/peer/peer_transport.h"

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

namespace lvt::broker {

class Lines final : public LogSink {
public:
    void write(LogLevel, std::string_view line) override { lines.emplace_back(line); }
    bool enabled(LogLevel) const override { return true; }
    bool has(std::string_view part) const {
        return std::ranges::any_of(
            lines, [&](const auto& one) { return one.find(part) != std::string::npos; });
    }
    std::vector<std::string> lines;
};

inline Bytes hello() { return "hello"; }

/// Nodes on one loop, which runs until a test has seen enough.
struct PeerNode {
    PeerNode(EventLoop& loop, std::string name, std::string secret, LinkTls tls = {})
        : transport(
              {.cluster_name = std::move(name), .secret = std::move(secret), .tls = std::move(tls)},
              {[this](std::uint64_t link, cluster::LinkFrame frame) {
                   on_frame(link, std::move(frame));
               },
               [this, &loop](const std::string&, const auto& done) {
                   loop.post([this, done] { done(addresses); });
               },
               [this](std::uint64_t link) { opened = link; },
               {},
               [this](const std::string& host, std::uint16_t) { refused.push_back(host); }},
              loop, clock, random, log),
          listener(Listener::bind({"127.0.0.1", 0}, loop, clock, log).value()) {
        listener->start([this](int fd) { transport.adopt(fd); });
    }

    SystemClock clock;
    SystemRandom random;
    Lines log;
    std::function<void(std::uint64_t, cluster::LinkFrame)> on_frame =
        [](std::uint64_t, const cluster::LinkFrame&) {};
    PeerTransport transport;
    std::shared_ptr<Listener> listener;
    /// Of every name.
    std::vector<std::string> addresses;
    std::vector<std::string> refused;
    std::uint64_t opened = 0;
};

inline void run_until(
    EventLoop& loop, const std::function<bool()>& done, std::function<void()> again) {
    SystemClock clock;
    LoopTimer timer(loop, [&] {
        if (done()) return loop.stop();
        again();
        const Milliseconds now = clock.now().monotonic;
        timer.arm_at_latest(now + Milliseconds(20), now);
    });
    timer.arm_at_latest(Milliseconds(0), Milliseconds(0));
    loop.run();
}

}  // namespace lvt::broker
