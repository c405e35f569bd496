#include "broker/mqtt/session/packet_identities.h"

#include "storage/crc32c.h"

#include <gtest/gtest.h>

#include <random>
#include <set>

namespace lvt::broker::mqtt {
namespace {

PublishPacket packet_with(PacketId id) { return {"topic", 2, false, false, id, {}, "same"}; }

TEST(PacketIdentities, ChangeOnlyWithTheReleaseOfTheirOwnIdAndSurviveTheirEncoding) {
    constexpr PacketId kIds[] = {1, 2, 3, 4, 5, 9, UINT16_MAX - 1, UINT16_MAX};
    std::mt19937 random(1);
    PacketIdentities identities(7);
    std::map<PacketId, std::uint64_t> current;
    std::set<std::uint64_t> all;
    for (const PacketId id : kIds) all.insert(current[id] = identities.of(packet_with(id)));
    for (int step = 0; step < 2000; ++step) {
        const PacketId released = kIds[random() % std::size(kIds)];
        identities.release(released);
        identities = PacketIdentities::decode(identities.encode()).value();
        current[released] = identities.of(packet_with(released));
        ASSERT_TRUE(all.insert(current[released]).second);
        ASSERT_EQ(current[released] % 2, 0U);
        for (const PacketId id : kIds) ASSERT_EQ(identities.of(packet_with(id)), current[id]);
    }
}

TEST(PacketIdentities, DependOnEveryByteOfThePayload) {
    const PacketIdentities identities(7);
    std::set<std::uint64_t> all;
    for (std::size_t at = 0; at < 1000; ++at) {
        Bytes payload(1000, ' ');
        payload[at] = 'x';
        PublishPacket packet = packet_with(1);
        packet.payload = payload;
        ASSERT_TRUE(all.insert(identities.of(packet)).second) << at;
    }
}

TEST(PacketIdentities, DifferForRecordsThatEndWithTheirOwnChecksum) {
    const auto identity_of = [](Bytes record) {
        const std::uint32_t checksum = storage::crc32c(0, record);
        for (int shift = 0; shift < 32; shift += 8) record += static_cast<char>(checksum >> shift);
        PublishPacket packet = packet_with(1);
        packet.payload = record;
        return PacketIdentities(7).of(packet);
    };
    EXPECT_NE(identity_of("wind=04"), identity_of("wind=31"));
}

TEST(PacketIdentities, StaySmallForAClientThatCountsItsIdsUp) {
    PacketIdentities identities(7);
    for (std::uint32_t count = 0; count < 150'000; ++count) {
        identities.release(static_cast<PacketId>(count % UINT16_MAX + 1));
        ASSERT_LE(identities.runs(), 3U);
    }
}

}  // namespace
}  // namespace lvt::broker::mqtt
