#include "broker/sqs/queues/message_settings.h"

#include <gtest/gtest.h>

namespace lvt::sqs {
namespace {

TEST(MessageSettings, MissingOrInvalidNotesGiveTheDefaults) {
    MessageSettingsCache cache;
    for (const char* const stored :
         {"", "[]", R"({"attributes":{"VisibilityTimeout":"-1","RedrivePolicy":"x"}})"}) {
        EXPECT_EQ(cache.get(stored).visibility_s, 30);
        EXPECT_FALSE(cache.get(stored).redrive);
    }
}

TEST(MessageSettings, ChangedNotesAreParsedAgain) {
    MessageSettingsCache cache;
    for (const int delay : {1, 2, 1}) {
        const Bytes stored = R"({"attributes":{"DelaySeconds":")" + std::to_string(delay) + "\"}}";
        EXPECT_EQ(cache.get(stored).delay_s, delay);
    }
    EXPECT_EQ(cache.size(), 2U);
}

TEST(MessageSettings, TheCacheIsBounded) {
    MessageSettingsCache cache;
    for (char c = 'a'; c <= 'z'; ++c) {
        cache.get(Bytes(MessageSettingsCache::kBytesMax / 4, c));
        EXPECT_LE(cache.size(), 5U);
    }
}

}  // namespace
}  // namespace lvt::sqs
