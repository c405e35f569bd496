#include "broker/session/amqp_call.h"

#include <memory>
#include <utility>

namespace lvt::broker {

namespace {

class AmqpCall final : public ChannelUser {
public:
    AmqpCall(CoreSession& session, std::size_t answers, CallDone done)
        : session_(session), answers_(answers), done_(std::move(done)) {}

    void set_channel(ChannelId channel) { channel_ = channel; }
    void on_reply(amqp::Method& /*method*/) override {
        if (--answers_ > 0) return;
        session_.close(channel_);
        done_(std::nullopt);
    }
    void on_failed(const amqp::AmqpError& error) override { done_(error); }

private:
    CoreSession& session_;
    std::size_t answers_;
    const CallDone done_;
    ChannelId channel_;
};

}  // namespace

void call_amqp(CoreSession& session, std::vector<amqp::Method> methods, CallDone done) {
    const auto call = std::make_shared<AmqpCall>(session, methods.size(), std::move(done));
    const ChannelId channel = session.open(call);
    call->set_channel(channel);
    for (amqp::Method& method : methods) session.perform(channel, std::move(method));
}

}  // namespace lvt::broker
