#include "broker/session/session_options.h"

#include "broker/session/sasl.h"
#include "protocol/amqp/method_frame.h"
#include "protocol/amqp/postpone.h"

namespace lvt::broker {

namespace {

amqp::Table make_capabilities() {
    amqp::Table capabilities;
    for (const ByteView name :
         {"publisher_confirms",
          "exchange_exchange_bindings",
          "basic.nack",
          "consumer_cancel_notify",
          "connection.blocked",
          "consumer_priorities",
          "authentication_failure_close",
          "per_consumer_qos",
          "direct_reply_to"}) {
        capabilities.add_bool(ShortView::asserted(name), true);
    }
    return capabilities.add_bool(amqp::kPostponeCapability, true);
}

amqp::Table server_properties(const SessionOptions& options) {
    amqp::Table table;
    table.add_table("capabilities", make_capabilities())
        .add_string("cluster_name", options.cluster_name)
        .add_string("copyright", options.copyright)
        .add_string("information", options.information)
        .add_string("platform", options.platform)
        .add_string("product", options.product)
        .add_string("version", options.version);
    return table;
}

Bytes offered_mechanisms(const SessionOptions& options, bool tls) {
    Bytes offered;
    for (const Bytes& mechanism : options.mechanisms) {
        if (mechanism == kExternal && !tls) continue;
        if (!offered.empty()) offered += ' ';
        offered += mechanism;
    }
    return offered;
}

}  // namespace

Bytes connection_start(const SessionOptions& options, bool asks_for_0_8, bool tls) {
    amqp::ConnectionStart start;
    start.version_major = asks_for_0_8 ? 8 : 0;
    start.version_minor = asks_for_0_8 ? 0 : 9;
    start.server_properties = server_properties(options);
    start.mechanisms = offered_mechanisms(options, tls);
    start.locales = "en_US";
    Bytes frame;
    amqp::encode_method_frame(frame, 0, start);
    return frame;
}

void SessionOptions::set_cluster_name(Bytes name) {
    cluster_name = std::move(name);
    plain_start = connection_start(*this, false, false);
    tls_start = connection_start(*this, false, true);
}

}  // namespace lvt::broker
