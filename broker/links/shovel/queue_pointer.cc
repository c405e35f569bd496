#include "broker/links/shovel/queue_pointer.h"

#include "broker/core/api/link_queues.h"
#include "broker/core/matching/consistent_hash.h"
#include "broker/core/topology/topology.h"

#include <fmt/format.h>

namespace lvt::broker {

/// The result must stay the same in later versions. It depends on the binding and the queue's arguments,
/// because a broker without data could not correct earlier ones. It is short, because an error has 255 bytes.
Bytes queue_pointer_name(
    const Bytes& broker, const LinkId& shovel, const Bytes& exchange, const Bytes& key,
    const amqp::Table& arguments) {
    // A client could point at a queue of its own first, and read the events without the tag.
    if (exchange == kEventExchange || broker.empty()) return {};
    Bytes identity;
    for (const Bytes& part :
         {broker, shovel.vhost, shovel.name, exchange, key, Bytes(arguments.bytes())})
        identity += fmt::format("{}:{}", part.size(), part);
    return fmt::format("{}{:016x}", kShovelPointerPrefix, hash_of(identity));
}

amqp::ExchangeDeclare queue_pointer(const Bytes& name, const Bytes& shovel, const Bytes& queue) {
    amqp::ExchangeDeclare method{
        .exchange = name, .type = "fanout", .durable = true, .auto_delete = true, .internal = true};
    method.arguments.add_string("alternate-exchange", queue)
        .add_string(kShovelNameArgument, shovel);
    return method;
}

std::optional<Bytes> queue_pointed_at(const EndpointError& error) {
    constexpr ByteView kBeforeName = "but current is '";
    const std::size_t at = error.text.rfind(kBeforeName);
    if (error.code != 406 || at == Bytes::npos) return std::nullopt;
    const ByteView quoted = ByteView(error.text).substr(at + kBeforeName.size());
    if (!quoted.starts_with(kShovelQueuePrefix) || !quoted.ends_with('\'')) return std::nullopt;
    return Bytes(quoted.substr(0, quoted.size() - 1));
}

}  // namespace lvt::broker
