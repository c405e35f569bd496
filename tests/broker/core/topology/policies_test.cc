#include "broker/core/topology/policies.h"

#include "broker/core/topology/topology.h"

#include <gtest/gtest.h>

#include <random>

namespace lvt::broker {
namespace {

Bytes random_text(std::mt19937& random, std::span<const ByteView> parts, unsigned count_max) {
    Bytes text;
    for (auto count = random() % (count_max + 1); count > 0; --count)
        text += parts[random() % parts.size()];
    return text;
}

/// Returns the name of the first policy with the highest priority that matches, by trying each.
Bytes scan_policies(const Policies& policies, ByteView queue) {
    const Policies::value_type* best = nullptr;
    for (const auto& entry : policies) {
        if (best && best->second.priority >= entry.second.priority) continue;
        if (entry.second.regex.matches(queue)) best = &entry;
    }
    return best ? best->first : Bytes();
}

TEST(Policies, ALiteralPrefixEndsBeforeAnythingOptional) {
    EXPECT_EQ(literal_prefix(R"(^shop\.orders$)"), "shop.orders");
    EXPECT_EQ(literal_prefix(R"(^shop\..*)"), "shop.");
    EXPECT_EQ(literal_prefix("^shops?"), "shop");
    EXPECT_EQ(literal_prefix("^shops(?#note)*"), "shop");
    EXPECT_EQ(literal_prefix("^shop(s)?"), "shop");
    EXPECT_EQ(literal_prefix(R"(^shop-\d*)"), "shop-");
    EXPECT_EQ(literal_prefix("^shop|bank"), "");
    EXPECT_EQ(literal_prefix("shop"), "");
}

TEST(Policies, EachQueueHasThePolicyThatAScanOfAllWouldFind) {
    constexpr ByteView kLetters[] = {"a", "b", "."};
    constexpr ByteView kPieces[] = {
        "a", "a", "b", "b", R"(\.)", ".", "?", "*", "+", "$", "|", "{0}", "(?#x)", R"(\E)", "[ab]"};
    for (unsigned seed = 1; seed <= 5; ++seed) {
        std::mt19937 random(seed);
        Topology topology;
        ASSERT_TRUE(topology.apply(PutVhost{"/"}).has_value());
        for (int step = 0; step < 200; ++step) {
            const Bytes name = std::to_string(random() % 12);
            const Bytes queue = "a" + random_text(random, kLetters, 3);
            const Bytes pattern = (random() % 8 > 0 ? "^a" : "") + random_text(random, kPieces, 3);
            const auto priority = static_cast<std::int32_t>(random() % 3);
            const amqp::Table definition = amqp::Table().add_long("max-length", step);
            // Some of the patterns are invalid, and change nothing.
            (void)topology.apply(PutPolicy{"/", name, false, pattern, "all", priority, definition});
            (void)topology.apply(DeletePolicy{"/", std::to_string(random() % 24), false});
            if (!topology.find_vhost("/")->find_queue(queue))
                (void)topology.apply(PutQueue{"/", queue, topology.next_queue_uid()});
            const Policies& policies = topology.definitions("/").policies;
            for (const auto& [one, entry] : topology.find_vhost("/")->queues())
                ASSERT_EQ(entry->policy_name, scan_policies(policies, one)) << seed << " " << one;
        }
    }
}

}  // namespace
}  // namespace lvt::broker
