// OwnQueues manages the queue in which a shovel collects the messages of its src-exchange.
//
// The name derives from the broker and the shovel, so a broker that has lost its data finds the queue
// again. The source chooses a name if its user may not use that one, or if another broker with the
// same settings reads the queue. A stored name comes first, and each name is stored before its queue
// is bound, so that no crash strands a message.
#pragma once

#include "broker/transfer/links/link.h"
#include "broker/transfer/shovel/shovel_settings.h"

namespace lvt::broker {

/// Returns the name for a new queue, or an empty string if the source must choose it. `broker` is
/// LinkPlanning::identity.
[[nodiscard]] Bytes own_queue_name(const Bytes& broker, const LinkId& shovel, const ShovelEnd& end);

/// Only the links' thread may use it.
class OwnQueues {
public:
    /// Gets the queue's name and count. The name is empty if the shovel has no queue here.
    using Ready = std::function<void(const amqp::QueueDeclareOk&)>;
    using Failed = std::function<void(const std::string&)>;

    /// `end` must outlive it. `name` is own_queue_name().
    OwnQueues(
        LinkContext& context, const ShovelEnd& end, Bytes name, Milliseconds rebind_delay,
        Failed failed)
        : context_(context),
          end_(end),
          name_(std::move(name)),
          rebind_delay_(rebind_delay),
          failed_(std::move(failed)) {}

    /// Finds or declares the queue at this source, and gives it the binding of `end`. If `end` has
    /// no exchange, it only removes the binding of a queue that an earlier parameter has left.
    void prepare(AmqpEndpoint& source, const LinkUri& uri, Ready ready);
    void forget_source();
    /// Returns whether the consumer must be exclusive, so that only one of two brokers that take the
    /// same queue at the same moment gets it.
    bool needs_exclusive_consumer() const;
    /// Must be called when the source has accepted the consumer.
    void on_consuming() { claim_ = Claim::settled; }
    /// Continues prepare() once the name is stored, and repeats the binding.
    void refresh();
    /// Describes a failed binding, a second reader, or a queue that is not read, if any.
    std::string warning() const;
    /// Deletes the queues that are reachable with the present URIs. The others expire.
    void delete_all(const Bytes& connection_name, const std::function<void()>& done);

private:
    /// A queue is `taken` on the connection that has found or declared it by its derived name. It is
    /// `doubted` if that connection has ended without a consumer.
    enum class Claim : std::uint8_t { settled, taken, doubted };

    Milliseconds now() const { return context_.endpoints.clock.now().monotonic; }
    std::vector<OwnQueue>& queues() const { return context_.progress.queues; }
    void find(std::size_t index);
    void find_by_name();
    void declare(const Bytes& name, bool with_arguments);
    void check_permissions(const amqp::QueueDeclareOk& queue);
    bool is_forbidden(const EndpointError& error) const;
    void use_server_name(const std::string& reason);
    void remember(const amqp::QueueDeclareOk& queue);
    void use_stored(const amqp::QueueDeclareOk& queue);
    void leave();
    void use(const amqp::QueueDeclareOk& queue);
    amqp::QueueBind binding() const;
    void bind();
    void bind_again();
    void on_bound();
    void unbind_old();

    LinkContext& context_;
    const ShovelEnd& end_;
    const Bytes name_;
    const Milliseconds rebind_delay_;
    const Failed failed_;
    AmqpEndpoint* source_ = nullptr;
    Bytes uri_;
    Ready ready_;
    /// The queue in use is also the first of queues().
    amqp::QueueDeclareOk queue_;
    bool awaits_storing_ = false;
    /// It is set while the queue is bound and no reply is awaited.
    std::optional<Milliseconds> rebind_at_;
    std::string rebind_error_;
    bool is_shared_ = false;
    Claim claim_ = Claim::settled;
    // These are set while the shovel waits for the end of another consumer of its queue.
    std::optional<Milliseconds> occupied_since_;
    std::optional<Milliseconds> find_at_;
    std::vector<std::unique_ptr<AmqpEndpoint>> deleting_;
};

}  // namespace lvt::broker
