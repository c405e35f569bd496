// Will is the message that a connection publishes if it ends without a normal DISCONNECT.
#pragma once

#include "broker/mqtt/session/inbox.h"

namespace lvt::broker::mqtt {

class Will {
public:
    /// Requires a topic that has a routing key.
    explicit Will(const PublishPacket& packet) : kept_(packet, PacketType::will) {}

    /// Checks whether the will may wait in a queue, from which it is published without any check.
    void prepare(Context& context, const std::function<void()>& done);
    /// No reply follows. A delay ends with the session at the latest.
    void publish(Context& context, Inbox& inbox, std::uint32_t session_expiry_s) const;

private:
    KeptPublish kept_;
    std::uint32_t delay_s_ = 0;
};

}  // namespace lvt::broker::mqtt
