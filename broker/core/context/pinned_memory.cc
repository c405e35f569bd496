#include "broker/core/context/pinned_memory.h"

#include "protocol/base/heap_size.h"

#include <fmt/format.h>

namespace lvt::broker {

namespace {

// test_memory_budget.py compares these sizes with the memory of a running broker. They include
// the small buffers that a client has after its first messages.
constexpr std::uint64_t kConnectionBytes = 3072;
constexpr std::uint64_t kTlsBytes = 24 * 1024;
constexpr std::uint64_t kChannelBytes = 2560;
constexpr std::uint64_t kConsumerBytes = 2048;

}  // namespace

amqp::AmqpResult<void> PinnedMemory::check_definitions(std::uint64_t bytes) const {
    if (limit_ == 0 || bytes == 0) return {};
    if (definition_bytes() + bytes <= limit_ - limit_ / 8 && counted() + bytes <= limit_) return {};
    return refusal(bytes);
}

amqp::AmqpResult<void> PinnedMemory::check_configured_definitions(std::uint64_t bytes) const {
    if (limit_ == 0 || bytes == 0 || counted() + bytes <= 3 * limit_) return {};
    return refusal(bytes);
}

amqp::AmqpResult<void> PinnedMemory::check_client(std::uint64_t bytes) const {
    if (bytes == 0 || fits(clients_, bytes)) return {};
    return refusal(bytes);
}

Bytes PinnedMemory::describe() const {
    return fmt::format(
        "vm_memory_high_watermark leaves {} bytes, of which definitions take {} (at most {}), "
        "clients {} and transactions {}{}",
        limit_,
        definition_bytes(),
        limit_ - limit_ / 8,
        clients_,
        transactions_,
        key_bytes() == 0 ? ""
                         : fmt::format(
                               "; retained messages and deduplication IDs take {} (at most {})",
                               key_bytes(),
                               key_bytes_max()));
}

amqp::AmqpError PinnedMemory::refusal(std::uint64_t bytes) const {
    return {
        amqp::ReplyCode::precondition_failed,
        fmt::format("no room for {} bytes more: {}", bytes, describe())};
}

std::uint64_t connection_size(const amqp::Table& client_properties, bool has_tls) {
    return kConnectionBytes + heap_size(client_properties.bytes()) + (has_tls ? kTlsBytes : 0);
}

std::uint64_t channel_size() { return kChannelBytes; }

std::uint64_t consumer_size(ByteView tag, const amqp::Table& arguments) {
    // The lane keeps the tag as a key, and as a part of the frame of a delivery.
    return kConsumerBytes + 3 * heap_size(tag) + heap_size(arguments.bytes());
}

}  // namespace lvt::broker
