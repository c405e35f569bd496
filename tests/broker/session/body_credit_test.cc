#include "broker/session/body_credit.h"

#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <list>
#include <random>

namespace lvt::broker {
namespace {

constexpr std::uint64_t kMebibyte = std::uint64_t{1} << 20;
constexpr std::uint64_t kCreditBytes = 4 * kMebibyte;
constexpr std::uint64_t kLargestBytes = 6 * kMebibyte;

/// Reads one body as a lane would.
struct Sender {
    Sender(BodyCredit& credit, std::uint64_t bytes, bool has_jobs = false)
        : share(&credit), size(bytes), is_worker(has_jobs) {}

    bool can_read() {
        return share.can_read([this] { return is_worker; });
    }
    /// The socket has at most `available` bytes. Returns false if none was read.
    bool read(std::uint64_t available = UINT64_MAX) {
        if (!can_read()) return false;
        const std::uint64_t allowed = share.reserve(128 * 1024, [this] { return is_worker; });
        const std::uint64_t bytes = std::min({allowed, available, size - received});
        received += bytes;
        share.add(bytes);
        share.settle();
        return bytes > 0;
    }
    /// Returns true if the body is complete.
    bool read_all() {
        while (read()) {
        }
        return received == size;
    }

    BodyShare share;
    std::uint64_t size;
    std::uint64_t received = 0;
    bool is_worker;
};

class BodyCreditTest : public testing::Test {
protected:
    void pass_stall_time() {
        for (int second = 0; second < BodyCredit::kStallSeconds; ++second) credit.on_second();
    }

    int wakes = 0;
    BodyCredit credit{kCreditBytes, kLargestBytes, [this] { ++wakes; }};
};

TEST_F(BodyCreditTest, ABodyStaysInItsSocketUntilThereIsCredit) {
    credit.set_core_bytes(kCreditBytes / 2, kCreditBytes / 2);
    Sender sender(credit, 60'000);
    EXPECT_FALSE(sender.read_all());
    EXPECT_EQ(sender.received, BodyShare::kFreeBytes);
    EXPECT_EQ(credit.unadmitted_bytes(), kCreditBytes / 2);
    EXPECT_EQ(wakes, 0);
    credit.set_core_bytes(kCreditBytes / 2, 0);
    EXPECT_EQ(wakes, 1);
    EXPECT_TRUE(sender.read_all());
}

TEST_F(BodyCreditTest, BlockedPublishersLeaveRoomForTheLargestResult) {
    credit.set_core_bytes(kCreditBytes - 1, 0);
    Sender last(credit, kLargestBytes);
    EXPECT_TRUE(last.read_all());
    EXPECT_FALSE(Sender(credit, 2'000).read_all());
    EXPECT_TRUE(Sender(credit, kLargestBytes, true).read_all());
}

TEST_F(BodyCreditTest, AConnectionThatKeepsOthersWaitingMustClose) {
    Sender holder(credit, kLargestBytes);
    ASSERT_TRUE(holder.read_all());
    const auto must_close_after_wait = [&](bool is_read) {
        pass_stall_time();
        return holder.share.must_close(is_read);
    };
    for (int i = 0; i < 3; ++i) EXPECT_FALSE(must_close_after_wait(true)) << "nobody waits";
    Sender waiter(credit, kLargestBytes);
    ASSERT_FALSE(waiter.read_all());
    for (int i = 0; i < 3; ++i) EXPECT_FALSE(must_close_after_wait(false)) << "it is not read";
    EXPECT_FALSE(must_close_after_wait(true));
    holder.share.add(BodyCredit::kProgressBytesMin);
    EXPECT_FALSE(must_close_after_wait(true));
    EXPECT_TRUE(must_close_after_wait(true));
}

TEST_F(BodyCreditTest, OnlyALiftedLimitAllowsMoreThanAnyMessageNeeds) {
    {
        Sender sender(credit, 3 * kLargestBytes);
        EXPECT_FALSE(sender.read_all());
        EXPECT_TRUE(sender.share.must_close(true));
    }
    Sender link(credit, 3 * kLargestBytes);
    link.share.lift_limit();
    EXPECT_TRUE(link.read_all());
    EXPECT_FALSE(link.share.must_close(true));
}

/// Senders come, read in random order and leave. A complete body waits in the core for a while.
void play_senders(std::uint64_t seed) {
    std::mt19937_64 random(seed);
    BodyCredit credit(kCreditBytes, kLargestBytes, [] {});
    std::list<Sender> senders;
    std::uint64_t in_core = 0;
    const auto read = [&](std::list<Sender>::iterator sender, std::uint64_t available) {
        const bool has_read = sender->read(available);
        if (sender->received < sender->size) return has_read;
        in_core += sender->size - std::min(sender->size, BodyShare::kFreeBytes);
        senders.erase(sender);
        credit.set_core_bytes(in_core, 0);
        return true;
    };
    for (int step = 0; step < 5'000; ++step) {
        if (senders.size() < 30 && random() % 10 == 0)
            senders.emplace_back(
                credit, 1 + random() % (kLargestBytes >> random() % 8), random() % 4 == 0);
        if (random() % 500 == 0) credit.set_core_bytes(in_core = 0, 0);
        if (senders.empty()) continue;
        const auto sender = std::next(senders.begin(), static_cast<int>(random() % senders.size()));
        if (random() % 200 == 0)
            senders.erase(sender);
        else
            read(sender, 1 + random() % 400'000);
        std::uint64_t held = in_core;
        for (const Sender& one : senders)
            held += one.received - std::min(one.received, BodyShare::kFreeBytes);
        ASSERT_EQ(credit.used_bytes(), held);
        ASSERT_LE(held, credit.bytes_max());
    }
    for (bool has_read = true; has_read;) {
        credit.set_core_bytes(in_core = 0, 0);
        has_read = false;
        for (auto at = senders.begin(); at != senders.end();) has_read |= read(at++, UINT64_MAX);
    }
    EXPECT_TRUE(senders.empty()) << "the senders wait for each other";
    EXPECT_EQ(credit.used_bytes(), 0U);
}

TEST(BodyCreditProperty, TheLimitHoldsAndEveryBodyArrives) {
    for (const std::uint64_t seed : storage::seeds(30)) {
        SCOPED_TRACE(seed);
        play_senders(seed);
    }
}

}  // namespace
}  // namespace lvt::broker
