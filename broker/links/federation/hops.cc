#include "broker/links/federation/hops.h"

#include "protocol/amqp/properties.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

constexpr ByteView kReceivedFrom = "x-received-from";
constexpr ByteView kBoundFrom = "x-bound-from";

using HopList = std::vector<amqp::FieldValue>;

/// Clients can put anything into the field, so a value of another type counts as no hop.
HopList hops_in(amqp::TableView table, ByteView field) {
    HopList hops;
    const auto value = table.find(field);
    if (const auto array = value ? value->array() : std::nullopt)
        amqp::ArrayView(*array).for_each([&](const amqp::FieldValue& hop) { hops.push_back(hop); });
    return hops;
}

amqp::FieldValue field_of_hop(const amqp::FieldValue& hop, ByteView name) {
    return amqp::TableView(hop.table().value_or("")).find(name).value_or(amqp::FieldValue());
}

bool has_visited(const HopList& hops, ByteView cluster_name, ByteView vhost) {
    return std::ranges::any_of(hops, [&](const amqp::FieldValue& hop) {
        return field_of_hop(hop, "cluster-name").string() == cluster_name &&
               field_of_hop(hop, "vhost").string() == vhost;
    });
}

amqp::Table table_without(amqp::TableView table, std::initializer_list<ByteView> names) {
    amqp::Table out;
    for (const auto& entry : table)
        if (std::ranges::find(names, entry.first) == names.end())
            out.add_value(entry.first, entry.second);
    return out;
}

void add_hops(
    amqp::Table& table, ByteView field, const amqp::Table& latest, const HopList& earlier) {
    Bytes array;
    amqp::append_value(array, {'F', latest.bytes()});
    for (const amqp::FieldValue& hop : earlier) amqp::append_value(array, hop);
    table.add_value(ShortView::asserted(field), {'A', array});
}

amqp::TableView carried_headers(const CarriedMessage& message) {
    return amqp::TableView(amqp::Properties(message.properties).headers().value_or(""));
}

void replace_headers(CarriedMessage& message, const amqp::Table& headers, const Upstream& from) {
    amqp::PropertiesBuilder properties((amqp::Properties(message.properties)));
    properties.set_headers(headers);
    if (!from.trust_user_id) properties.clear(amqp::property::kUserId);
    message.properties = properties.build();
}

}  // namespace

UpstreamPeer::UpstreamPeer(const AmqpEndpoint& endpoint, const LinkUri& connected_to)
    : uri(connected_to) {
    if (const auto name = endpoint.server_properties().find("cluster_name"))
        cluster_name = name->string().value_or("");
}

bool forward_to_exchange(
    const FederationTarget& target, const UpstreamPeer& peer, CarriedMessage& message) {
    const amqp::TableView old = carried_headers(message);
    const HopList hops = hops_in(old, kReceivedFrom);
    // The upstream has made the same check, unless it lacks the type x-federation-upstream.
    if (std::ssize(hops) >= target.upstream->max_hops ||
        has_visited(hops, target.cluster_name, target.vhost))
        return false;
    amqp::Table hop;
    hop.add_string("uri", peer.uri.shown)
        .add_string("exchange", target.upstream_name)
        .add_bool("redelivered", message.redelivered)
        .add_string("cluster-name", peer.cluster_name)
        .add_string("vhost", peer.uri.url.virtual_host);
    amqp::Table headers = table_without(old, {kReceivedFrom});
    add_hops(headers, kReceivedFrom, hop, hops);
    replace_headers(message, headers, *target.upstream);
    message.exchange = target.name;
    return true;
}

void forward_to_queue(
    const FederationTarget& target, const UpstreamPeer& peer, CarriedMessage& message) {
    const amqp::TableView old = carried_headers(message);
    HopList hops = hops_in(old, kReceivedFrom);
    // The default exchange would route a copy to each queue that CC names.
    amqp::Table headers = table_without(old, {kReceivedFrom, "CC"});
    if (const auto copies = old.find("CC")) headers.add_value("x-original-cc", *copies);
    if (hops.empty()) {
        headers = table_without(headers.view(), {"x-original-exchange", "x-original-routing-key"});
        headers.add_string("x-original-exchange", message.exchange)
            .add_string("x-original-routing-key", message.routing_key);
    }
    // A message may move back and forth, so each queue has one entry with a count.
    std::int64_t visits = 0;
    std::erase_if(hops, [&](const amqp::FieldValue& hop) {
        const bool same = field_of_hop(hop, "uri").string() == peer.uri.shown &&
                          field_of_hop(hop, "queue").string() == target.upstream_name;
        if (same) visits = field_of_hop(hop, "visit-count").integer().value_or(0);
        return same;
    });
    amqp::Table hop;
    hop.add_string("uri", peer.uri.shown)
        .add_string("queue", target.upstream_name)
        .add_bool("redelivered", message.redelivered)
        .add_long("visit-count", std::clamp<std::int64_t>(visits, 0, INT64_MAX - 1) + 1);
    add_hops(headers, kReceivedFrom, hop, hops);
    replace_headers(message, headers, *target.upstream);
    message.exchange.clear();
    message.routing_key = target.name;
}

std::optional<amqp::Table> forward_binding(
    const FederationTarget& target, const UpstreamPeer& peer, ByteView suffix,
    amqp::TableView arguments) {
    const HopList hops = hops_in(arguments, kBoundFrom);
    std::int64_t left = target.upstream->max_hops;
    if (!hops.empty()) {
        const std::int64_t before = field_of_hop(hops.front(), "hops").integer().value_or(0);
        if (before <= 1 || has_visited(hops, peer.cluster_name, peer.uri.url.virtual_host))
            return std::nullopt;
        left = std::min(left, before - 1);
    }
    // Older versions of RabbitMQ accept only a signed short here.
    const char count[] = {static_cast<char>(left >> 8), static_cast<char>(left & 0xFF)};
    amqp::Table hop;
    hop.add_string("cluster-name", target.cluster_name)
        .add_string("vhost", target.vhost)
        .add_string("exchange", fmt::format("{}:{}{}", target.vhost, target.name, suffix))
        .add_value("hops", {'s', ByteView(count, sizeof count)});
    amqp::Table out = table_without(arguments, {kBoundFrom});
    add_hops(out, kBoundFrom, hop, hops);
    return out;
}

}  // namespace lvt::broker
