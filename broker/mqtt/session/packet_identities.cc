#include "broker/mqtt/session/packet_identities.h"

#include "protocol/base/byte_reader.h"
#include "protocol/base/byte_writer.h"
#include "protocol/base/fnv_hash.h"

namespace lvt::broker::mqtt {
namespace {

/// This is the finaliser of SplitMix64, which maps different numbers to different results.
std::uint64_t scrambled(std::uint64_t value) {
    value = (value ^ value >> 30) * 0xbf58476d1ce4e5b9;
    value = (value ^ value >> 27) * 0x94d049bb133111eb;
    return value ^ value >> 31;
}

}  // namespace

std::optional<PacketIdentities> PacketIdentities::decode(ByteView bytes) {
    ByteReader in(bytes);
    PacketIdentities out(in.u64());
    while (in.ok() && !in.rest().empty()) {
        const PacketId id = in.u16();
        out.releases_[id] = in.u32();
    }
    return in.ok() ? std::optional(std::move(out)) : std::nullopt;
}

Bytes PacketIdentities::encode() const {
    Bytes out;
    ByteWriter writer(out);
    writer.u64(salt_);
    for (const auto& [id, count] : releases_) {
        writer.u16(id);
        writer.u32(count);
    }
    return out;
}

std::uint64_t PacketIdentities::of(const PublishPacket& packet) const {
    const std::uint64_t hash =
        scrambled(salt_ + (std::uint64_t{releases_of(packet.id)} << 16 | packet.id));
    // A device that has lost its own state may reuse an ID without having released it.
    const std::uint64_t with_content = fnv1a(fnv1a(hash, packet.topic), packet.payload);
    return (scrambled(with_content + packet.payload.size()) >> 3 | 1) << 1;
}

void PacketIdentities::release(PacketId id) {
    const std::uint32_t before = releases_of(id);
    if (id < UINT16_MAX) {
        const auto next = releases_.try_emplace(static_cast<PacketId>(id + 1), before).first;
        if (next->second == before + 1) releases_.erase(next);
    }
    const auto own = releases_.insert_or_assign(id, before + 1).first;
    if (own != releases_.begin() && std::prev(own)->second == own->second) releases_.erase(own);
}

}  // namespace lvt::broker::mqtt
