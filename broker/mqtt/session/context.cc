#include "broker/mqtt/session/context.h"

#include "broker/auth/backend_outage.h"
#include "broker/core/api/tables.h"
#include "broker/mqtt/mapping/names.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/log_text.h"

namespace lvt::broker::mqtt {

void Context::fail(Reason reason, Bytes text) {
    if (!failure) failure = std::make_unique<Failure>(Failure{reason, std::move(text)});
}

void Context::fail(const amqp::AmqpError& error) { fail(reason_of(error), error.reply_text()); }

void Context::write_log(LogLevel level, ByteView text) const {
    if (!log.enabled(level)) return;
    log.log(
        level,
        "MQTT connection {} (client ID '{}'): {}",
        peer.address,
        log_text(client_id),
        log_text(text));
}

MessagePtr Context::entry(ByteView key, ByteView value) const {
    const Bytes owner = session_queue_name(client_id, 1);
    amqp::PropertiesBuilder builder;
    builder.set_text(amqp::property::kReplyTo, ShortView::asserted(owner));
    const Bytes properties = builder.build();
    return MessageBuilder::build(
        pool, {kSessionTable, ShortView::asserted(key), properties, value.size()}, value);
}

void Context::store(ByteView key, ByteView value, std::function<void()> done) {
    link.store(entry(key, value), [this, done = std::move(done)](bool is_durable) {
        if (!is_durable) return fail(Reason::quota_exceeded, "the session cannot be stored");
        if (done) done();
    });
}

Reason reason_of(const amqp::AmqpError& error) {
    switch (error.code) {
        case amqp::ReplyCode::access_refused:
            return is_backend_outage(error.text) ? Reason::implementation_specific_error
                                                 : Reason::not_authorized;
        case amqp::ReplyCode::precondition_failed:
        case amqp::ReplyCode::resource_error:
            return Reason::quota_exceeded;
        case amqp::ReplyCode::connection_forced:
            return error.text.ends_with("'shutdown'") ? Reason::server_shutting_down
                                                      : Reason::administrative_action;
        default:
            return Reason::implementation_specific_error;
    }
}

amqp::AmqpError amqp_error_of(const Failure& failure) {
    switch (failure.reason) {
        case Reason::malformed_packet:
        case Reason::protocol_error:
        case Reason::packet_too_large:
            return {amqp::ReplyCode::frame_error, failure.text};
        case Reason::bad_credentials:
        case Reason::not_authorized:
            return {amqp::ReplyCode::access_refused, failure.text};
        case Reason::server_shutting_down:
        case Reason::session_taken_over:
        case Reason::administrative_action:
            return {amqp::ReplyCode::connection_forced, failure.text};
        default:
            return {amqp::ReplyCode::not_allowed, failure.text};
    }
}

Reason connack_reason(Reason reason) {
    const bool ends_connection = reason == Reason::server_shutting_down ||
                                 reason == Reason::session_taken_over ||
                                 reason == Reason::administrative_action;
    return ends_connection ? Reason::server_unavailable : reason;
}

}  // namespace lvt::broker::mqtt
