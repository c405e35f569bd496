// OwnQueues manages the queue in which a shovel collects the messages of its src-exchange.
//
// The name derives from the broker and the shovel, so a broker that has lost its data finds the queue
// again. A stored name comes first, and each name is stored before its queue is bound, so that no
// crash strands a message.
//
// The source chooses a name instead if the broker has no identity, if the user may not use the derived
// name, or if a broker whose identity is only its place finds that queue in use.
#pragma once

#include "broker/links/runtime/link.h"
#include "broker/links/shovel/shovel_settings.h"

namespace lvt::broker {

/// Returns the name for a new queue, or an empty string if the source must choose it. `broker` is
/// BrokerIdentity::text.
[[nodiscard]] Bytes own_queue_name(const Bytes& broker, const LinkId& shovel, const ShovelEnd& end);

/// Only the links' thread may use it.
class OwnQueues {
public:
    /// Gets the queue's name and count. The name is empty if the shovel has no queue here.
    using Ready = std::function<void(const amqp::QueueDeclareOk&)>;
    /// Ends the connection to the source.
    using Failed = std::function<void(const std::string& reason)>;

    /// `settings` must outlive it.
    OwnQueues(
        LinkContext& context, const ShovelSettings& settings, Milliseconds rebind_delay,
        Failed failed)
        : context_(context),
          end_(settings.source),
          name_(settings.own_queue),
          may_share_(settings.has_configured_identity),
          rebind_delay_(rebind_delay),
          failed_(std::move(failed)) {}

    /// Finds or declares the queue at this source, and gives it the binding of `end`. If `end` has
    /// no exchange, it only removes the binding of a queue that an earlier parameter has left.
    void prepare(AmqpEndpoint& source, const LinkUri& uri, Ready ready);
    void forget_source();
    /// Continues prepare() once the name is stored, and repeats the binding.
    void refresh();
    /// Describes a failed binding, a second reader, or a queue that is not read, if any.
    std::string warning() const;
    /// Deletes the queues that are reachable with the present URIs, unless another broker reads
    /// them. The others expire.
    void delete_all(const Bytes& connection_name, const std::function<void()>& done);

private:
    std::vector<OwnQueue>& queues() const { return context_.progress.queues; }
    void find(std::size_t index);
    void find_by_name();
    void declare(const Bytes& name, bool with_arguments);
    void check_permissions(const amqp::QueueDeclareOk& queue);
    bool is_forbidden(const EndpointError& error) const;
    void use_server_name(const std::string& reason);
    void remember(const amqp::QueueDeclareOk& queue);
    void use(const amqp::QueueDeclareOk& queue);
    amqp::QueueBind binding() const;
    void bind();
    void bind_again();
    void schedule_rebind();
    void on_bound();
    void unbind_old();

    LinkContext& context_;
    const ShovelEnd& end_;
    const Bytes name_;
    /// An instance that replaces this broker may read the queue while this one still runs.
    const bool may_share_;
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
    std::vector<std::unique_ptr<AmqpEndpoint>> deleting_;
};

}  // namespace lvt::broker
