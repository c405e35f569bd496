#include "broker/mqtt/session/will.h"

#include "broker/auth/backend_outage.h"
#include "broker/mqtt/mapping/names.h"

#include <algorithm>

namespace lvt::broker::mqtt {

void Will::limit_delay(std::uint32_t session_expiry_s) {
    const std::uint32_t wanted_s =
        will_.packet().properties.number(PropertyId::will_delay).value_or(0);
    will_.delay_s = std::min({wanted_s, session_expiry_s, kExpirySecondsMax});
}

void Will::prepare(
    Context& context, std::uint32_t session_expiry_s, const std::function<void(bool)>& done) {
    limit_delay(session_expiry_s);
    will_.user = context.core.user();
    const Bytes key(ShortText::key_of(will_.topic, context.config)->view());
    context.link.open_exempt(kTopologyChannel);
    context.link.may_publish(
        context.config.exchange, key, [done](const amqp::AmqpError* error) { done(!error); });
}

bool Will::publish(Inbox& inbox) const {
    if (will_.delay_s > 0 && is_stored) return false;
    // Only a permitted will is stored.
    inbox.publish_will(will_.packet(), is_stored);
    return true;
}

void Will::check_again(Context& context) const {
    // The will's own publish is checked, but it cannot ask a login backend from behind an alarm.
    if (is_published && will_.delay_s == 0 && context.core.blocked_reason().empty()) return;
    const Bytes key(ShortText::key_of(will_.topic, context.config)->view());
    context.link.may_publish(context.config.exchange, key, nullptr, kWillChannel);
}

bool Will::is_refusal(const LaneEffect& effect) {
    const auto* const failed = std::get_if<ChannelFailed>(&effect);
    return failed && failed->channel == kWillChannel &&
           failed->error->code == amqp::ReplyCode::access_refused &&
           !is_backend_outage(failed->error->text);
}

}  // namespace lvt::broker::mqtt
