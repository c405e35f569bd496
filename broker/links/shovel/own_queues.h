// OwnQueues manages the queue in which a shovel collects the messages of its src-exchange.
//
// The source names the queue, and the name is stored before the queue is bound, so that no crash
// strands a message. A broker without a stored name follows its pointer (see own_queues.cc).
#pragma once

#include "broker/links/runtime/link.h"
#include "broker/links/shovel/shovel_settings.h"

namespace lvt::broker {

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
          identity_(settings.identity),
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
    /// Deletes the empty queues that are reachable with the present URIs, and unbinds the others.
    void delete_all(const Bytes& connection_name, const std::function<void()>& done);

private:
    std::vector<OwnQueue>& queues() const { return context_.progress.queues; }
    void find(std::size_t index);
    void declare(bool with_arguments);
    Bytes pointer_for(const Bytes& exchange, const Bytes& key) const;
    Bytes pointer() const { return pointer_for(binding().exchange, binding().routing_key); }
    std::vector<amqp::Method> pointing_at(const Bytes& queue) const;
    void point_at(const amqp::QueueDeclareOk& fresh, bool may_replace);
    void follow_pointer(const Bytes& name, const amqp::QueueDeclareOk& fresh, bool may_replace);
    void use_without_pointer(const amqp::QueueDeclareOk& fresh, const std::string& reason);
    void remember(const amqp::QueueDeclareOk& queue);
    void use(const amqp::QueueDeclareOk& queue);
    amqp::QueueBind binding() const;
    void bind();
    void bind_again();
    void schedule_rebind();
    void on_bound(bool has_new_binding);
    void unbind_old();
    void delete_from(
        AmqpEndpoint& endpoint, std::size_t index, const std::function<void()>& done) const;

    LinkContext& context_;
    const ShovelEnd& end_;
    const BrokerIdentity& identity_;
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
