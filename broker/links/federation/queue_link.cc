#include "broker/links/federation/queue_link.h"

#include "broker/core/core.h"
#include "broker/core/topology/topology.h"
#include "broker/links/federation/hops.h"
#include "broker/links/runtime/parking.h"
#include "broker/net/io/event_loop.h"

#include <algorithm>

namespace lvt::broker {
namespace {

/// While messages move, the link checks the demand after delays that double between these two.
/// An idle link checks it only in refresh().
constexpr Milliseconds kDemandDelayMin{1};
constexpr Milliseconds kDemandDelayMax{128};

/// Other links consume with a negative priority. They do not count, or two queues that are each
/// other's upstream would pass their messages back and forth.
bool waits_for_messages(const Consumer* consumer) {
    return consumer->priority >= 0 && ConsumerRound::is_active(*consumer) &&
           consumer->channel_credit->available() &&
           (consumer->no_ack || consumer->prefetch.available());
}

bool has_demand(const Topology& topology, ByteView vhost_name, ByteView name) {
    const VirtualHost* const vhost = topology.find_vhost(vhost_name);
    const QueueEntry* const entry = vhost ? vhost->find_queue(name) : nullptr;
    const Queue* const queue = entry ? entry->here.get() : nullptr;
    return queue && !queue->paused && queue->order.ready() == 0 &&
           std::ranges::any_of(queue->consumers.all(), waits_for_messages);
}

class QueueLink final : public Link {
public:
    QueueLink(LinkContext& context, FederationTarget target, amqp::QueueDeclare declare)
        : context_(context),
          target_(std::move(target)),
          declare_(std::move(declare)),
          timer_(context.endpoints.loop, [this] { check_demand(); }),
          parking_(context, options(), target_.upstream->downstream),
          bridge_(context, options()) {}

    void refresh() override {
        bridge_.refresh();
        parking_.refresh();
        context_.status.details["warning"] = parking_.warning();
        check_demand();
    }

    bool wind_down() override {
        const bool is_parking_done = parking_.wind_down();
        return bridge_.wind_down() && is_parking_done;
    }

private:
    BridgeOptions options() {
        BridgeOptions out = target_.bridge_options();
        out.paused = true;
        out.destination_queue = target_.name;
        out.transfer.rewrite = [this](CarriedMessage& message) {
            forward_to_queue(target_, peer_, message);
            delay_ = kDemandDelayMin;
            check_demand();
            return true;
        };
        out.prepare_source = std::bind_front(&QueueLink::prepare, this);
        out.park = [this](auto&&... arguments) { parking_.park(arguments...); };
        return out;
    }

    void prepare(
        AmqpEndpoint& source, const LinkUri& uri, const std::function<void(Subscription)>& ready) {
        peer_ = UpstreamPeer(source, uri);
        context_.status.details["uri"] = uri.shown;
        const auto consume = [this, ready](const EndpointError* error) {
            if (error) return bridge_.fail_source(error->text);
            // The upstream's own consumers have priority 0, so they are served first.
            Subscription subscription{declare_.queue, target_.upstream->consumer_tag};
            subscription.arguments.add_long("x-priority", -1);
            ready(std::move(subscription));
        };
        declare_if_missing(source, kTransferChannel + 1, declare_, consume);
    }

    void check_demand() {
        if (std::exchange(asking_, true)) return;
        context_.ask_core([this, vhost = target_.vhost, name = target_.name](const Core& core) {
            return [this, demand = has_demand(core.topology(), vhost, name)] { on_demand(demand); };
        });
    }

    void on_demand(bool demand) {
        asking_ = false;
        if (std::exchange(demand_, demand) != demand) bridge_.transfer().consumer().pause(!demand);
        if (delay_ > kDemandDelayMax) return;
        const Milliseconds now = context_.endpoints.clock.now().monotonic;
        timer_.arm_at_latest(now + delay_, now);
        delay_ *= 2;
    }

    LinkContext& context_;
    const FederationTarget target_;
    const amqp::QueueDeclare declare_;
    UpstreamPeer peer_;
    bool asking_ = false;
    bool demand_ = false;
    Milliseconds delay_ = kDemandDelayMin;
    LoopTimer timer_;
    Parking parking_;
    Bridge bridge_;
};

}  // namespace

std::unique_ptr<Link> start_queue_link(
    LinkContext& context, FederationTarget target, amqp::QueueDeclare declare) {
    return std::make_unique<QueueLink>(context, std::move(target), std::move(declare));
}

}  // namespace lvt::broker
