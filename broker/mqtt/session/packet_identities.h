// PacketIdentities gives each QoS 2 publish of a persistent session a number that every connection
// of the session computes alike, so that queues recognise a packet that the client sends again.
//
// A client reuses its packet IDs. So the number also depends on how often the ID has been released,
// which the session stores before each PUBCOMP.
#pragma once

#include "broker/mqtt/codec.h"

#include <map>

namespace lvt::broker::mqtt {

class PacketIdentities {
public:
    /// `salt` must be random.
    explicit PacketIdentities(std::uint64_t salt) : salt_(salt) {}
    /// Returns nothing if the bytes are invalid.
    static std::optional<PacketIdentities> decode(ByteView bytes);
    Bytes encode() const;

    /// Returns an even number that is not 0.
    std::uint64_t of(const PublishPacket& packet) const;
    /// The next packet with this ID is another message.
    void release(PacketId id);
    /// The encoding grows with this number, which is large only if a client chooses IDs at random.
    std::size_t runs() const { return releases_.size(); }

private:
    std::uint32_t releases_of(PacketId id) const {
        return std::prev(releases_.upper_bound(id))->second;
    }

    std::uint64_t salt_;
    /// Each count holds from its ID up to the next entry. Neighbours have different counts.
    std::map<PacketId, std::uint32_t> releases_{{0, 0}};
};

}  // namespace lvt::broker::mqtt
