// Implements leveret/leveret_client.h with leveret::Client. No exception leaves these functions.
#include "broker/app/library/c_broker.h"
#include "broker/app/library/c_status.h"
#include "broker/app/library/c_values.h"
#include "leveret/client.h"
#include "leveret/leveret_client.h"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

// The C header dictates these names.
// NOLINTBEGIN(readability-identifier-naming)
struct leveret_client {
    leveret::Client client;
};
struct leveret_consumer {
    leveret::Consumer consumer;
};
struct leveret_transaction {
    leveret::Transaction transaction;
};
struct leveret_delivery {
    explicit leveret_delivery(leveret::Delivery given) : delivery(std::move(given)) {}

    leveret::Delivery delivery;
    lvt::c_client::MessageView view{delivery};
};
// NOLINTEND(readability-identifier-naming)

namespace lvt::c_client {
namespace {

/// This is what the answer of leveret_request() points to.
class Answer : public leveret_message {
public:
    explicit Answer(leveret::Message message)
        : leveret_message(),
          body_(std::move(message.body)),
          view_(message.exchange, message.routing_key, body_, std::move(message.properties)) {
        static_cast<leveret_message&>(*this) = view_.get();
    }

private:
    std::string body_;
    MessageView view_;
};

/// Returns the place for a new handle, which is NULL unless the call succeeds.
template <class Handle>
Handle*& cleared(Handle** out) {
    return required(out, "the place for the result") = nullptr;
}

template <class Handle, class T>
Outcome hand_out(leveret::Result<T> result, Handle*& out) {
    if (!result) return result.error();
    out = new Handle{std::move(result).value()};
    return {};
}

leveret::Client& client_of(leveret_client* client) { return required(client, "the client").client; }

leveret::Message required_message(const leveret_message* message) {
    return message_from_c(required(message, "the message"));
}

void check_flags(unsigned flags, unsigned own) {
    if ((flags & ~(own | LEVERET_TRANSIENT | LEVERET_AUTO_DELETE)) != 0)
        throw std::invalid_argument("a flag does not apply to this kind of object");
}

leveret::ClientOptions client_options(const leveret_client_options* given) {
    leveret::ClientOptions options;
    if (given == nullptr) return options;
    options.name = or_empty(given->name);
    if (given->timeout_ms != 0) options.timeout = std::chrono::milliseconds(given->timeout_ms);
    if (given->max_unconfirmed != 0) options.max_unconfirmed = given->max_unconfirmed;
    if (given->max_unconfirmed_bytes != 0)
        options.max_unconfirmed_bytes = given->max_unconfirmed_bytes;
    options.reconnect = !given->no_reconnect;
    if (given->on_error != nullptr) {
        options.on_error = [call = given->on_error, context = given->context](const auto& error) {
            call(context, status_of(error.code), error.message.c_str());
        };
    }
    if (given->user != nullptr) options.user = given->user;
    if (given->password != nullptr) options.password = given->password;
    if (given->vhost != nullptr) options.vhost = given->vhost;
    return options;
}

leveret::Result<leveret::Client> connect_to(
    leveret_broker& broker, const leveret::ClientOptions& options) {
    if (auto* const plain = std::get_if<leveret::Broker>(&broker.broker))
        return plain->connect(options);
    // The test kit injects its faults into sockets, and keeps its URL through a restart.
    return leveret::Client::connect(broker.url, options);
}

leveret::QueueOptions queue_options(const leveret_queue_options* given) {
    using std::chrono::milliseconds;
    if (given == nullptr) return {};
    check_flags(given->flags, LEVERET_EXCLUSIVE);
    leveret::QueueOptions options{
        .type = or_empty(given->type),
        .durable = (given->flags & LEVERET_TRANSIENT) == 0,
        .exclusive = (given->flags & LEVERET_EXCLUSIVE) != 0,
        .auto_delete = (given->flags & LEVERET_AUTO_DELETE) != 0,
        .arguments = table_from_c(given->arguments),
        .backoff = {milliseconds(given->backoff_min_ms), milliseconds(given->backoff_max_ms)},
        .dead_letter_queue = or_empty(given->dead_letter_queue)};
    if (given->max_attempts != 0) options.max_attempts = given->max_attempts;
    if (given->message_ttl_ms != 0) options.message_ttl = milliseconds(given->message_ttl_ms);
    if (given->max_length != 0) options.max_length = given->max_length;
    return options;
}

leveret::ConsumeOptions consume_options(const leveret_consume_options* given) {
    leveret::ConsumeOptions options;
    if (given == nullptr) return options;
    if (given->prefetch != 0) options.prefetch = given->prefetch;
    if (given->offset.type != LEVERET_END) options.offset = value_from_c(given->offset);
    options.exclusive = given->exclusive;
    options.transactional = given->transactional;
    if (given->retry_delay_ms != 0)
        options.retry_delay = std::chrono::milliseconds(given->retry_delay_ms);
    options.arguments = table_from_c(given->arguments);
    return options;
}

leveret::Binding binding_from_c(const leveret_binding* binding) {
    const leveret_binding& given = required(binding, "the binding");
    return {
        .exchange = or_empty(given.exchange),
        .queue = or_empty(given.queue),
        .to_exchange = or_empty(given.to_exchange),
        .routing_key = or_empty(given.routing_key),
        .arguments = table_from_c(given.arguments)};
}

Outcome store_info(const leveret::Result<leveret::QueueInfo>& result, leveret_queue* out) {
    if (!result) return result.error();
    if (out == nullptr) return {};
    copy_text<sizeof out->name>(result.value().name, out->name);
    out->messages = result.value().messages;
    out->consumers = result.value().consumers;
    return {};
}

Outcome store_count(const leveret::Result<std::uint32_t>& result, std::uint32_t* out) {
    if (!result) return result.error();
    if (out != nullptr) *out = result.value();
    return {};
}

/// `settle` gets the leveret::Delivery.
template <class Settle>
bool settle_and_free(leveret_delivery* delivery, const Settle& settle) {
    const std::unique_ptr<leveret_delivery> owned(delivery);
    return owned && attempt([&]() -> Outcome {
                        if (std::invoke(settle, owned->delivery)) return {};
                        return leveret::Error{"the delivery's channel is lost"};
                    }) == LEVERET_OK;
}

Outcome connect_to_urls(
    const char* const* urls, std::size_t count, const leveret::ClientOptions& options,
    leveret_client** client) {
    leveret_client*& out = cleared(client);
    const char* const* const first = &required(urls, "the list of URLs");
    std::vector<std::string> list(count);
    std::transform(first, first + count, list.begin(), or_empty);
    return hand_out(leveret::Client::connect_any(list, options), out);
}

}  // namespace
}  // namespace lvt::c_client

namespace c = lvt::c_client;

const char* leveret_last_error() { return c::last_error.data(); }

const leveret_field* leveret_find_field(const leveret_field* fields, const char* name) {
    for (; fields != nullptr && fields->type != LEVERET_END; ++fields)
        if (std::strcmp(c::or_empty(fields->name), c::or_empty(name)) == 0) return fields;
    return nullptr;
}

leveret_status leveret_connect(
    leveret_broker* broker, const leveret_client_options* options, leveret_client** client) {
    return c::attempt([&] {
        leveret_client*& out = c::cleared(client);
        return c::hand_out(
            c::connect_to(c::required(broker, "the broker"), c::client_options(options)), out);
    });
}

leveret_status leveret_connect_urls(
    const char* const* urls, size_t count, const leveret_client_options* options,
    leveret_client** client) {
    return c::attempt(
        [&] { return c::connect_to_urls(urls, count, c::client_options(options), client); });
}

leveret_status leveret_connect_in_background(
    const char* const* urls, size_t count, const leveret_client_options* options,
    leveret_callback on_connection, void* context, leveret_client** client) {
    return c::attempt([&] {
        leveret::ClientOptions own = c::client_options(options);
        own.connect_in_background = true;
        if (on_connection != nullptr) {
            own.on_connected = [=] { on_connection(context, LEVERET_OK, ""); };
            own.on_disconnected = [=](const leveret::Error& error) {
                on_connection(context, LEVERET_DISCONNECTED, error.message.c_str());
            };
        }
        return c::connect_to_urls(urls, count, own, client);
    });
}

leveret_status leveret_stop_client(leveret_client* client, uint32_t limit_ms) {
    return c::attempt(
        [&] { return c::client_of(client).close(std::chrono::milliseconds(limit_ms)); });
}

leveret_status leveret_close(leveret_client* client) {
    const std::unique_ptr<leveret_client> owned(client);
    return owned ? c::attempt([&] { return owned->client.close(); }) : LEVERET_OK;
}

leveret_status leveret_declare_queue(
    leveret_client* client, const char* name, unsigned flags, const leveret_field* arguments,
    leveret_queue* info) {
    const leveret_queue_options options{.flags = flags, .arguments = arguments};
    return leveret_declare_queue_with(client, name, &options, info);
}

leveret_status leveret_declare_queue_with(
    leveret_client* client, const char* name, const leveret_queue_options* options,
    leveret_queue* info) {
    return c::attempt([&] {
        return c::store_info(
            c::client_of(client).declare_queue(c::or_empty(name), c::queue_options(options)), info);
    });
}

leveret_status leveret_queue_info(leveret_client* client, const char* name, leveret_queue* info) {
    return c::attempt(
        [&] { return c::store_info(c::client_of(client).queue_info(c::or_empty(name)), info); });
}

leveret_status leveret_purge_queue(leveret_client* client, const char* name, uint32_t* removed) {
    return c::attempt([&] {
        return c::store_count(c::client_of(client).purge_queue(c::or_empty(name)), removed);
    });
}

leveret_status leveret_delete_queue(leveret_client* client, const char* name, uint32_t* removed) {
    return c::attempt([&] {
        return c::store_count(c::client_of(client).delete_queue(c::or_empty(name)), removed);
    });
}

leveret_status leveret_declare_exchange(
    leveret_client* client, const char* name, const char* type, unsigned flags,
    const leveret_field* arguments) {
    return c::attempt([&] {
        c::check_flags(flags, LEVERET_INTERNAL);
        const leveret::ExchangeOptions options{
            .type = type != nullptr ? type : "direct",
            .durable = (flags & LEVERET_TRANSIENT) == 0,
            .auto_delete = (flags & LEVERET_AUTO_DELETE) != 0,
            .internal = (flags & LEVERET_INTERNAL) != 0,
            .arguments = c::table_from_c(arguments)};
        return c::client_of(client).declare_exchange(c::or_empty(name), options);
    });
}

leveret_status leveret_delete_exchange(leveret_client* client, const char* name) {
    return c::attempt([&] { return c::client_of(client).delete_exchange(c::or_empty(name)); });
}

leveret_status leveret_bind(leveret_client* client, const leveret_binding* binding) {
    return c::attempt([&] { return c::client_of(client).bind(c::binding_from_c(binding)); });
}

leveret_status leveret_unbind(leveret_client* client, const leveret_binding* binding) {
    return c::attempt([&] { return c::client_of(client).unbind(c::binding_from_c(binding)); });
}

leveret_status leveret_publish(leveret_client* client, const leveret_message* message) {
    return c::attempt([&] { return c::client_of(client).publish(c::required_message(message)); });
}

leveret_status leveret_publish_async(
    leveret_client* client, const leveret_message* message, leveret_callback done, void* context) {
    return c::attempt([&] {
        leveret::Client::PublishCallback callback;
        if (done != nullptr) {
            callback = [done, context](const c::Outcome& result) {
                if (result) return done(context, LEVERET_OK, "");
                done(context, c::status_of(result.error().code), result.error().message.c_str());
            };
        }
        c::client_of(client).publish(c::required_message(message), std::move(callback));
        return c::Outcome();
    });
}

leveret_status leveret_flush(leveret_client* client) {
    return c::attempt([&] { return c::client_of(client).flush(); });
}

leveret_status leveret_request(
    leveret_client* client, const leveret_message* message, uint32_t timeout_ms,
    const leveret_message** answer) {
    return c::attempt([&] {
        const leveret_message*& out = c::cleared(answer);
        return c::client_of(client)
            .request(c::required_message(message), std::chrono::milliseconds(timeout_ms))
            .transform([&out](leveret::Message got) { out = new c::Answer(std::move(got)); });
    });
}

void leveret_free_answer(const leveret_message* answer) {
    delete static_cast<const c::Answer*>(answer);
}

leveret_status leveret_reply(leveret_delivery* request, const leveret_message* answer) {
    return c::attempt([&] {
        return c::required(request, "the request")
            .delivery.reply(c::required_message(answer))
            .transform([request] { delete request; });
    });
}

leveret_status leveret_consume(
    leveret_client* client, const char* queue, const leveret_consume_options* options,
    leveret_handler handler, void* context, leveret_consumer** consumer) {
    return c::attempt([&] {
        leveret_consumer*& out = c::cleared(consumer);
        if (handler == nullptr) throw std::invalid_argument("the handler is NULL");
        const auto pass_on = [handler, context](leveret::Delivery delivery) {
            handler(context, new leveret_delivery(std::move(delivery)));
        };
        return c::hand_out(
            c::client_of(client).consume(c::or_empty(queue), c::consume_options(options), pass_on),
            out);
    });
}

void leveret_cancel(leveret_consumer* consumer) { delete consumer; }

leveret_status leveret_get(
    leveret_client* client, const char* queue, uint32_t wait_ms, leveret_delivery** delivery) {
    return c::attempt([&]() -> c::Outcome {
        leveret_delivery*& out = c::cleared(delivery);
        auto got = c::client_of(client).get(c::or_empty(queue), std::chrono::milliseconds(wait_ms));
        if (!got) return got.error();
        if (std::optional<leveret::Delivery>& one = *got)
            out = new leveret_delivery(std::move(*one));
        return {};
    });
}

const leveret_message* leveret_delivery_message(const leveret_delivery* delivery) {
    return &delivery->view.get();
}

bool leveret_delivery_redelivered(const leveret_delivery* delivery) {
    return delivery->delivery.redelivered();
}

uint32_t leveret_delivery_attempts(const leveret_delivery* delivery) {
    return delivery->delivery.attempts();
}

int64_t leveret_delivery_offset(const leveret_delivery* delivery) {
    const std::optional<std::uint64_t> offset = delivery->delivery.offset();
    return offset ? static_cast<int64_t>(*offset) : -1;
}

bool leveret_ack(leveret_delivery* delivery) {
    return c::settle_and_free(delivery, &leveret::Delivery::ack);
}

bool leveret_reject(leveret_delivery* delivery) {
    return c::settle_and_free(delivery, &leveret::Delivery::reject);
}

bool leveret_requeue(leveret_delivery* delivery) {
    return c::settle_and_free(delivery, [](leveret::Delivery& one) { return one.requeue(); });
}

bool leveret_requeue_after(leveret_delivery* delivery, uint32_t delay_ms) {
    return c::settle_and_free(delivery, [delay_ms](leveret::Delivery& one) {
        return one.requeue(std::chrono::milliseconds(delay_ms));
    });
}

void leveret_drop(leveret_delivery* delivery) { delete delivery; }

leveret_status leveret_begin(leveret_client* client, leveret_transaction** transaction) {
    return c::attempt([&] {
        leveret_transaction*& out = c::cleared(transaction);
        out = new leveret_transaction{c::client_of(client).transaction()};
        return c::Outcome();
    });
}

leveret_status leveret_transaction_publish(
    leveret_transaction* transaction, const leveret_message* message) {
    return c::attempt([&] {
        c::required(transaction, "the transaction")
            .transaction.publish(c::required_message(message));
        return c::Outcome();
    });
}

leveret_status leveret_transaction_ack(
    leveret_transaction* transaction, leveret_delivery* delivery) {
    const std::unique_ptr<leveret_delivery> owned(delivery);
    return c::attempt([&] {
        leveret::Transaction& open = c::required(transaction, "the transaction").transaction;
        open.ack(std::move(c::required(delivery, "the delivery").delivery));
        return c::Outcome();
    });
}

leveret_status leveret_commit(leveret_transaction* transaction) {
    const std::unique_ptr<leveret_transaction> owned(transaction);
    return c::attempt(
        [&] { return c::required(transaction, "the transaction").transaction.commit(); });
}

void leveret_rollback(leveret_transaction* transaction) { delete transaction; }
