#include "broker/core/methods/wills.h"

#include "broker/auth/backend_outage.h"
#include "broker/core/context/access_waits.h"
#include "broker/core/methods/publishing.h"
#include "broker/core/remote/leader_wait.h"

namespace lvt::broker {

void Wills::perform(ChannelState& channel, PublishWill& command) {
    if (!publishing_.prepare(channel, command)) return;
    SessionState& session = *channel.session;
    const Route* const route =
        command.was_permitted && keeps_earlier_grant(session, *command.message)
            ? &publishing_.route_by_all_keys(*session.vhost, *command.message, {})
            : publishing_.route(channel, command);
    if (route && !publishing_.enqueue(*route, channel, command))
        leader_wait_.wait_with_publish(channel, std::move(command), *route);
}

bool Wills::keeps_earlier_grant(SessionState& session, const Message& message) {
    const Exchange* const exchange = session.vhost->find_exchange(message.exchange());
    if (!session.access || !exchange) return false;
    Done allowed = check_right(core_.topology, session, Right::write, "exchange", exchange->name());
    if (allowed.has_value())
        allowed = check_topic_right(
            core_.topology, session, Right::write, *exchange, message.routing_key());
    // A stop cannot wait for the backend.
    const bool keeps = session.access->lacks_answer()
                           ? core_.stopping
                           : allowed.has_error() && is_backend_outage(allowed.error().text);
    if (keeps) session.access->running->wanted.reset();
    return keeps;
}

}  // namespace lvt::broker
