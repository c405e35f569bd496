#include "broker/transfer/shovel/shovel.h"

#include "broker/core/definitions/link_records.h"
#include "broker/transfer/links/bridge.h"
#include "broker/transfer/shovel/shovel_properties.h"
#include "broker/transfer/shovel/shovel_settings.h"
#include "protocol/base/text.h"

#include <boost/json/parse.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

namespace {

constexpr std::uint16_t kShovelSetupChannel = kTransferChannel + 1;

/// Returns the fields of both ends under their names in the status.
LinkDetails shovel_details(const ShovelSettings& settings) {
    LinkDetails details;
    for (const ShovelEnd* const end : {&settings.source, &settings.destination}) {
        const std::string prefix = end == &settings.source ? "src_" : "dest_";
        details[prefix + "protocol"] = end->protocol;
        if (!end->uris.empty()) details[prefix + "uri"] = end->uris.front().shown;
        if (end->queue) details[prefix + "queue"] = *end->queue;
        if (end->exchange) details[prefix + "exchange"] = *end->exchange;
        if (end->exchange_key) details[prefix + "exchange_key"] = *end->exchange_key;
    }
    return details;
}

class Shovel final : public Link {
public:
    Shovel(LinkContext& context, ShovelSettings settings, Bytes cluster_name)
        : context_(context),
          settings_(std::move(settings)),
          cluster_name_(std::move(cluster_name)),
          bridge_(context, bridge_options()) {
        if (settings_.delete_after && !context.progress.remaining)
            bridge_.transfer().set_remaining(*settings_.delete_after);
    }

    void refresh() override { bridge_.refresh(); }

private:
    using Declared = std::function<void(const amqp::QueueDeclareOk&)>;

    BridgeOptions bridge_options() {
        BridgeOptions options;
        options.name = "Shovel " + context_.status.id.name;
        options.source_uris = settings_.source.uris;
        options.destination_uris = settings_.destination.uris;
        options.reconnect_delay = settings_.reconnect_delay;
        options.transfer.ack_mode = settings_.ack_mode;
        options.transfer.prefetch = settings_.prefetch;
        options.transfer.mandatory = !settings_.drops_unroutable;
        options.transfer.remembers_start = settings_.source.queue.has_value();
        options.transfer.rewrite = std::bind_front(&Shovel::rewrite, this);
        options.prepare_source = std::bind_front(&Shovel::prepare_source, this);
        options.prepare_destination = std::bind_front(&Shovel::prepare_destination, this);
        return options;
    }

    /// An existing queue is used whatever its arguments are, so the first attempt is passive.
    void declare(AmqpEndpoint& endpoint, const ShovelEnd& end, bool passive, const Declared& done) {
        amqp::QueueDeclare method;
        method.queue = end.queue.value_or("");
        method.passive = passive;
        method.durable = end.queue.has_value();
        method.exclusive = !end.queue;
        if (!passive && end.queue) method.arguments = end.queue_arguments;
        const auto on_reply =
            [this, &endpoint, &end, passive, done](const AmqpEndpoint::Reply& reply) {
                const bool is_source = &end == &settings_.source;
                if (reply.has_value() && is_source && !passive) bridge_.transfer().rewind();
                if (reply.has_value()) return done(std::get<amqp::QueueDeclareOk>(*reply));
                if (passive && reply.error().code == 404 && !end.predeclared)
                    return declare(endpoint, end, false, done);
                if (is_source) return bridge_.fail_source(reply.error().text);
                bridge_.fail_destination(reply.error().text);
            };
        endpoint.call(kShovelSetupChannel, method, on_reply);
    }

    void prepare_source(
        AmqpEndpoint& source, const LinkUri& uri, const std::function<void(Subscription)>& ready) {
        context_.status.details["src_uri"] = uri.shown;
        added_headers_ = forward_headers();
        const ShovelEnd& end = settings_.source;
        const auto declared = [this, &source, &end, ready](const amqp::QueueDeclareOk& queue) {
            Transfer& transfer = bridge_.transfer();
            if (settings_.delete_after_queue_length && !transfer.progress().remaining)
                transfer.set_remaining(queue.message_count);
            const Subscription subscription{
                queue.queue, settings_.consumer_name, settings_.consumer_arguments, !end.queue};
            if (end.queue) return ready(subscription);
            amqp::QueueBind bind;
            bind.queue = queue.queue;
            bind.exchange = *end.exchange;
            bind.routing_key = end.exchange_key.value_or("");
            source.call(kShovelSetupChannel, bind, [this, ready, subscription](const auto& reply) {
                reply.has_value() ? ready(subscription) : bridge_.fail_source(reply.error().text);
            });
        };
        declare(source, end, end.queue.has_value(), declared);
    }

    void prepare_destination(
        AmqpEndpoint& destination, const LinkUri& uri, const std::function<void()>& ready) {
        context_.status.details["dest_uri"] = uri.shown;
        added_headers_ = forward_headers();
        if (!settings_.destination.queue) return ready();
        declare(destination, settings_.destination, true, [ready](const auto&) { ready(); });
    }

    amqp::Table forward_headers() const {
        amqp::Table headers;
        if (!settings_.forward_headers) return headers;
        const LinkStatus& status = context_.status;
        const bool is_local = settings_.destination.protocol == "local";
        const Bytes prefix = is_local ? "x-opt-" : "";
        amqp::Table entry;
        entry.add_string(prefix + "shovelled-by", cluster_name_)
            .add_string(prefix + "shovel-type", "dynamic")
            .add_string(prefix + "shovel-name", status.id.name);
        if (is_local) return entry;
        entry.add_string("shovel-vhost", status.id.vhost);
        for (const auto& [field, value] : status.details) {
            Bytes name = field;
            std::ranges::replace(name, '_', '-');
            if (!name.ends_with("protocol")) entry.add_string(name, value);
        }
        Bytes elements;
        amqp::append_value(elements, {'F', entry.bytes()});
        return headers.add_value("x-shovelled", {'A', elements});
    }

    bool rewrite(CarriedMessage& message) const {
        const ShovelEnd& to = settings_.destination;
        if (to.queue || to.exchange) message.exchange = to.exchange.value_or("");
        if (to.queue || to.exchange_key)
            message.routing_key = to.queue ? *to.queue : *to.exchange_key;
        if (!settings_.publish_properties.empty()) {
            amqp::PropertiesBuilder properties{amqp::Properties(message.properties)};
            overwrite_properties(properties, settings_.publish_properties);
            message.properties = properties.build();
        }
        if (!settings_.forward_headers && !settings_.timestamp_header) return true;
        amqp::Table added = added_headers_;
        if (settings_.timestamp_header)
            added.add_long(
                "x-shovelled-timestamp", context_.endpoints.clock.now().wall.count() / 1000);
        const amqp::Properties old(message.properties);
        const amqp::TableView headers(old.headers().value_or(""));
        message.properties =
            amqp::PropertiesBuilder(old).set_headers(merge_headers(headers, added)).build();
        return true;
    }

    LinkContext& context_;
    const ShovelSettings settings_;
    const Bytes cluster_name_;
    amqp::Table added_headers_;
    Bridge bridge_;
};

/// Progress stays valid when credentials, the destination or the prefetch change.
Bytes shovel_source(const ShovelSettings& settings) {
    const ShovelEnd& source = settings.source;
    return fmt::format(
        "{} {} {} {}",
        source.uris.empty() ? "" : source.uris.front().shown,
        source.queue.value_or(""),
        settings.delete_after ? std::to_string(*settings.delete_after)
                              : std::to_string(-int{settings.delete_after_queue_length}),
        percent_encoded(settings.consumer_arguments.bytes()));
}

}  // namespace

void plan_shovels(const LinkPlanning& planning, std::vector<LinkPlan>& plans) {
    const auto add = [&](const VhostParameter& parameter, const Bytes& value) {
        boost::system::error_code error;
        ShovelSettings settings = read_shovel_settings(
            boost::json::parse(value, error), parameter.name, planning.shovels_predeclared);
        LinkPlan& plan = plans.emplace_back();
        plan.id = {parameter.component, parameter.vhost, parameter.name};
        plan.settings = value;
        plan.source = shovel_source(settings);
        plan.parameters = {parameter};
        plan.fault = settings.check.fault + settings.check.unsupported;
        plan.details = shovel_details(settings);
        plan.start = [settings = std::move(settings), cluster = planning.cluster_name](
                         LinkContext& context, const LinkPlan&) {
            return std::make_unique<Shovel>(context, settings, cluster);
        };
    };
    for_each_parameter(planning.topology, kShovelComponent, add);
}

ParameterCheck check_shovel(const VhostParameter& parameter, const boost::json::value& value) {
    return read_shovel_settings(value, parameter.name, false).check;
}

}  // namespace lvt::broker
