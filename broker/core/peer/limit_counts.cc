#include "broker/core/peer/limit_counts.h"

#include "protocol/base/byte_reader.h"
#include "protocol/base/byte_writer.h"

namespace lvt::broker {

std::uint64_t LimitCounts::of_vhost(ByteView name) const {
    const auto found = vhosts.find(name);
    return found == vhosts.end() ? 0 : found->second;
}

LimitCounts::OfUser LimitCounts::of_user(ByteView name) const {
    const auto found = users.find(name);
    return found == users.end() ? OfUser{} : found->second;
}

Bytes LimitCounts::encode() const {
    Bytes out;
    ByteWriter writer(out);
    writer.u32(static_cast<std::uint32_t>(vhosts.size()));
    for (const auto& [name, connections] : vhosts) {
        writer.long_string(name);
        writer.u64(connections);
    }
    writer.u32(static_cast<std::uint32_t>(users.size()));
    for (const auto& [name, counts] : users) {
        writer.long_string(name);
        writer.u64(counts.connections);
        writer.u64(counts.channels);
    }
    return out;
}

std::optional<LimitCounts> LimitCounts::decode(ByteView bytes) {
    ByteReader in(bytes);
    LimitCounts out;
    for (std::uint32_t left = in.u32(); left > 0 && in.ok(); --left) {
        const Bytes name(in.long_string());
        out.vhosts[name] = in.u64();
    }
    for (std::uint32_t left = in.u32(); left > 0 && in.ok(); --left) {
        OfUser& counts = out.users[Bytes(in.long_string())];
        counts.connections = in.u64();
        counts.channels = in.u64();
    }
    if (!in.ok() || !in.done()) return std::nullopt;
    return out;
}

}  // namespace lvt::broker
