#include "broker/links/federation/exchange_link.h"

#include "broker/core/core.h"
#include "broker/core/topology/queue_arguments.h"
#include "broker/links/federation/hops.h"
#include "broker/links/runtime/parking.h"
#include "broker/links/runtime/queue_removal.h"

#include <fmt/format.h>

namespace lvt::broker {
namespace {

constexpr std::uint16_t kBindingChannel = kTransferChannel + 1;
constexpr ByteView kFirstSuffix = " A";
constexpr ByteView kSecondSuffix = " B";
/// The link repeats its bindings after this many reconnect delays, in case they were deleted.
constexpr int kDelaysPerRebind = 6;
constexpr std::size_t kBindingsPerBatch = 500;

bool has_code(const EndpointError* error, amqp::ReplyCode code) {
    return error && error->code == static_cast<int>(code);
}

class ExchangeLink final : public Link {
public:
    ExchangeLink(
        LinkContext& context, const LinkPlan& plan, FederationTarget target,
        amqp::ExchangeDeclare declare, QueueUseCheck is_queue_used)
        : context_(context),
          target_(std::move(target)),
          declare_(std::move(declare)),
          is_queue_used_(is_queue_used),
          wanted_(std::any_cast<SharedBindings>(plan.live)) {
        peer_.uri = target_.upstream->uris.front();
        queue_ = link_queue_name(target_, peer_.uri.url.virtual_host);
        BridgeOptions options = target_.bridge_options();
        // A message whose binding has been removed meanwhile is dropped, as by any exchange.
        options.transfer.mandatory = false;
        options.transfer.may_be_stream = false;
        options.transfer.rewrite = [this](CarriedMessage& message) {
            return forward_to_exchange(target_, peer_, message);
        };
        options.prepare_source = std::bind_front(&ExchangeLink::prepare, this);
        parking_.emplace(context, options, target_.upstream->downstream);
        options.park = std::bind_front(&Parking::park, &*parking_);
        bridge_.emplace(context, std::move(options));
    }

    void refresh() override {
        if (!bridge_) return;
        bridge_->refresh();
        parking_->refresh();
        const std::string parked = parking_->warning();
        context_.status.details["warning"] = parked.empty() ? warning_ : parked;
        if (idle_ && bridge_->source() && now() >= rebind_at_) bind_all([this] { synchronise(); });
    }

    void update(const LinkPlan& plan) override {
        const auto& wanted = std::any_cast<const SharedBindings&>(plan.live);
        if (*wanted == *wanted_) return;
        wanted_ = wanted;
        if (idle_ && bridge_ && bridge_->source()) synchronise();
    }

    bool wind_down() override {
        const bool is_parking_done = parking_->wind_down();
        return bridge_->wind_down() && is_parking_done;
    }

    void retire(const std::function<void()>& done) override {
        aside_.reset();
        if (target_.upstream->keeps_resources) return done();
        bridge_->close_source([this, done] { delete_unless_used(done); });
    }

private:
    using Step = std::function<void()>;

    Milliseconds now() const { return context_.endpoints.clock.now().monotonic; }
    Bytes internal_name(ByteView suffix) const { return queue_ + Bytes(suffix); }
    amqp::ExchangeDelete deletion(ByteView suffix) const {
        return {.exchange = internal_name(suffix)};
    }

    /// If a policy changes to another name for the same upstream, the new link needs the queue.
    void delete_unless_used(const Step& done) {
        bridge_.reset();
        parking_.reset();
        context_.ask_core([this, done, check = is_queue_used_, target = target_, uri = peer_.uri](
                              const Core& core) {
            const bool used = check(core.topology(), target, uri);
            return [this, done, used] { used ? done() : delete_resources(done); };
        });
    }

    /// The exchanges go first, so that a queue that stays gets no further messages.
    void delete_resources(const Step& done) {
        const auto on_end = [this, done](std::uint32_t messages) {
            if (messages > 0) context_.warn(kept_queue_text(queue_, peer_.uri.shown, messages));
            done();
        };
        const auto on_unbound = [this, done, on_end](const EndpointError* error) {
            if (error) return done();
            const bool is_quorum =
                declared_type(target_.upstream->queue_arguments) == QueueType::quorum;
            delete_if_empty(*aside_, queue_, is_quorum, on_end);
        };
        const auto on_open = [this, on_unbound] {
            aside_->call_all(
                kBindingChannel, {deletion(kFirstSuffix), deletion(kSecondSuffix)}, on_unbound);
        };
        aside_ = std::make_unique<AmqpEndpoint>(
            context_.endpoints,
            peer_.uri,
            target_.connection_name(),
            AmqpEndpoint::Events{on_open, [done](const EndpointError&) { done(); }});
    }

    /// Returns a callback that continues with `next`, or fails the source.
    AmqpEndpoint::Done then(Step next) {
        return [this, next = std::move(next)](const EndpointError* error) {
            if (error) return bridge_->fail_source(error->text);
            next();
        };
    }
    void call(std::vector<amqp::Method> methods, AmqpEndpoint::Done done) {
        bridge_->source()->call_all(kBindingChannel, std::move(methods), std::move(done));
    }
    /// Calls the methods on a connection of their own.
    void call_aside(const std::vector<amqp::Method>& methods, const AmqpEndpoint::Done& done) {
        const auto finish = [this, done](const EndpointError* error) {
            const auto ended = std::move(aside_);
            done(error);
        };
        aside_ = std::make_unique<AmqpEndpoint>(
            context_.endpoints,
            peer_.uri,
            target_.connection_name(),
            AmqpEndpoint::Events{
                [this, methods, finish] { aside_->call_all(kBindingChannel, methods, finish); },
                [finish](const EndpointError& error) { finish(&error); }});
    }

    void prepare(
        AmqpEndpoint& source, const LinkUri& uri, std::function<void(Subscription)> ready) {
        idle_ = false;
        aside_.reset();
        ready_ = std::move(ready);
        peer_ = UpstreamPeer(source, uri);
        context_.status.details["uri"] = uri.shown;
        queue_ = link_queue_name(target_, uri.url.virtual_host);
        declare_if_missing(source, kBindingChannel, declare_, then([this] { declare_queue(); }));
    }

    /// Two brokers on one host have the same name unless one is configured.
    std::string name_warning() const {
        if (peer_.uri.local || peer_.cluster_name != target_.cluster_name ||
            peer_.uri.url.virtual_host != target_.vhost)
            return {};
        return fmt::format(
            "the upstream has this broker's cluster name '{}'; federated brokers need distinct "
            "names",
            target_.cluster_name);
    }

    void declare_queue() {
        const amqp::QueueDeclare declare{
            .queue = queue_, .durable = true, .arguments = target_.upstream->queue_arguments};
        call({declare}, [this](const EndpointError* error) {
            // A queue with other arguments is kept, because it may hold messages.
            const bool differs = has_code(error, amqp::ReplyCode::precondition_failed);
            warning_ = differs ? error->text : name_warning();
            then([this] { choose_suffix(); })(differs ? nullptr : error);
        });
    }

    void if_exists(ByteView suffix, const Step& yes, const Step& no) {
        call(
            {amqp::ExchangeDeclare{.exchange = internal_name(suffix), .passive = true}},
            [this, yes, no](const EndpointError* error) {
                if (has_code(error, amqp::ReplyCode::not_found)) return no();
                then(yes)(error);
            });
    }

    void use(ByteView suffix) {
        suffix_ = suffix;
        bound_.clear();
    }

    /// Both exchanges exist if an earlier switch was interrupted, and either may be incomplete.
    /// The first is then completed, so that no message is missed while the second is rebuilt.
    void choose_suffix() {
        const Step build_second = [this] { build(kSecondSuffix); };
        const Step repair = [this, build_second] {
            use(kFirstSuffix);
            bind_all([this, build_second] { call({deletion(kSecondSuffix)}, then(build_second)); });
        };
        if_exists(
            kFirstSuffix,
            [this, repair, build_second] { if_exists(kSecondSuffix, repair, build_second); },
            [this] { build(kFirstSuffix); });
    }

    /// A broker that lacks the exchange type may close the whole connection, so that declaration
    /// has its own. The link then uses a fanout exchange, and cuts loops by itself.
    void build(ByteView suffix) {
        use(suffix);
        amqp::ExchangeDeclare fanout{
            .exchange = internal_name(suffix),
            .type = "fanout",
            .durable = true,
            .auto_delete = true,
            .internal = true};
        fanout.arguments.add_string("x-internal-purpose", "federation");
        amqp::ExchangeDeclare filtering = fanout;
        filtering.type = "x-federation-upstream";
        filtering.arguments.add_long("x-max-hops", target_.upstream->max_hops)
            .add_string("x-downstream-name", target_.cluster_name)
            .add_string("x-downstream-vhost", target_.vhost);
        call_aside({filtering}, [this, fanout](const EndpointError* error) {
            if (!bridge_->source()) return;
            const AmqpEndpoint::Done next = then([this] { bind_all([this] { finish_switch(); }); });
            if (error && error->code != 0) return call({fanout}, next);
            next(error);
        });
    }

    void finish_switch() {
        const ByteView old = suffix_ == kFirstSuffix ? kSecondSuffix : kFirstSuffix;
        call({deletion(old)}, then([this] {
                 ready_({.queue = queue_});
                 if (bridge_->source()) synchronise();
             }));
    }

    void bind_all(const Step& next) {
        idle_ = false;
        // The pause starts at the end, so that a long repetition does not run without a break.
        const Step bound = [this, next] {
            rebind_at_ = now() + kDelaysPerRebind * target_.upstream->reconnect_delay;
            next();
        };
        const amqp::QueueBind bind{.queue = queue_, .exchange = internal_name(suffix_)};
        call({bind}, then([this, bound] { send_changes({}, bound); }));
    }

    /// Sends changes until the upstream has the bindings that are wanted.
    void synchronise() {
        idle_ = bound_ == *wanted_;
        if (!idle_) send_changes(bound_, [this] { synchronise(); });
    }

    /// Binds all but the `present` bindings first, so that a replaced binding leaves no gap.
    void send_changes(const FederatedBindings& present, const Step& next) {
        std::vector<amqp::Method> methods;
        add_changes<amqp::ExchangeBind>(*wanted_, present, methods);
        add_changes<amqp::ExchangeUnbind>(bound_, *wanted_, methods);
        bound_ = *wanted_;
        // Its reply also covers the methods without one, and shows that the exchange still exists.
        methods.emplace_back(amqp::ExchangeDeclare{.exchange = declare_.exchange, .passive = true});
        call(std::move(methods), then(next));
    }

    /// Adds a method for each binding that only `from` has. Only the last of a batch has a reply,
    /// because a round trip for each binding would take minutes for many thousands.
    template <class Change>
    void add_changes(
        const FederatedBindings& from, const FederatedBindings& except,
        std::vector<amqp::Method>& methods) {
        for (const auto& binding : from) {
            if (except.contains(binding)) continue;
            auto arguments =
                forward_binding(target_, peer_, suffix_, amqp::TableView(binding.second));
            if (!arguments) continue;
            const bool ends_batch = (methods.size() + 1) % kBindingsPerBatch == 0;
            methods.emplace_back(
                Change{
                    .destination = internal_name(suffix_),
                    .source = declare_.exchange,
                    .routing_key = binding.first,
                    .no_wait = target_.upstream->bind_nowait || !ends_batch,
                    .arguments = std::move(*arguments)});
        }
    }

    LinkContext& context_;
    const FederationTarget target_;
    const amqp::ExchangeDeclare declare_;
    const QueueUseCheck is_queue_used_;
    SharedBindings wanted_;
    /// These have been sent to the upstream's exchange with `suffix_`.
    FederatedBindings bound_;
    UpstreamPeer peer_;
    Bytes queue_;
    ByteView suffix_ = kFirstSuffix;
    /// The source is prepared, and no change of bindings is under way.
    bool idle_ = false;
    Milliseconds rebind_at_{0};
    std::function<void(Subscription)> ready_;
    std::unique_ptr<AmqpEndpoint> aside_;
    std::string warning_;
    // These two are empty once the link retires.
    std::optional<Parking> parking_;
    std::optional<Bridge> bridge_;
};

}  // namespace

Bytes link_queue_name(const FederationTarget& target, ByteView upstream_vhost) {
    Bytes name = fmt::format("federation: {} -> {}", target.upstream_name, target.cluster_name);
    if (upstream_vhost != target.vhost) name += ":" + target.vhost;
    if (upstream_vhost != target.vhost || target.upstream_name != target.name)
        name += ":" + target.name;
    return name;
}

std::unique_ptr<Link> start_exchange_link(
    LinkContext& context, const LinkPlan& plan, FederationTarget target,
    amqp::ExchangeDeclare declare, QueueUseCheck is_queue_used) {
    return std::make_unique<ExchangeLink>(
        context, plan, std::move(target), std::move(declare), is_queue_used);
}

}  // namespace lvt::broker
