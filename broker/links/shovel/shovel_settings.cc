#include "broker/links/shovel/shovel_settings.h"

#include "broker/links/shovel/shovel_properties.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

namespace {

/// Returns the key under which a setting is given, since some had no prefix before RabbitMQ 3.7.
Bytes spelling(ParameterReader& reader, ByteView prefix, ByteView old_key) {
    const Bytes key = Bytes(prefix).append(old_key);
    const bool has_old = reader.find(old_key) != nullptr;
    return reader.find(key) || !has_old ? key : Bytes(old_key);
}

ShovelEnd read_shovel_end(ParameterReader& reader, const Bytes& prefix, bool predeclared) {
    ShovelEnd end;
    const std::initializer_list<ByteView> protocols{"amqp091", "amqp10", "local"};
    end.protocol = protocols.begin()[reader.choice(prefix + "protocol", protocols)];
    if (end.protocol == "amqp10") return end;
    end.uris = reader.uris(prefix + "uri", "/");
    end.queue = reader.text(prefix + "queue");
    end.queue_arguments = reader.table(prefix + "queue-args");
    end.exchange = reader.text(prefix + "exchange");
    end.exchange_key = reader.text(prefix + "exchange-key");
    end.predeclared = reader.flag(prefix + "predeclared").value_or(predeclared);
    if (end.queue && end.exchange)
        reader.refuse(fmt::format("Cannot specify '{0}exchange' and '{0}queue'", prefix));
    if (end.queue && end.queue->empty()) reader.refuse_value(prefix + "queue", "a queue's name");
    if (end.protocol == "local" && !std::ranges::all_of(end.uris, &LinkUri::local))
        reader.refuse(fmt::format("{0}uri must have no host if {0}protocol is local", prefix));
    return end;
}

void read_delete_after(ParameterReader& reader, ShovelSettings& settings) {
    const Bytes key = spelling(reader, "src-", "delete-after");
    const boost::json::value* const value = reader.find(key);
    if (!value || *value == "never") return;
    if (*value == "queue-length")
        settings.delete_after_queue_length = true;
    else if (value->is_number())
        settings.delete_after = reader.number(key, INT64_MAX);
    else
        reader.refuse_value(key, R"(a number, "never" or "queue-length")");
    if (settings.ack_mode != AckMode::no_ack) return;
    if (settings.delete_after)
        reader.refuse("Cannot specify 'no-ack' and numerical 'delete-after'");
    // Without acknowledgements, deliveries beyond the limit would be lost.
    settings.ack_mode = AckMode::on_publish;
}

bool is_same_vhost(const LinkUri& a, const LinkUri& b) {
    return a.local == b.local && a.url.virtual_host == b.url.virtual_host &&
           (a.local || (a.url.host == b.url.host && a.url.port == b.url.port));
}

/// Returns true if every message that the shovel publishes can return to its source.
bool feeds_itself(const ShovelEnd& from, const ShovelEnd& to) {
    const std::optional<Bytes>& to_queue = to.exchange == "" ? to.exchange_key : to.queue;
    // A message that is published by its original route arrives at the source again.
    const bool keeps_exchange = !to.queue && (!to.exchange || to.exchange == from.exchange);
    const bool keeps_key =
        !to.exchange_key || (from.exchange && to.exchange_key == from.exchange_key.value_or(""));
    const bool is_same = (from.queue && from.queue == to_queue) || (keeps_exchange && keeps_key);
    return is_same &&
           std::ranges::find_first_of(from.uris, to.uris, is_same_vhost) != from.uris.end();
}

}  // namespace

ShovelSettings read_shovel_settings(
    const boost::json::value& value, const Bytes& name, bool predeclared) {
    ParameterReader reader(value, name);
    ShovelSettings settings;
    settings.source = read_shovel_end(reader, "src-", predeclared);
    settings.destination = read_shovel_end(reader, "dest-", predeclared);
    if (settings.source.protocol == "amqp10" || settings.destination.protocol == "amqp10") {
        settings.check.unsupported = fmt::format(
            "{}-protocol amqp10 is not supported: shovels speak AMQP 0-9-1",
            settings.source.protocol == "amqp10" ? "src" : "dest");
        return settings;
    }
    if (value.is_object() && !reader.find("src-queue") && !reader.find("src-exchange"))
        reader.refuse("Must specify 'src-exchange' or 'src-queue'");
    settings.consumer_arguments = reader.table("src-consumer-args");
    settings.consumer_name = reader.text("src-consumer-name").value_or("");
    settings.prefetch = static_cast<std::uint16_t>(
        reader.number(spelling(reader, "src-", "prefetch-count"), UINT16_MAX).value_or(1000));
    settings.ack_mode = reader.ack_mode();
    settings.reconnect_delay = reader.reconnect_delay();
    read_delete_after(reader, settings);
    const Bytes properties_key = spelling(reader, "dest-", "publish-properties");
    settings.publish_properties = reader.table(properties_key);
    amqp::PropertiesBuilder trial;
    if (const Bytes fault = overwrite_properties(trial, settings.publish_properties);
        !fault.empty())
        reader.refuse(fmt::format("{}: {}", properties_key, fault));
    settings.forward_headers =
        reader.flag(spelling(reader, "dest-", "add-forward-headers")).value_or(false);
    settings.timestamp_header =
        reader.flag(spelling(reader, "dest-", "add-timestamp-header")).value_or(false);
    settings.undeliverable =
        static_cast<Undeliverable>(reader.choice("dest-unroutable", {"park", "keep", "drop"}));
    const bool has_duration = reader.find("src-delete-after-duration") != nullptr;
    settings.check = reader.finish();
    if (has_duration)
        settings.check.unsupported =
            "src-delete-after-duration is not supported: delete the shovel when its time is over";
    const bool ends = settings.delete_after || settings.delete_after_queue_length;
    if (!ends && feeds_itself(settings.source, settings.destination))
        settings.check.unsupported =
            "the shovel's destination is its source, so it would forward messages endlessly";
    return settings;
}

}  // namespace lvt::broker
