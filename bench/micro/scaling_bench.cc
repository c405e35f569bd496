// Runs each kind of operation in the core beside 100, 1,000 and 10,000 queues, bindings or
// consumers. The counter `growth` is the time in relation to the size before.
#include "broker/core/core.h"
#include "protocol/amqp/properties.h"

#include <benchmark/benchmark.h>

#include <ctime>

namespace lvt::broker {
namespace {

constexpr SessionId kClient{0, 1};
constexpr std::size_t kChannels = 1000;
constexpr ChannelId kWork{kChannels + 1};

/// A core without a store, and one client.
class Scene {
public:
    explicit Scene(std::size_t size) : size_(size) {
        (void)core_->finish_recovery(storage::Lsn{}, time_);
        LoginRequest login;
        login.principal = Principal{"guest"};
        run(Login{kClient, std::move(login)});
        run(OpenVhost{kClient, VhostRequest{"/", {}, 0, 0, 0}});
        for (std::uint16_t channel = 1; channel <= kChannels + 1; ++channel)
            run(OpenChannel{kClient, ChannelId{channel}});
    }

    std::size_t size() const { return size_; }
    const Bytes& failure() const { return failure_; }
    static Bytes name(std::size_t number) { return fmt::format("q{}", number); }

    void declare_queue(std::size_t number) {
        amqp::QueueDeclare declare;
        declare.queue = name(number);
        declare.arguments.add_int("x-max-length", 1);
        perform(declare);
    }
    void delete_queue(std::size_t number) {
        amqp::QueueDelete method;
        method.queue = name(number);
        perform(method);
    }
    /// Declares the exchange "x", and binds all queues to it.
    void bind_all(ByteView type) {
        amqp::ExchangeDeclare declare;
        declare.exchange = "x";
        declare.type = type;
        type_ = type;
        perform(declare);
        for (std::size_t i = 0; i < size_; ++i) {
            declare_queue(i);
            bind<amqp::QueueBind>(i, i);
        }
    }
    template <class Method>
    void bind(std::size_t queue, std::size_t key) {
        Method method;
        method.queue = name(queue);
        method.exchange = "x";
        method.routing_key = std::to_string(key + 1) + (type_ == "topic" ? ".#" : "");
        if (type_ == "headers") method.arguments = headers(key);
        perform(method);
    }
    /// Each routing key is new to the cache of routes.
    void publish(ByteView exchange, std::size_t number) {
        const std::size_t key = number % size_;
        const Bytes properties = amqp::PropertiesBuilder().set_headers(headers(key)).build();
        const Bytes routing_key = exchange.empty()    ? name(0)
                                  : type_ == "direct" ? std::to_string(key + 1)
                                                      : fmt::format("{}.{}", key + 1, number);
        MessageParts parts;
        parts.exchange = ShortView::asserted(exchange);
        parts.routing_key = ShortView::asserted(routing_key);
        parts.properties = properties;
        run(Publish{kClient, kWork, false, 0, MessageBuilder::build(pool_, parts, "")});
    }
    /// The consumers are spread over the channels.
    void consume(std::size_t number) {
        auto method = std::make_unique<amqp::BasicConsume>();
        method->queue = name(0);
        method->consumer_tag = name(number);
        method->no_ack = true;
        run(Consume{kClient, channel_of(number), slot_of(number), std::move(method)});
    }
    void cancel(std::size_t number) {
        run(Cancel{kClient, channel_of(number), slot_of(number), 0, name(number)});
    }

private:
    static ChannelId channel_of(std::size_t consumer) {
        return ChannelId{static_cast<std::uint16_t>(1 + consumer % kChannels)};
    }
    static ConsumerSlot slot_of(std::size_t consumer) {
        return static_cast<ConsumerSlot>(1 + consumer / kChannels);
    }
    static amqp::Table headers(std::size_t key) {
        return amqp::Table().add_string("kind", "order").add_string("shop", name(key));
    }
    void perform(amqp::Method method) {
        run(Perform{kClient, kWork, std::make_unique<amqp::Method>(std::move(method))});
    }
    template <class Command>
    void run(Command command) {
        commands_.emplace_back(std::move(command));
        core_->apply(0, commands_, time_);
        TurnOutput& out = core_->end_turn(time_);
        for (const LaneEffect& effect : out.effects[0]) {
            if (const auto* const delivery = std::get_if<Deliver>(&effect))
                commands_.emplace_back(DeliveriesTaken{kClient, delivery->message->charge()});
            if (std::holds_alternative<ChannelFailed>(effect) ||
                std::holds_alternative<SessionFailed>(effect))
                failure_ = "the core has rejected an operation";
        }
        out.clear();
    }

    std::size_t size_;
    SeededRandom random_{1};
    NullLogSink log_;
    Time time_{Milliseconds{1'000'000}, Milliseconds{1'700'000'000'000}};
    MessagePool pool_;
    std::unique_ptr<Core> core_ = Core::create(CoreOptions{}, 1, random_, log_);
    CommandBatch commands_;
    Bytes type_;
    Bytes failure_;
};

using Prepare = std::function<void(Scene&)>;
using Step = std::function<void(Scene&, std::size_t number)>;

void add_operation(const Bytes& name, const Prepare& prepare, const Step& step) {
    const auto ticks_by_size = std::make_shared<std::map<std::int64_t, double>>();
    const auto measure = [=](benchmark::State& state) {
        Scene scene(static_cast<std::size_t>(state.range(0)));
        prepare(scene);
        std::size_t number = 0;
        const std::clock_t began = std::clock();
        while (state.KeepRunning()) step(scene, number++);
        const double each = static_cast<double>(std::clock() - began) / static_cast<double>(number);
        (*ticks_by_size)[state.range(0)] = each;
        const auto smaller = ticks_by_size->find(state.range(0) / 10);
        if (smaller != ticks_by_size->end()) state.counters["growth"] = each / smaller->second;
        if (!scene.failure().empty()) state.SkipWithError(scene.failure().c_str());
    };
    benchmark::RegisterBenchmark(name.c_str(), measure)
        ->RangeMultiplier(10)
        ->Range(100, 10'000)
        ->Iterations(20'000);
}

bool add_operations() {
    for (const char* const type :
         {"direct", "topic", "headers", "x-consistent-hash", "x-modulus-hash", "x-random"}) {
        const auto bind_all = [type](Scene& scene) { scene.bind_all(type); };
        add_operation(fmt::format("publish/{}", type), bind_all, [](Scene& scene, std::size_t n) {
            scene.publish("x", n);
        });
        add_operation(fmt::format("bind_unbind/{}", type), bind_all, [](Scene& scene, auto n) {
            scene.bind<amqp::QueueBind>(n % scene.size(), scene.size() + n);
            scene.bind<amqp::QueueUnbind>(n % scene.size(), scene.size() + n);
        });
    }
    const auto add_queues = [](Scene& scene) { scene.bind_all("direct"); };
    add_operation("declare_delete", add_queues, [](Scene& scene, std::size_t n) {
        scene.declare_queue(scene.size() + n);
        scene.delete_queue(scene.size() + n);
    });
    const auto add_consumers = [](Scene& scene) {
        scene.declare_queue(0);
        for (std::size_t i = 0; i < scene.size(); ++i) scene.consume(i);
    };
    add_operation("deliver", add_consumers, [](Scene& scene, auto n) { scene.publish("", n); });
    add_operation("cancel_consume", add_consumers, [](Scene& scene, std::size_t n) {
        scene.cancel(n * 7 % scene.size());
        scene.consume(n * 7 % scene.size());
    });
    return true;
}

[[maybe_unused]] const bool kAreAdded = add_operations();

}  // namespace
}  // namespace lvt::broker
