// Implements leveret::Client. Each async_ member checks its arguments on the caller's thread, and
// passes the call to the engine. The member that waits is that call and Call::wait().
#include "broker/client/consumer_state.h"
#include "broker/client/host_process.h"
#include "broker/client/network_host.h"

#include <algorithm>

namespace leveret {

namespace {

namespace amqp = lvt::amqp;
using lvt::api::Abort;
using lvt::api::Access;
using lvt::api::ClientState;
using lvt::api::Done;
using lvt::api::encode;
using lvt::api::Engine;
using lvt::api::Finished;
using lvt::api::invalid;
using lvt::api::make_call;
using lvt::api::Operation;
using ClientPtr = std::shared_ptr<ClientState>;

template <class T>
Call<T> refused_call(ClientPtr client, Error error) {
    return make_call<T>(
        std::move(client),
        [error = std::move(error)](Operation&, const auto& done) { done(error); });
}

template <class Method>
Result<amqp::Method> checked(Method typed, const Table& arguments = {}) {
    if constexpr (requires { typed.queue; }) {
        // AMQP reads an empty name as the channel's last queue, and channels are shared here.
        if (typed.queue.empty()) return invalid("the queue's name is empty");
    }
    if constexpr (requires { typed.arguments; }) {
        Result<amqp::Table> encoded = encode(arguments);
        if (!encoded) return encoded.error();
        typed.arguments = std::move(*encoded);
    }
    amqp::Method method = std::move(typed);
    if (const Result<void> valid = lvt::api::check_names(method); !valid) return valid.error();
    return method;
}

Call<amqp::Method> call(ClientPtr client, Result<amqp::Method> method) {
    if (!method) return refused_call<amqp::Method>(std::move(client), method.error());
    return make_call<amqp::Method>(
        std::move(client), [method = std::move(*method)](Operation& operation, const auto& done) {
            operation.run(done, [method](Engine& engine, const auto& finished) {
                return start_call(engine, method, finished);
            });
        });
}

void ignore_reply(const amqp::Method&) {}

template <class Reply>
std::uint32_t count_of(const amqp::Method& reply) {
    return std::get<Reply>(reply).message_count;
}

QueueInfo info_of(const amqp::Method& reply) {
    const auto& ok = std::get<amqp::QueueDeclareOk>(reply);
    return {ok.queue, ok.message_count, ok.consumer_count};
}

template <class ToQueue, class ToExchange>
Result<amqp::Method> binding_method(const Binding& binding) {
    if (binding.queue.empty() == binding.to_exchange.empty())
        return invalid("a binding needs either `queue` or `to_exchange`");
    if (binding.queue.empty())
        return checked(
            ToExchange{0, binding.to_exchange, binding.exchange, binding.routing_key},
            binding.arguments);
    return checked(
        ToQueue{0, binding.queue, binding.exchange, binding.routing_key}, binding.arguments);
}

Result<amqp::Method> queue_method(const std::string& name, const QueueOptions& options) {
    const amqp::QueueDeclare method{
        .queue = name,
        .durable = options.durable && !options.exclusive,
        .exclusive = options.exclusive,
        .auto_delete = options.auto_delete};
    return lvt::api::arguments_of(name, options).and_then([&method](const Table& arguments) {
        return checked(method, arguments);
    });
}

/// Declares `target` unless it exists, with whatever options, and then sends `method`.
Abort declare_after(
    Engine& engine, const std::shared_ptr<Operation>& operation, amqp::QueueDeclare target,
    const amqp::Method& method, const Finished<amqp::Method>& done) {
    // Another declaration would replace the one that the client repeats after a reconnect.
    const amqp::QueueDeclare* const known = engine.topology().find_queue(target.queue);
    return start_call(
        engine,
        known && !target.passive ? *known : target,
        [=, &engine](const Result<amqp::Method>& reply) mutable {
            if (reply) return operation->abort_with(start_call(engine, method, done));
            const ErrorCode code = reply.error().code;
            const bool may_exist = code == ErrorCode::invalid || code == ErrorCode::access_refused;
            if (!may_exist || std::exchange(target.passive, true)) return done(reply);
            operation->abort_with(declare_after(engine, operation, target, method, done));
        });
}

/// Without a handler, the program takes each delivery with Consumer::async_receive().
Call<Consumer> subscribe(
    const ClientPtr& client, std::string_view queue, ConsumeOptions options,
    Callback<Delivery> handler) {
    if (options.prefetch == 0)
        return refused_call<Consumer>(client, invalid("the prefetch count must not be 0"));
    options.retry_delay = lvt::api::bounded(options.retry_delay);
    const auto argument = options.arguments.extract(lvt::api::kOffsetArgument);
    if (argument && !options.offset) options.offset = argument.mapped();
    const amqp::BasicConsume consume{
        .queue = std::string(queue),
        .consumer_tag = lvt::api::generated_name("ctag"),
        .exclusive = options.exclusive};
    const Result<amqp::Method> method =
        encode(Table{{"offset", options.offset.value_or(0)}}).and_then([&](const auto&) {
            return checked(consume, options.arguments);
        });
    if (!method) return refused_call<Consumer>(client, method.error());

    const auto state = std::make_shared<lvt::api::ConsumerState>(client, std::move(handler));
    auto begin = [state, method = std::get<amqp::BasicConsume>(*method), options](
                     Operation& call, const Done& done) {
        state->start(call, method, options, done);
    };
    return make_call<Consumer>(
        std::make_shared<Operation>(client, std::move(begin)),
        [consumer = Access::consumer(state)]() mutable { return std::move(consumer); });
}

Message message_of(const lvt::broker::MessagePtr& message) { return lvt::api::decode(*message); }

}  // namespace

Result<Client> Client::connect(std::string_view url, const ClientOptions& options) {
    return connect_any({std::string(url)}, options);
}

Result<Client> Client::connect_any(
    const std::vector<std::string>& urls, const ClientOptions& options) {
    lvt::api::keep_openssl_at_exit();
    auto host = lvt::api::make_network_host(urls, options);
    if (!host) return host.error();
    return lvt::api::start_client(std::move(*host), options);
}

Client::Client(std::shared_ptr<ClientState> state) : state_(std::move(state)) {}
Client::Client(Client&&) noexcept = default;

Client& Client::operator=(Client&& other) noexcept {
    const Client previous(std::exchange(state_, std::move(other.state_)));
    return *this;
}

Client::~Client() {
    static_cast<void>(close());
    if (state_) state_->let_go();
}

Result<void> Client::close() {
    // Destroying a handler may destroy this object.
    const auto state = state_;
    return state ? state->close() : Result<void>();
}

Result<void> Client::close(std::chrono::milliseconds limit) {
    const auto state = state_;
    return state ? state->close(limit) : Result<void>();
}

Call<void> Client::async_close(std::optional<std::chrono::milliseconds> limit) {
    return make_call<void>(state_, [limit](Operation& operation, Done done) {
        operation.client().close_in_background(limit, operation.interruptible(std::move(done)));
    });
}

Call<QueueInfo> Client::async_declare_queue(std::string_view name, const QueueOptions& options) {
    Result<amqp::Method> method =
        queue_method(name.empty() ? lvt::api::generated_name("gen") : std::string(name), options);
    if (!method || options.dead_letter_queue.empty())
        return call(state_, std::move(method)).transform(info_of);
    // Dead letters are kept as safely as the messages were.
    const Result<amqp::Method> target =
        queue_method(options.dead_letter_queue, {.type = options.type});
    if (!target) return refused_call<QueueInfo>(state_, target.error());
    const auto begin = [target = std::get<amqp::QueueDeclare>(*target), method = *method](
                           Operation& operation, const Finished<amqp::Method>& done) {
        operation.run(
            done, [=, self = operation.shared_from_this()](Engine& engine, const auto& then) {
                return declare_after(engine, self, target, method, then);
            });
    };
    return make_call<amqp::Method>(state_, begin).transform(info_of);
}

Call<QueueInfo> Client::async_queue_info(std::string_view name) {
    return call(state_, checked(amqp::QueueDeclare{.queue = std::string(name), .passive = true}))
        .transform(info_of);
}

Call<std::uint32_t> Client::async_purge_queue(std::string_view name) {
    return call(state_, checked(amqp::QueuePurge{0, std::string(name)}))
        .transform(count_of<amqp::QueuePurgeOk>);
}

Call<std::uint32_t> Client::async_delete_queue(std::string_view name) {
    return call(state_, checked(amqp::QueueDelete{0, std::string(name)}))
        .transform(count_of<amqp::QueueDeleteOk>);
}

Call<void> Client::async_declare_exchange(std::string_view name, const ExchangeOptions& options) {
    // A broker may close the whole connection for an unknown type.
    const std::string& type = options.type;
    if (type != "direct" && type != "fanout" && type != "topic" && type != "headers" &&
        !type.starts_with("x-"))
        return refused_call<void>(state_, invalid("unknown exchange type '" + type + "'"));
    const amqp::ExchangeDeclare method{
        .exchange = std::string(name),
        .type = type,
        .durable = options.durable,
        .auto_delete = options.auto_delete,
        .internal = options.internal};
    return call(state_, checked(method, options.arguments)).transform(ignore_reply);
}

Call<void> Client::async_delete_exchange(std::string_view name) {
    return call(state_, checked(amqp::ExchangeDelete{0, std::string(name)}))
        .transform(ignore_reply);
}

Call<void> Client::async_bind(const Binding& binding) {
    return call(state_, binding_method<amqp::QueueBind, amqp::ExchangeBind>(binding))
        .transform(ignore_reply);
}

Call<void> Client::async_unbind(const Binding& binding) {
    return call(state_, binding_method<amqp::QueueUnbind, amqp::ExchangeUnbind>(binding))
        .transform(ignore_reply);
}

Call<void> Client::async_publish(Message message) {
    return publish_call(state_, encode(std::move(message)), WhenFull::exceed);
}

void Client::publish(Message message, Callback<Result<void>> done, WhenFull when_full) {
    const auto report = [&client = *state_](const Result<void>& result) {
        if (!result) client.report(result.error());
    };
    state_->publish(
        encode(std::move(message)),
        when_full,
        done ? state_->on_executor(std::move(done), true) : Done(report));
}

Call<void> Client::async_flush() {
    const auto begin = [](Operation& operation, Done done) {
        operation.client().flush(operation.interruptible(std::move(done)));
    };
    return make_call<void>(std::make_shared<Operation>(state_, begin), [client = state_] {
        return client->flush_callbacks();
    });
}

Call<Message> Client::async_request(Message message, std::chrono::milliseconds timeout) {
    if (timeout.count() <= 0)
        return refused_call<Message>(state_, invalid("the timeout must be positive"));
    timeout = lvt::api::bounded(timeout);
    const std::string id = lvt::api::generated_name("request");
    Properties& properties = message.properties;
    properties.correlation_id = id;
    properties.reply_to = state_->requester().queue();
    if (properties.expiration.empty()) properties.expiration = Expiration(timeout);
    Result<lvt::api::Outgoing> encoded = encode(std::move(message));
    if (!encoded) return refused_call<Message>(state_, encoded.error());
    auto start = [&requester = state_->requester(), id, sent = std::move(*encoded), timeout](
                     Engine&, const auto& done) mutable {
        return requester.request(id, std::move(sent), timeout, done);
    };
    auto begin = [start = std::move(start)](Operation& operation, const auto& done) mutable {
        operation.run(done, std::move(start));
    };
    return make_call<lvt::broker::MessagePtr>(state_, std::move(begin)).transform(message_of);
}

Call<Consumer> Client::async_consume(
    std::string_view queue, const ConsumeOptions& options, Callback<Delivery> handler) {
    if (!handler) return refused_call<Consumer>(state_, invalid("the handler is empty"));
    return subscribe(state_, queue, options, std::move(handler));
}

Call<Consumer> Client::async_subscribe(std::string_view queue, const ConsumeOptions& options) {
    return subscribe(state_, queue, options, {});
}

Call<std::optional<Delivery>> Client::async_get(
    std::string_view queue, std::chrono::milliseconds wait) {
    using Got = std::optional<Delivery>;
    const amqp::BasicGet get{0, lvt::Bytes(queue), false};
    if (const auto valid = checked(get); !valid) return refused_call<Got>(state_, valid.error());
    return make_call<Got>(state_, [get, wait](Operation& operation, const Finished<Got>& done) {
        operation.run(done, [get, wait, &client = operation.client()](Engine&, auto finished) {
            return client.get(get.queue, lvt::api::bounded(wait), std::move(finished));
        });
    });
}

void Client::get(
    std::string_view queue, std::chrono::milliseconds wait,
    Callback<Result<std::optional<Delivery>>> done) {
    async_get(queue, wait).then(std::move(done));
}

Transaction Client::transaction() { return Transaction(state_); }

Result<QueueInfo> Client::declare_queue(std::string_view name, const QueueOptions& options) {
    return async_declare_queue(name, options).wait();
}

Result<QueueInfo> Client::queue_info(std::string_view name) {
    return async_queue_info(name).wait();
}

Result<std::uint32_t> Client::purge_queue(std::string_view name) {
    return async_purge_queue(name).wait();
}

Result<std::uint32_t> Client::delete_queue(std::string_view name) {
    return async_delete_queue(name).wait();
}

Result<void> Client::declare_exchange(std::string_view name, const ExchangeOptions& options) {
    return async_declare_exchange(name, options).wait();
}

Result<void> Client::delete_exchange(std::string_view name) {
    return async_delete_exchange(name).wait();
}

Result<void> Client::bind(const Binding& binding) { return async_bind(binding).wait(); }
Result<void> Client::unbind(const Binding& binding) { return async_unbind(binding).wait(); }

Result<void> Client::publish(Message message) {
    return publish_call(state_, encode(std::move(message)), WhenFull::wait).wait();
}

Result<void> Client::flush() { return async_flush().wait(); }

Result<Message> Client::request(Message message, std::chrono::milliseconds timeout) {
    return async_request(std::move(message), timeout).wait();
}

Result<Consumer> Client::consume(
    std::string_view queue, const ConsumeOptions& options, Callback<Delivery> handler) {
    return async_consume(queue, options, std::move(handler)).wait();
}

Result<std::optional<Delivery>> Client::get(
    std::string_view queue, std::chrono::milliseconds wait) {
    return async_get(queue, wait).wait();
}

}  // namespace leveret
