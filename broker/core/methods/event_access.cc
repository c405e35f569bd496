#include "broker/core/methods/event_access.h"

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

#include <fmt/format.h>

namespace lvt::broker {

Done check_event_reader(const CoreContext& core, const SessionState& session, ByteView action) {
    if (core.options.features.events_for_all_readers) return {};
    if (session.renounces_monitoring)
        return amqp::AmqpError{
            amqp::ReplyCode::access_refused,
            fmt::format("{} refused: the user who set the link needs the tag monitoring", action)};
    const Rights& rights = core.topology.rights_of(session);
    if (session.owner || rights.has_tag(kMonitoringTag) || rights.has_tag("administrator"))
        return {};
    return amqp::AmqpError{
        amqp::ReplyCode::access_refused,
        fmt::format(
            "{} refused for user '{}': it needs the tag monitoring, or "
            "event_exchange.all_readers = true",
            action,
            session.user)};
}

}  // namespace lvt::broker
