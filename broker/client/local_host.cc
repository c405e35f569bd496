#include "broker/client/local_host.h"

namespace lvt::api {

namespace {

/// The lane owns the session. It exists from before on_open() until after on_end().
class LocalTransport final : public Transport {
public:
    explicit LocalTransport(std::shared_ptr<LocalLink> link) : link_(std::move(link)) {}
    ~LocalTransport() override {
        link_->events = nullptr;
        if (link_->session) session().close();
    }

    std::uint16_t channel_max() const override { return session().channel_max(); }
    bool can_publish() override { return session().can_publish(); }
    ByteView blocked_reason() const override { return session().blocked_reason(); }
    Result<void> check(const Outgoing& message) const override { return session().check(message); }
    void call(std::uint16_t channel, amqp::Method method) override {
        session().call(channel, std::move(method));
    }
    void await_attempt(std::uint16_t channel) override { session().await_attempt(channel); }
    void publish(std::uint16_t channel, const Outgoing& message) override {
        session().publish(channel, message);
    }
    void settle(
        std::uint16_t channel, std::uint64_t tag, Verdict verdict, Milliseconds delay) override {
        session().settle(channel, tag, verdict, delay);
    }
    bool withdraw(std::uint16_t channel, std::optional<std::uint64_t> first_tag) override {
        return session().withdraw(channel, first_tag);
    }
    void close_channel(std::uint16_t channel) override { session().close_channel(channel); }
    void close() override { session().close(); }

private:
    LocalSession& session() const { return *link_->session; }

    const std::shared_ptr<LocalLink> link_;
};

class LocalHost final : public Host {
public:
    LocalHost(LocalBroker broker, LocalAccount account)
        : broker_(std::move(broker)), account_(std::move(account)) {}

    bool start(std::function<void()> on_gone) override {
        on_gone_ = std::make_shared<std::function<void()>>(std::move(on_gone));
        return broker_.lane.when_closed(on_gone_);
    }

    /// The thread belongs to the broker.
    void stop() override {}

    broker::EventLoop& loop() override { return broker_.lane.context().loop; }
    std::size_t address_count() const override { return 1; }

    std::unique_ptr<Transport> dial(std::size_t, TransportEvents& events) override {
        const auto link = std::make_shared<LocalLink>(LocalLink{&events});
        broker_.core_loop.post([broker = broker_, account = account_, link] {
            const broker::LaneContext& lane = broker.lane.context();
            const auto make_session = [&lane, account, link](const broker::SessionParts& parts) {
                return std::make_unique<LocalSession>(parts, lane, account, link);
            };
            if (broker.serve(make_session)) return;
            lane.loop.post([link] {
                if (!link->events) return;
                link->events->on_end(
                    Error{"the broker accepts no clients", ErrorCode::disconnected});
            });
        });
        return std::make_unique<LocalTransport>(link);
    }

    void flush() override { broker_.lane.end_of_turn(broker_.lane.context().clock.now()); }

private:
    const LocalBroker broker_;
    const LocalAccount account_;
    std::shared_ptr<std::function<void()>> on_gone_;
};

}  // namespace

std::unique_ptr<Host> make_local_host(LocalBroker broker, LocalAccount account) {
    return std::make_unique<LocalHost>(std::move(broker), std::move(account));
}

}  // namespace lvt::api
