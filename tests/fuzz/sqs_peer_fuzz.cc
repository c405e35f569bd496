// What an SQS endpoint gets from another node: it is rejected, or survives a round trip.
#include "broker/sqs/wire/peer_message.h"
#include "protocol/base/assert.h"

#include <cstddef>
#include <cstdint>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const lvt::ByteView bytes(reinterpret_cast<const char*>(data), size);
    const auto message = lvt::sqs::decode_peer_message(bytes);
    if (!message) return 0;
    const auto encode = [number = message->number](const auto& body) {
        return lvt::sqs::encode_peer_message(number, body);
    };
    const lvt::Bytes encoded = std::visit(encode, message->body);
    const auto again = lvt::sqs::decode_peer_message(encoded);
    ASSERT(encoded.size() == size && again && std::visit(encode, again->body) == encoded);
    return 0;
}
