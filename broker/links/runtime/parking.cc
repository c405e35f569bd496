#include "broker/links/runtime/parking.h"

#include "broker/core/api/queue_names.h"
#include "broker/core/core.h"
#include "broker/core/topology/topology.h"
#include "broker/links/transfer/carried_message.h"
#include "protocol/amqp/properties.h"
#include "storage/crc32c.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

namespace {

constexpr Milliseconds kParkedCountInterval{1000};
constexpr Milliseconds kParkedDelayMin{5000};
constexpr Milliseconds kParkedDelayMax{300'000};
constexpr std::uint16_t kParkedPrefetch = 16;
constexpr std::size_t kShortStringMax = 255;
/// A client can publish only its own user_id, so it cannot send messages with the link's access.
constexpr ByteView kParkedUserId = "(parked by a link)";

/// A federation link has an ID for operators, and a shovel a name.
Bytes parking_queue_name(const LinkStatus& link) {
    const auto id = link.details.find("id");
    Bytes name = link.id.kind + "-parked." + (id == link.details.end() ? link.id.name : id->second);
    if (name.size() <= kShortStringMax) return name;
    std::size_t kept = kShortStringMax - 9;
    while (kept > 0 && (static_cast<unsigned char>(name[kept]) & 0xC0U) == 0x80U) --kept;
    return fmt::format("{}.{:08x}", name.substr(0, kept), storage::crc32c(0, link.id.name));
}

/// The properties travel in a header, because `expiration` and `CC` must have no effect here.
CarriedMessage wrap_parked(const CarriedMessage& message, const Bytes& queue, ByteView reason) {
    const Bytes kept = message.original_properties.value_or(message.properties);
    amqp::Table headers;
    headers.add_string("x-parked-reason", reason)
        .add_string("x-parked-exchange", message.original_exchange.value_or(message.exchange))
        .add_string(
            "x-parked-routing-key", message.original_routing_key.value_or(message.routing_key))
        .add_value("x-parked-properties", {'x', kept});
    amqp::PropertiesBuilder properties;
    properties.set_headers(headers)
        .set_delivery_mode(amqp::kPersistent)
        .set_text(amqp::property::kUserId, kParkedUserId);
    const amqp::Properties original(kept);
    if (const auto id = original.message_id())
        properties.set_text(amqp::property::kMessageId, ShortView::asserted(*id));
    if (const auto type = original.content_type())
        properties.set_text(amqp::property::kContentType, ShortView::asserted(*type));
    CarriedMessage wrapped{{{}, queue, properties.build(), {}}};
    wrapped.body_on_disk = message.body_on_disk;
    if (!wrapped.body_on_disk) wrapped.body = message.body;
    return wrapped;
}

/// Returns false if no link has parked the message.
bool unwrap_parked(CarriedMessage& message) {
    const amqp::Properties wrapper(message.properties);
    const amqp::TableView headers(wrapper.headers().value_or(""));
    const auto text = [&](ByteView name) {
        return Bytes(headers.find(name).value_or(amqp::FieldValue{}).string().value_or(""));
    };
    Bytes exchange = text("x-parked-exchange");
    Bytes key = text("x-parked-routing-key");
    Bytes properties = text("x-parked-properties");
    if (wrapper.user_id() != kParkedUserId || exchange.size() > kShortStringMax ||
        key.size() > kShortStringMax || amqp::Properties::validate(properties).has_error())
        return false;
    message.exchange = std::move(exchange);
    message.routing_key = std::move(key);
    message.properties = std::move(properties);
    return true;
}

}  // namespace

/// One retry takes each message that is parked at its start, and parks it again if it is refused.
struct Parking::Retry {
    explicit Retry(LinkContext given) : context(std::move(given)) {}

    LinkContext context;
    std::optional<Bridge> bridge;
    std::uint64_t parked_again = 0;
    bool finished = false;
};

Parking::Parking(
    LinkContext& context, BridgeOptions link, LinkUri reader,
    std::function<void(CarriedMessage&)> readdress)
    : context_(context),
      link_(std::move(link)),
      reader_(std::move(reader)),
      readdress_(std::move(readdress)),
      queue_(parking_queue_name(context.status)),
      retry_delay_(kParkedDelayMin) {
    here_.local = here_.has_vhost = here_.lifts_size_limit = true;
    here_.url.virtual_host = context.status.id.vhost;
    here_.shown = "amqp://";
    context.ask_core([this, vhost = context.status.id.vhost, name = queue_](const Core& core) {
        const VirtualHost* const found = core.topology().find_vhost(vhost);
        const bool exists = found && found->find_queue(name);
        return [this, exists] { exists_ = exists_ || exists; };
    });
}

Parking::~Parking() = default;

std::uint64_t Parking::count() const {
    return ready_ + (retry_ ? retry_->context.status.pending : 0);
}

std::string Parking::warning() const {
    if (count() == 0) return {};
    const std::string error = retry_ ? retry_->context.status.error : "";
    return fmt::format(
        "undeliverable messages are parked in the queue '{}': {}{}",
        queue_,
        count(),
        error.empty() ? "" : "; their retry fails: " + error);
}

void Parking::park(const CarriedMessage& message, const std::string& reason, Bridge::Parked done) {
    add_job(message, reason, [this, reason, done = std::move(done)](const std::string& error) {
        if (error.empty()) context_.warn(fmt::format("{}; it is parked in '{}'", reason, queue_));
        done(error);
    });
}

void Parking::add_job(
    const CarriedMessage& message, const std::string& reason, Bridge::Parked done) {
    jobs_.push_back({wrap_parked(message, queue_, reason), std::move(done), now()});
    if (count() == 0 && !retry_) {
        retry_delay_ = kParkedDelayMin;
        retry_at_ = now() + retry_delay_;
    }
    work();
}

bool Parking::wind_down() { return !retry_ || !retry_->bridge || retry_->bridge->wind_down(); }

void Parking::refresh() {
    if (retry_ && retry_->finished) {
        const std::uint64_t delivered = retry_->context.status.forwarded - retry_->parked_again;
        retry_delay_ =
            delivered > 0 ? kParkedDelayMin : std::min(2 * retry_delay_, kParkedDelayMax);
        retry_at_ = now() + retry_delay_;
        count_at_ = now();
        retry_.reset();
    }
    if (retry_) retry_->bridge->refresh();
    for (Job& job : jobs_) {
        if (job.message.body.empty() || now() < job.since + kParkedCountInterval) continue;
        job.since = now();
        spill_body(job.message, spill_file_);
    }
    work();
}

void Parking::work() {
    const bool counts = exists_ && now() >= count_at_;
    if (busy_ || (jobs_.empty() && !counts)) return;
    if (open_) return jobs_.empty() ? ask_count() : store_first();
    if (endpoint_) return;
    const auto on_open = [this] {
        open_ = true;
        work();
    };
    const auto on_failed = [this](const EndpointError& error) {
        endpoint_.reset();
        open_ = busy_ = false;
        count_at_ = now() + kParkedCountInterval;
        if (!jobs_.empty()) end_job(error.text);
    };
    endpoint_ = std::make_unique<AmqpEndpoint>(
        context_.endpoints, here_, link_.name, AmqpEndpoint::Events{on_open, on_failed});
}

/// Each message declares the queue, because an operator may have deleted it.
void Parking::store_first() {
    busy_ = true;
    amqp::QueueDeclare declare{.queue = queue_, .durable = true};
    declare.arguments.add_string("x-queue-type", "quorum")
        .add_string(kPurposeArgument, kParkingPurpose)
        .add_string("x-overflow", "reject-publish")
        .add_long("x-delivery-limit", -1);
    endpoint_->call_all(
        kTransferChannel, {declare, amqp::ConfirmSelect{}}, [this](const EndpointError* error) {
            if (error) return end_job(error->text);
            exists_ = true;
            // The job keeps no copy while it waits for the confirm.
            CarriedMessage message = std::exchange(jobs_.front().message, {});
            if (!load_body(message)) return end_job("its body cannot be read from disk");
            const auto returned = std::make_shared<bool>(false);
            ChannelEvents events;
            events.on_return = [returned](CarriedMessage&&) { *returned = true; };
            events.on_confirm = [this, returned](std::uint64_t, bool, bool accepted) {
                end_job(accepted && !*returned ? "" : "the queue is full or unavailable");
            };
            events.on_closed = [this](const EndpointError& closed) { end_job(closed.text); };
            endpoint_->listen(kTransferChannel, std::move(events));
            endpoint_->publish(kTransferChannel, message, true);
        });
}

void Parking::end_job(const std::string& error) {
    if (endpoint_) endpoint_->listen(kTransferChannel, {});
    busy_ = false;
    if (error.empty()) ++ready_;
    const Bridge::Parked done = std::move(jobs_.front().done);
    jobs_.pop_front();
    done(error.empty() ? error : fmt::format("it cannot be parked in '{}': {}", queue_, error));
    work();
}

void Parking::ask_count() {
    busy_ = true;
    const amqp::QueueDeclare passive{.queue = queue_, .passive = true};
    endpoint_->call(kTransferChannel, passive, [this](const AmqpEndpoint::Reply& reply) {
        busy_ = false;
        count_at_ = now() + kParkedCountInterval;
        if (reply.has_value()) {
            ready_ = std::get<amqp::QueueDeclareOk>(*reply).message_count;
            if (ready_ > 0 && !retry_ && now() >= retry_at_) start_retry();
        } else if (reply.error().text.find("no queue") != std::string::npos) {
            exists_ = open_ = false;
            ready_ = 0;
            retry_.reset();
            endpoint_.reset();
        }
        work();
    });
}

void Parking::start_retry() {
    retry_ =
        std::make_unique<Retry>(LinkContext{context_.endpoints, context_.source_turns, {}, {}});
    retry_->context.status.id = context_.status.id;
    retry_->context.ask_core = context_.ask_core;
    retry_->context.progress.transfer.remaining = ready_;
    retry_->context.finish = [this] { retry_->finished = true; };
    BridgeOptions options = link_;
    options.source_uris = {reader_};
    options.reconnect_delay = std::max(link_.reconnect_delay, kParkedCountInterval);
    options.connects_early = options.paused = false;
    options.transfer = {};
    options.transfer.prefetch = kParkedPrefetch;
    options.transfer.mandatory = link_.transfer.mandatory;
    options.transfer.may_be_stream = false;
    options.transfer.rewrite = [this](CarriedMessage& message) {
        if (unwrap_parked(message)) {
            if (readdress_) readdress_(message);
            return true;
        }
        context_.warn(fmt::format("a message in '{}' that no link parked is dropped", queue_));
        return false;
    };
    options.prepare_source = [this](AmqpEndpoint&, const LinkUri&, const auto& ready) {
        ready(Subscription{queue_});
    };
    options.prepare_destination = nullptr;
    options.on_source_lost = nullptr;
    options.parks_unroutable = options.parks_at_once = true;
    options.park = [this](const auto& message, const std::string& reason, const auto& done) {
        add_job(message, reason, [this, done](const std::string& error) {
            if (retry_ && error.empty()) ++retry_->parked_again;
            done(error);
        });
    };
    retry_->bridge.emplace(retry_->context, std::move(options));
}

}  // namespace lvt::broker
