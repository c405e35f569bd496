// OwnQueues manages the queue in which a shovel collects the messages of its src-exchange.
//
// The name derives from the broker and the shovel, so a broker that has lost its data finds the queue
// again. A stored name comes first, and each name is stored before its queue is bound, so that no
// crash strands a message.
//
// Clones of a broker derive the same name. So a connected shovel that has no consumer holds a lock,
// which is an exclusive queue. A shovel takes the name only if it gets the lock and finds no
// consumer. Otherwise the source chooses a name, as it does if the user may not use this one.
#pragma once

#include "broker/links/runtime/link.h"
#include "broker/links/shovel/shovel_settings.h"

namespace lvt::broker {

/// Returns the name for a new queue, or an empty string if the source must choose it. `broker` is
/// LinkPlanning::identity.
[[nodiscard]] Bytes own_queue_name(const Bytes& broker, const LinkId& shovel, const ShovelEnd& end);

/// Only the links' thread may use it.
class OwnQueues {
public:
    /// Gets the queue's name and count. The name is empty if the shovel has no queue here.
    using Ready = std::function<void(const amqp::QueueDeclareOk&)>;
    /// Ends the connection to the source. With `at_once`, the next one begins without a delay.
    using Failed = std::function<void(const std::string& reason, bool at_once)>;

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
    /// Continues prepare() once the name is stored, repeats the binding, and updates the lock.
    void refresh(bool has_consumer);
    /// Describes a failed binding, a second reader, or a queue that is not read, if any.
    std::string warning() const;
    /// Deletes the queues that are reachable with the present URIs, unless a clone reads them. The others expire.
    void delete_all(const Bytes& connection_name, const std::function<void()>& done);

private:
    std::vector<OwnQueue>& queues() const { return context_.progress.queues; }
    void find(std::size_t index);
    void claim_name();
    void find_by_name();
    void set_lock(bool is_held, const AmqpEndpoint::OnReply& on_reply = nullptr);
    void declare(const Bytes& name, bool with_arguments);
    void check_permissions(const amqp::QueueDeclareOk& queue);
    bool is_forbidden(const EndpointError& error) const;
    void use_server_name(const std::string& reason);
    void remember(const amqp::QueueDeclareOk& queue);
    void use(const amqp::QueueDeclareOk& queue);
    amqp::QueueBind binding() const;
    void bind();
    void bind_again();
    void on_counted(const amqp::QueueDeclareOk& queue);
    void schedule_rebind();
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
    /// No clone can reach a local source, so that needs no lock.
    bool is_local_ = false;
    bool has_lock_ = false;
    /// This process has found the queue by its derived name, so another broker may return to it.
    bool is_inherited_ = false;
    /// The queue had no consumer when this connection found it.
    bool was_alone_ = false;
    bool is_shared_ = false;
    std::vector<std::unique_ptr<AmqpEndpoint>> deleting_;
};

}  // namespace lvt::broker
