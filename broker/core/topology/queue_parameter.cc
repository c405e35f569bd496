#include "broker/core/topology/queue_parameter.h"

#include "protocol/base/parse_number.h"

#include <array>
#include <charconv>
#include <string>

namespace lvt::broker {

namespace {

/// The index is a QueueParameter. The prefixes are frozen, because stored data contains them.
constexpr std::array<ByteView, 3> kPrefixes{
    ByteView("\0ttl\0", 5), ByteView("\0paused\0", 8), ByteView("\0maker\0", 7)};

}  // namespace

Bytes queue_parameter_name(QueueParameter parameter, storage::QueueUid queue) {
    return Bytes(kPrefixes[static_cast<std::size_t>(parameter)]) + std::to_string(queue.value());
}

std::optional<QueueParameterName> read_queue_parameter_name(ByteView global_name) {
    for (const QueueParameter parameter : kQueueParameters) {
        const ByteView prefix = kPrefixes[static_cast<std::size_t>(parameter)];
        if (!global_name.starts_with(prefix)) continue;
        const ByteView number = global_name.substr(prefix.size());
        std::uint64_t uid = 0;
        const char* const end = number.data() + number.size();
        const auto [read, error] = std::from_chars(number.data(), end, uid);
        if (error != std::errc{} || read != end) return std::nullopt;
        return QueueParameterName{parameter, storage::QueueUid(uid)};
    }
    return std::nullopt;
}

constexpr ByteView kClosingPrefix("\0closed\0", 8);

Bytes closing_name(storage::QueueUid queue) {
    return Bytes(kClosingPrefix) + std::to_string(queue.value());
}

std::optional<storage::QueueUid> read_closing_name(ByteView global_name) {
    if (!global_name.starts_with(kClosingPrefix)) return std::nullopt;
    global_name.remove_prefix(kClosingPrefix.size());
    return storage::QueueUid(parse_number<std::uint64_t>(global_name).value_or(0));
}

}  // namespace lvt::broker
