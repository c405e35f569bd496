#include "broker/amqp_client/handshake.h"

#include "broker/core/api/direct_login.h"
#include "protocol/amqp/frame.h"

#include <fmt/format.h>

namespace lvt::broker {

namespace {

constexpr std::uint16_t kDefaultHeartbeatSeconds = 10;

/// Returns the lower of two limits, where 0 is no limit.
template <class Number>
Number lower_limit(Number left, Number right) {
    return left == 0 || right == 0 ? std::max(left, right) : std::min(left, right);
}

amqp::Table link_client_properties(ByteView name, bool handles_cancel) {
    amqp::Table capabilities;
    for (const ByteView one :
         {"authentication_failure_close",
          "basic.nack",
          "connection.blocked",
          "exchange_exchange_bindings",
          "publisher_confirms"})
        capabilities.add_bool(ShortView::asserted(one), true);
    if (handles_cancel) capabilities.add_bool("consumer_cancel_notify", true);
    amqp::Table properties;
    properties.add_string("product", "leveret").add_string("connection_name", name);
    return properties.add_table("capabilities", capabilities);
}

}  // namespace

amqp::ConnectionStartOk login_of(const LinkUri& uri, ByteView name, bool handles_cancel) {
    const AmqpUrl& url = uri.url;
    amqp::ConnectionStartOk login;
    login.client_properties = link_client_properties(name, handles_cancel);
    if (uri.lifts_size_limit) login.client_properties.add_bool(kLiftsSizeLimit, true);
    login.locale = "en_US";
    login.mechanism = url.mechanism;
    if (uri.is_direct()) {
        login.mechanism = kDirectMechanism;
        login.response = direct_response(uri);
    } else if (url.mechanism == "PLAIN") {
        login.response = fmt::format("{}{}{}{}", '\0', url.user, '\0', url.password);
    } else if (url.mechanism == "AMQPLAIN") {
        amqp::Table fields;
        login.response =
            fields.add_string("LOGIN", url.user).add_string("PASSWORD", url.password).bytes();
    }
    return login;
}

amqp::ConnectionTuneOk tuning_of(const LinkUri& uri, const amqp::ConnectionTune& offer) {
    const AmqpUrl& url = uri.url;
    const std::uint32_t frame_max =
        lower_limit(lower_limit(offer.frame_max, url.frame_max), kClientFrameMax);
    return {
        lower_limit(offer.channel_max, url.channel_max),
        std::max(frame_max, amqp::kFrameMaxLowest),
        url.heartbeat.value_or(
            uri.local ? 0 : lower_limit(offer.heartbeat, kDefaultHeartbeatSeconds))};
}

}  // namespace lvt::broker
