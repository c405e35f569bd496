#include "broker/transfer/amqp/carried_message.h"

#include "protocol/amqp/properties.h"
#include "storage/crc32c.h"

namespace lvt::broker {

std::optional<std::int64_t> stream_offset_of(const CarriedMessage& message) {
    const auto headers = amqp::Properties(message.properties).headers();
    const auto field = headers ? amqp::TableView(*headers).find(kOffsetKey) : std::nullopt;
    const auto offset = field ? field->integer() : std::nullopt;
    return offset && *offset >= 0 && *offset < INT64_MAX ? offset : std::nullopt;
}

std::uint32_t checksum_of(const CarriedMessage& message) {
    const std::uint32_t key = storage::crc32c(0, message.routing_key);
    return storage::crc32c(storage::crc32c(key, message.properties), message.body);
}

std::size_t delivery_hash_of(const CarriedMessage& message) {
    const amqp::Properties properties(message.properties);
    const amqp::Table headers =
        without_field(amqp::TableView(properties.headers().value_or("")), "x-delivery-count");
    const Bytes head = message.exchange + '\0' + message.routing_key + '\0' +
                       amqp::PropertiesBuilder(properties).set_headers(headers).build();
    const std::hash<ByteView> hash;
    return hash(head) * 31 + hash(message.body);
}

amqp::Table without_field(amqp::TableView table, ByteView name) {
    amqp::Table out;
    for (const auto& [key, value] : table)
        if (key != name) out.add_value(key, value);
    return out;
}

amqp::Table without_offset(const amqp::Table& arguments) {
    return without_field(arguments.view(), kOffsetKey);
}

bool starts_at_end(const amqp::Table& arguments) {
    const auto offset = arguments.find(kOffsetKey);
    return !offset || offset->string() == "next" || offset->string() == "last";
}

}  // namespace lvt::broker
