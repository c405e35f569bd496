#include "broker/links/shovel/shovel.h"

#include "broker/amqp_client/endpoint.h"
#include "broker/core/api/nested_json.h"
#include "broker/core/core.h"
#include "broker/core/definitions/link_records.h"
#include "broker/core/topology/topology.h"
#include "broker/links/runtime/bridge.h"
#include "broker/links/runtime/link_access.h"
#include "broker/links/runtime/parking.h"
#include "broker/links/shovel/own_queues.h"
#include "broker/links/shovel/shovel_properties.h"
#include "broker/links/shovel/shovel_settings.h"
#include "broker/links/shovel/stream_source.h"
#include "broker/links/transfer/carried_message.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/text.h"
#include "storage/crc32c.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>

namespace lvt::broker {
namespace {

/// StreamFilter applies a consumer's x-stream-filter in the shovel instead of at the source.
///
/// A shovel that ends at a stream's last message needs that, because the source would not deliver
/// the message if it does not match.
class StreamFilter {
public:
    /// Removes the filter from a consumer's arguments. Returns nothing if they have no valid one.
    static std::optional<StreamFilter> take_from(amqp::Table& arguments);

    bool matches(const CarriedMessage& message) const;

private:
    std::set<Bytes, std::less<>> values_;
    bool matches_unfiltered_ = false;
};

std::optional<StreamFilter> StreamFilter::take_from(amqp::Table& arguments) {
    constexpr ByteView kFilter = "x-stream-filter";
    constexpr ByteView kUnfiltered = "x-stream-match-unfiltered";
    const auto given = arguments.find(kFilter);
    if (!given || (!given->string() && !given->array())) return std::nullopt;
    StreamFilter filter;
    const auto add = [&](const amqp::FieldValue& value) {
        if (const auto text = value.string()) filter.values_.emplace(*text);
    };
    add(*given);
    amqp::ArrayView(given->array().value_or("")).for_each(add);
    const auto unfiltered = arguments.find(kUnfiltered);
    filter.matches_unfiltered_ = unfiltered && unfiltered->boolean().value_or(false);
    arguments = without_field(without_field(arguments.view(), kFilter).view(), kUnfiltered);
    return filter;
}

bool StreamFilter::matches(const CarriedMessage& message) const {
    const amqp::TableView headers(amqp::Properties(message.properties).headers().value_or(""));
    const auto value = headers.find("x-stream-filter-value").value_or(amqp::FieldValue{}).string();
    return value ? values_.contains(*value) : matches_unfiltered_;
}

constexpr Milliseconds kRebindDelayMin{1000};
constexpr Milliseconds kRebindDelayMax{5000};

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

/// Returns 0 if this broker has no such stream.
std::int64_t local_stream_uid(const Topology& topology, ByteView vhost_name, ByteView name) {
    const VirtualHost* const vhost = topology.find_vhost(vhost_name);
    const QueueEntry* const entry = vhost ? vhost->find_queue(name) : nullptr;
    return entry && entry->is_stream ? static_cast<std::int64_t>(entry->uid.value()) : 0;
}

class Shovel final : public Link {
public:
    Shovel(LinkContext& context, ShovelSettings settings, Bytes cluster_name)
        : context_(context),
          settings_(std::move(settings)),
          cluster_name_(std::move(cluster_name)),
          details_(context.status.details),
          consumer_arguments_(settings_.consumer_arguments),
          own_queues_(context, settings_, rebind_delay(), source_failure()) {
        if (ends_at_last_offset()) filter_ = StreamFilter::take_from(consumer_arguments_);
        parking_.emplace(
            context,
            bridge_options(),
            settings_.parking_reader,
            std::bind_front(&Shovel::rewrite, this));
        bridge_.emplace(context, bridge_options());
        if (settings_.delete_after && !context.progress.transfer.remaining)
            transfer().position().set_remaining(*settings_.delete_after);
    }

    void refresh() override {
        bridge_->refresh();
        own_queues_.refresh();
        parking_->refresh();
        LinkDetails& shown = context_.status.details = details_;
        if (settings_.source.exchange && !context_.progress.queues.empty())
            shown["own_queue"] = context_.progress.queues.front().name;
        const std::string parked = parking_->warning();
        shown["warning"] = parked.empty() ? own_queues_.warning() : parked;
    }

    void update(const LinkPlan& /*plan*/) override { own_queues_.refresh(); }

    bool wind_down() override {
        const bool is_parking_done = parking_->wind_down();
        return bridge_->wind_down() && is_parking_done;
    }

    void retire(const std::function<void()>& done) override {
        forget_source();
        bridge_->close_source([this, done] {
            parking_.reset();
            bridge_.reset();
            own_queues_.delete_all(connection_name(), done);
        });
    }

private:
    using Declared = std::function<void(const amqp::QueueDeclareOk&)>;
    using Step = std::function<void()>;

    Transfer& transfer() { return bridge_->transfer(); }
    Bytes connection_name() const { return "Shovel " + context_.status.id.name; }
    OwnQueues::Failed source_failure() {
        return [this](const std::string& error) { bridge_->fail_source(error); };
    }
    Milliseconds rebind_delay() const {
        return std::clamp(settings_.reconnect_delay, kRebindDelayMin, kRebindDelayMax);
    }
    bool ends_at_last_offset() const {
        const auto start = settings_.consumer_arguments.find(kOffsetKey);
        return settings_.delete_after_queue_length && start && start->string() != "next";
    }

    BridgeOptions bridge_options() {
        BridgeOptions options;
        options.name = connection_name();
        options.source_uris = settings_.source.uris;
        options.destination_uris = settings_.destination.uris;
        options.reconnect_delay = settings_.reconnect_delay;
        options.connects_early = settings_.source.exchange.has_value();
        options.transfer.ack_mode = settings_.ack_mode;
        options.transfer.prefetch = settings_.prefetch;
        // Only a returned message reveals that the destination queue has been deleted.
        options.transfer.mandatory =
            settings_.undeliverable != Undeliverable::drop || settings_.destination.queue;
        options.transfer.may_be_stream = settings_.source.queue.has_value();
        options.transfer.remembers_start = settings_.source.queue.has_value();
        options.transfer.rewrite = [this](CarriedMessage& message) {
            if (filter_ && !filter_->matches(message)) return false;
            rewrite(message);
            return true;
        };
        options.destination_queue = settings_.destination.queue.value_or("");
        options.prepare_source = std::bind_front(&Shovel::prepare_source, this);
        options.prepare_destination = std::bind_front(&Shovel::prepare_destination, this);
        options.on_source_lost = [this] { forget_source(); };
        options.parks_unroutable = !settings_.destination.queue;
        options.keeps_exchanges = !settings_.destination.queue && !settings_.destination.exchange;
        if (settings_.undeliverable != Undeliverable::keep &&
            settings_.ack_mode == AckMode::on_confirm)
            options.park = [this](auto&&... arguments) { parking_->park(arguments...); };
        return options;
    }

    /// An existing queue is used whatever its arguments are, so the first attempt is passive.
    void declare(AmqpEndpoint& endpoint, const ShovelEnd& end, bool passive, const Declared& done) {
        amqp::QueueDeclare method;
        method.queue = end.queue.value_or("");
        method.passive = passive;
        method.durable = true;
        if (!passive) method.arguments = end.queue_arguments;
        const auto on_reply =
            [this, &endpoint, &end, passive, done](const AmqpEndpoint::Reply& reply) {
                const bool is_source = &end == &settings_.source;
                if (reply.has_value() && is_source && !passive) rewind("was deleted");
                if (reply.has_value()) return done(std::get<amqp::QueueDeclareOk>(*reply));
                if (passive && reply.error().code == 404 && !end.predeclared)
                    return declare(endpoint, end, false, done);
                if (is_source) return bridge_->fail_source(reply.error().text);
                bridge_->fail_destination(reply.error().text);
            };
        endpoint.call(kSetupChannel, method, on_reply);
    }

    void forget_source() {
        reader_.reset();
        own_queues_.forget_source();
    }

    void prepare_source(
        AmqpEndpoint& source, const LinkUri& uri, const std::function<void(Subscription)>& ready) {
        details_["src_uri"] = uri.shown;
        added_headers_ = forward_headers();
        const ShovelEnd& end = settings_.source;
        const Declared consume = [this, &end, ready](const amqp::QueueDeclareOk& queue) {
            if (settings_.delete_after_queue_length && !transfer().position().progress().remaining)
                transfer().position().set_remaining(queue.message_count);
            ready(
                {.queue = queue.queue,
                 .consumer_tag = consumer_tag(),
                 .arguments = consumer_arguments_,
                 .may_be_auto_delete = end.queue.has_value()});
        };
        if (!end.queue) return own_queues_.prepare(source, uri, consume);
        const Declared check = [this, &source, &uri, consume](const amqp::QueueDeclareOk& queue) {
            check_stream(source, uri, [consume, queue] { consume(queue); });
        };
        own_queues_.prepare(source, uri, [this, &source, &end, check](const auto&) {
            declare(source, end, true, check);
        });
    }

    /// A stream remembers offsets by consumer tag, so such a consumer needs a tag of its own.
    Bytes consumer_tag() const {
        if (!settings_.consumer_name.empty() ||
            !settings_.consumer_arguments.find("x-stream-automatic-offset-tracking"))
            return settings_.consumer_name;
        const LinkId& id = context_.status.id;
        const ShovelEnd& to = settings_.destination;
        const Bytes identity = fmt::format(
            "{}\n{}\n{}\n{}\n{}\n{}\n{}",
            cluster_name_,
            id.vhost,
            id.name,
            to.uris.front().shown,
            to.queue.value_or(""),
            to.exchange.value_or(""),
            to.exchange_key.value_or(""));
        const Bytes name = percent_encoded(id.name).substr(0, 200);
        return fmt::format("shovel-{}-{:08x}", name, storage::crc32c(0, identity));
    }

    void rewind(ByteView cause) {
        if (transfer().position().progress().offset > 0)
            context_.warn(
                fmt::format(
                    "the stream '{}' {}; the shovel continues with its oldest message, and may "
                    "repeat "
                    "messages",
                    settings_.source.queue.value_or(""),
                    cause));
        transfer().position().rewind();
    }

    /// Makes sure that the offset belongs to the stream that has this name now. Does nothing at a
    /// remote queue.
    void check_stream(AmqpEndpoint& source, const LinkUri& uri, const Step& done) {
        const Bytes name = settings_.source.queue.value_or("");
        const auto failed = [this, done](const EndpointError& error) {
            if (error.code != 406 || error.text.find(kOffsetKey) == std::string::npos)
                return bridge_->fail_source(error.text);
            transfer().position().forget_stream();
            done();
        };
        reader_ =
            std::make_shared<StreamSource>(context_.endpoints, source, kSetupChannel, name, failed);
        const auto on_uid = [this, alive = std::weak_ptr(reader_), done](std::int64_t uid) {
            if (alive.expired()) return;
            const std::int64_t old = std::exchange(context_.progress.stream_uid, uid);
            if (old != 0 && uid != 0 && old != uid) rewind("was replaced");
            if (old == 0 && uid != 0) transfer().position().doubt_queue();
            check_mark([this, done] { find_end(done); });
        };
        if (!uri.local) return on_uid(0);
        context_.ask_core([on_uid, name, vhost = uri.url.virtual_host](const Core& core) {
            return std::bind_front(on_uid, local_stream_uid(core.topology(), vhost, name));
        });
    }

    /// Version 0.3.0 stored an offset without a mark, so only the stream's length can be checked.
    void check_mark(const Step& done) {
        const TransferProgress& progress = transfer().position().progress();
        if (progress.offset.value_or(0) == 0) return done();
        const std::optional<StreamMark> mark = progress.mark;
        const std::int64_t offset = mark ? mark->offset : progress.offset.value_or(0) - 1;
        reader_->find(offset, [this, mark, offset, done](std::optional<StreamMark> found) {
            if (!found || (mark && found != mark))
                rewind(
                    fmt::format(
                        "lacks the message that was read at offset {}, so it was replaced, "
                        "restored "
                        "or cut by its retention",
                        offset));
            done();
        });
    }

    /// With queue-length, a stream is copied up to its present last message.
    void find_end(const Step& done) {
        if (!ends_at_last_offset() || transfer().position().progress().remaining) return done();
        reader_->find_last([this, done](std::optional<StreamMark> last) {
            last ? transfer().position().set_last_offset(last->offset)
                 : transfer().position().set_remaining(0);
            done();
        });
    }

    void prepare_destination(
        AmqpEndpoint& destination, const LinkUri& uri, const std::function<void()>& ready) {
        details_["dest_uri"] = uri.shown;
        added_headers_ = forward_headers();
        if (!settings_.destination.queue) return ready();
        declare(destination, settings_.destination, true, [ready](const auto&) { ready(); });
    }

    amqp::Table forward_headers() const {
        amqp::Table headers;
        if (!settings_.forward_headers) return headers;
        const LinkStatus& status = context_.status;
        const bool is_local = settings_.destination.protocol == "local";
        amqp::Table entry;
        entry.add_string(is_local ? ShortView("x-opt-shovelled-by") : "shovelled-by", cluster_name_)
            .add_string(is_local ? ShortView("x-opt-shovel-type") : "shovel-type", "dynamic")
            .add_string(is_local ? ShortView("x-opt-shovel-name") : "shovel-name", status.id.name);
        if (is_local) return entry;
        entry.add_string("shovel-vhost", status.id.vhost);
        for (const auto& [field, value] : details_) {
            Bytes name = field;
            std::ranges::replace(name, '_', '-');
            if (!name.ends_with("protocol")) entry.add_string(ShortView::asserted(name), value);
        }
        Bytes elements;
        amqp::append_value(elements, {'F', entry.bytes()});
        return headers.add_value("x-shovelled", {'A', elements});
    }

    static amqp::TableView headers_in(ByteView properties) {
        return amqp::TableView(amqp::Properties(properties).headers().value_or(""));
    }

    void rewrite(CarriedMessage& message) const {
        const ShovelEnd& to = settings_.destination;
        if (to.queue || to.exchange)
            message.original_exchange = std::exchange(message.exchange, to.exchange.value_or(""));
        if (const auto& key = to.queue ? to.queue : to.exchange_key)
            message.original_routing_key = std::exchange(message.routing_key, *key);
        const bool adds_headers = settings_.forward_headers || settings_.timestamp_header;
        const bool names_queue = to.queue || (to.exchange == "" && to.exchange_key);
        const bool has_copies = names_queue && headers_in(message.properties).find("CC");
        if (!adds_headers && !has_copies && settings_.publish_properties.empty()) return;
        const Bytes& original = message.original_properties.emplace(std::move(message.properties));
        amqp::PropertiesBuilder properties{amqp::Properties(original)};
        if (has_copies) properties.set_headers(without_copy_keys(headers_in(original)));
        overwrite_properties(properties, settings_.publish_properties);
        message.properties = properties.build();
        if (!adds_headers) return;
        amqp::Table added = added_headers_;
        if (settings_.timestamp_header)
            added.add_long(
                "x-shovelled-timestamp", context_.endpoints.clock.now().wall.count() / 1000);
        const amqp::Properties old(message.properties);
        const amqp::TableView headers = headers_in(message.properties);
        message.properties =
            amqp::PropertiesBuilder(old).set_headers(merge_headers(headers, added)).build();
    }

    LinkContext& context_;
    const ShovelSettings settings_;
    const Bytes cluster_name_;
    /// These describe the two ends, for the status and the forward headers.
    LinkDetails details_;
    amqp::Table added_headers_;
    /// These lack the filter if the shovel applies it.
    amqp::Table consumer_arguments_;
    std::optional<StreamFilter> filter_;
    OwnQueues own_queues_;
    /// It exists from prepare_source() until the source is lost.
    std::shared_ptr<StreamSource> reader_;
    // These two are empty once the shovel retires.
    std::optional<Parking> parking_;
    std::optional<Bridge> bridge_;
};

/// The count of remaining messages stays valid when credentials, the destination or the prefetch change.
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

/// The URI is no part of this, because the shovel checks the stream itself (see check_stream).
Bytes shovel_stream(const ShovelSettings& settings) {
    const auto start = settings.consumer_arguments.find(kOffsetKey).value_or(amqp::FieldValue{});
    const Bytes from = start.string() == "next" ? Bytes() : percent_encoded(start.raw);
    return fmt::format("{} {}", settings.source.queue.value_or(""), from);
}

}  // namespace

void plan_shovels(const LinkPlanning& planning, std::vector<LinkPlan>& plans) {
    const auto add = [&](const VhostParameter& parameter, const Bytes& value) {
        ShovelSettings settings = read_shovel_settings(
            parse_nested_json(value), parameter.name, planning.features.shovels_predeclared);
        LinkPlan& plan = plans.emplace_back();
        plan.id = {parameter.component, parameter.vhost, parameter.name};
        plan.settings = value;
        plan.source = shovel_source(settings);
        plan.stream = shovel_stream(settings);
        plan.is_finite = settings.delete_after || settings.delete_after_queue_length;
        plan.parameters = {parameter};
        plan.fault = settings.check.fault + settings.check.unsupported;
        for (ShovelEnd* const end : {&settings.source, &settings.destination})
            prepare_uris(planning, plan.parameters, end->uris, plan);
        // The shovel's queue keeps its binding, so the broker would not check the tag again.
        if (settings.source.exchange == kEventExchange && plan.fault.empty())
            plan.fault = refusal_of_events(planning, settings.source.uris);
        LinkUri& reader = settings.parking_reader;
        reader.local = reader.has_vhost = true;
        reader.url.virtual_host = parameter.vhost;
        reader.shown = "amqp://";
        prepare_uris(planning, plan.parameters, {&reader, 1}, plan);
        settings.identity = planning.identity;
        plan.details = shovel_details(settings);
        plan.start = [settings = std::move(settings), cluster = planning.cluster_name](
                         LinkContext& context, const LinkPlan&) {
            return std::make_unique<Shovel>(context, settings, cluster);
        };
    };
    for_each_parameter(planning.topology, kShovelComponent, add);
}

ParameterCheck check_shovel(const VhostParameter& parameter, const boost::json::value& value) {
    ShovelSettings settings = read_shovel_settings(value, parameter.name, false);
    settings.check.reads_events = settings.source.exchange == kEventExchange &&
                                  std::ranges::any_of(settings.source.uris, &LinkUri::is_direct);
    return std::move(settings.check);
}

}  // namespace lvt::broker
