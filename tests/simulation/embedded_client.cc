#include "tests/simulation/embedded_client.h"

#include "broker/client/local_host.h"
#include "broker/client/publisher.h"
#include "broker/client/requests.h"
#include "broker/client/subscription.h"
#include "broker/core/topology/topology.h"

namespace lvt::broker::sim {
namespace {

api::Outgoing outgoing(const Bytes& queue, Bytes body) {
    return *api::encode(leveret::Message{.routing_key = queue, .body = std::move(body)});
}

class EmbeddedClient : public Client {
public:
    explicit EmbeddedClient(const Node& node) : node_(node) {}

    void step() final {
        if (!node_.is_open()) return;
        if (std::exchange(process_, node_.starts()) != node_.starts()) {
            has_step_pending_ = false;
            node_.post([this] { connect(); });
        }
        if (std::exchange(has_step_pending_, true)) return;
        node_.post([this] {
            has_step_pending_ = false;
            act();
            host_->flush();
        });
    }

protected:
    /// The node's loop calls these two.
    virtual void on_new_engine() = 0;
    virtual void act() = 0;
    virtual void on_connection_lost() {}

    api::Engine& engine() { return *engine_; }

private:
    void connect() {
        ClientPorts& ports = node_.application().clients();
        const auto serve = [&ports](SessionFactory make) {
            return ports.serve_in_process(std::move(make));
        };
        engine_.reset();
        host_ = api::make_local_host(
            {*ports.lanes().front(), node_.parts().thread->loop(), serve},
            {"simulated", "/", "guest", std::nullopt});
        leveret::ClientOptions options;
        options.connect_in_background = true;
        const auto ignore = [](const auto&) {};
        const auto on_connection = [this](const auto& error) {
            if (error) on_connection_lost();
        };
        engine_.emplace(*host_, options, api::Engine::Events{ignore, on_connection, ignore});
        (void)host_->start([this] { engine_->end({"the node ends", api::ErrorCode::closed}); });
        engine_->connect(ignore);
        on_new_engine();
    }

    const Node& node_;
    unsigned process_ = 0;
    bool has_step_pending_ = false;
    std::unique_ptr<api::Host> host_;
    std::optional<api::Engine> engine_;
};

class Declarer final : public EmbeddedClient {
public:
    Declarer(const Node& node, Bytes queue, amqp::Table arguments) : EmbeddedClient(node) {
        method_.queue = std::move(queue);
        method_.durable = true;
        method_.arguments = std::move(arguments);
    }

private:
    void on_new_engine() override {}
    void act() override {
        if (!std::exchange(has_declared_, true))
            api::start_call(engine(), method_, [](const auto&) {});
    }

    amqp::QueueDeclare method_;
    bool has_declared_ = false;
};

class EmbeddedPublisher final : public EmbeddedClient {
public:
    EmbeddedPublisher(const Node& node, Flow& flow) : EmbeddedClient(node), flow_(flow) {}

private:
    void on_new_engine() override {
        publisher_ = std::make_shared<api::Publisher>(engine(), [](std::size_t) {});
        engine().add(publisher_);
    }
    void on_connection_lost() override { flow_.outbox.on_sent_again(); }
    void act() override {
        const std::optional<std::uint64_t> number = flow_.outbox.take();
        if (!number) return;
        const auto done = [this, number](const api::Result<void>& result) {
            result ? flow_.outbox.on_confirmed(*number) : flow_.outbox.on_failed(*number);
        };
        const Milliseconds deadline = engine().now() + engine().timeout();
        publisher_->publish({outgoing(flow_.queue, Ledger::body_of(*number)), deadline, done});
    }

    Flow& flow_;
    std::shared_ptr<api::Publisher> publisher_;
};

/// It takes one delivery in each step, and waits for a commit before it takes the next.
class Subscriber : public EmbeddedClient {
public:
    Subscriber(const Node& node, Bytes queue, bool uses_transactions)
        : EmbeddedClient(node), queue_(std::move(queue)), uses_transactions_(uses_transactions) {}

protected:
    /// Returns what to do when the acknowledgement is durable.
    virtual std::function<void()> handle(const api::Received& delivery, api::Commit& commit) = 0;

private:
    struct Waiting final : api::Inbox {
        void push(api::Deliveries arrived) override {
            std::ranges::move(arrived, std::back_inserter(deliveries));
        }
        api::Deliveries take_back() override { return std::exchange(deliveries, {}); }
        bool is_busy() override { return false; }

        api::Deliveries deliveries;
    };

    void on_new_engine() override {
        inbox_ = std::make_shared<Waiting>();
        is_subscribed_ = is_committing_ = false;
    }

    void act() override {
        if (!std::exchange(is_subscribed_, true)) subscribe();
        if (inbox_->deliveries.empty() || is_committing_) return;
        api::Commit commit;
        commit.deliveries.push_back(std::move(inbox_->deliveries.front()));
        inbox_->deliveries.pop_front();
        const api::Received& delivery = *commit.deliveries.front();
        const std::function<void()> on_durable = handle(delivery, commit);
        if (!uses_transactions_) return delivery.source->settle(delivery, api::Verdict::ack);
        is_committing_ = true;
        api::start_commit(
            engine(), std::move(commit), [this, on_durable](const api::Result<void>& result) {
                is_committing_ = false;
                if (result) on_durable();
            });
    }

    void subscribe() {
        amqp::BasicConsume method;
        method.queue = queue_;
        leveret::ConsumeOptions options;
        options.prefetch = 4;
        options.transactional = uses_transactions_;
        engine().add(
            std::make_shared<api::Subscription>(
                engine(), method, options, inbox_, [this](const api::Result<void>& started) {
                    is_subscribed_ = static_cast<bool>(started);
                }));
    }

    const Bytes queue_;
    const bool uses_transactions_;
    std::shared_ptr<Waiting> inbox_;
    bool is_subscribed_ = false;
    bool is_committing_ = false;
};

class EmbeddedConsumer final : public Subscriber {
public:
    EmbeddedConsumer(const Node& node, const Bytes& queue, Ledger& ledger, bool uses_transactions)
        : Subscriber(node, queue, uses_transactions),
          ledger_(ledger),
          commits_acks_(
              node.find_queue(queue)->replicated ||
              node.find_queue(queue)->home == node.topology().node()) {}

private:
    std::function<void()> handle(const api::Received& delivery, api::Commit&) override {
        if (std::exchange(source_, delivery.source) != delivery.source) last_in_order_ = 0;
        const std::uint64_t number =
            ledger_.delivered(delivery.message->body(), delivery.redelivered, last_in_order_);
        return [this, number] {
            if (commits_acks_) ledger_.settled(number);
        };
    }

    Ledger& ledger_;
    /// A commit does not wait for an unreplicated queue on another node.
    const bool commits_acks_;
    /// The order holds for the deliveries of one channel.
    std::shared_ptr<api::Source> source_;
    std::uint64_t last_in_order_ = 0;
};

class EmbeddedWorker final : public Subscriber {
public:
    EmbeddedWorker(const Node& node, Bytes from, Bytes to)
        : Subscriber(node, std::move(from), true), to_(std::move(to)) {}

private:
    std::function<void()> handle(const api::Received& delivery, api::Commit& commit) override {
        commit.messages.push_back(outgoing(to_, Bytes(delivery.message->body())));
        return [] {};
    }

    const Bytes to_;
};

}  // namespace

std::unique_ptr<Client> make_declarer(const Node& node, Bytes queue, amqp::Table arguments) {
    return std::make_unique<Declarer>(node, std::move(queue), std::move(arguments));
}

std::unique_ptr<Client> make_embedded_publisher(const Node& node, Flow& flow) {
    return std::make_unique<EmbeddedPublisher>(node, flow);
}

std::unique_ptr<Client> make_embedded_consumer(
    const Node& node, const Bytes& queue, Ledger& ledger, bool uses_transactions) {
    return std::make_unique<EmbeddedConsumer>(node, queue, ledger, uses_transactions);
}

std::unique_ptr<Client> make_embedded_worker(const Node& node, Bytes from, Bytes to) {
    return std::make_unique<EmbeddedWorker>(node, std::move(from), std::move(to));
}

}  // namespace lvt::broker::sim
