#include "cluster/outbound/uri_secrets.h"

#include <gtest/gtest.h>

#include <random>

namespace lvt {
namespace {

TEST(UriSecrets, HidesEveryPassword) {
    const std::pair<ByteView, ByteView> cases[] = {
        {"amqp://u:pw@h:5672/v", "amqp://u:******@h:5672/v"},
        {"amqp://u:p@w:x@[::1]/a%40b", "amqp://u:******@[::1]/a%40b"},
        {"amqp://u:12#w@h", "amqp://u:******@h"},
        {"amqp://u:12/w@h", "amqp://u:******@h"},
        {"amqp://u:p@s?w@h?certfile=a@b", "amqp://u:******@h?certfile=a@b"},
        {"amqp://u:p?w=x@h", "amqp://u:******@h"},
        {"amqp://a:b@h?depth=1 amqps://c:d@i", "amqp://a:******@h?depth=1 amqps://c:******@i"},
        {"amqp://u:p\"w@h", "amqp://u:******@h"},
        {"http://a:b@h:1,https://c:d@i", "http://a:******@h:1,https://c:******@i"},
        {"u:p w\"@proxy:3128", "u:******@proxy:3128"},
        {"amqp://u:p/w?#@h", "amqp://u:******@h"},
        {"amqps://h?password=a@b&depth=1&password=c",
         "amqps://h?password=******&depth=1&password=******"},
        {R"({"uri":["amqp://a:p\"w@h","amqp://b:c@i"],"n":"x:y@z"})",
         R"({"uri":["amqp://a:******@h","amqp://b:******@i"],"n":"x:y@z"})"}};
    for (const auto& [text, shown] : cases) {
        EXPECT_EQ(hide_passwords(text), shown);
        EXPECT_EQ(restore_passwords(shown, text), text);
    }
}

TEST(UriSecrets, LeavesUrisWithoutAPassword) {
    for (const ByteView text :
         {"",
          "amqp://",
          "amqp:///a:b@c",
          "amqp://u@h:1",
          "rabbit@a:25672,rabbit@b:25672",
          R"({"user":"a@b"})",
          "add_user a:b c@d",
          "amqp://h:1?certfile=a@b",
          "amqp://[::1]/a@b"})
        EXPECT_EQ(hide_passwords(text), text);
}

TEST(UriSecrets, RestoresAPasswordOnlyForTheSameUri) {
    constexpr ByteView kStored = R"({"uri":"amqp://u:pw@h/v"})";
    EXPECT_EQ(restore_passwords("amqp://u:new@other", kStored), "amqp://u:new@other");
    for (const ByteView changed :
         {"amqp://u:******@other/v", "amqp://w:******@h/v", "amqps://u:******@h/v"})
        EXPECT_EQ(restore_passwords(changed, kStored), std::nullopt) << changed;
}

TEST(UriSecrets, TakesAnyText) {
    constexpr ByteView kPieces[] = {
        "://", ":", "@", "/", "?", "&", "\"", "\\", "[", "1", "a", "password=", kHiddenPassword};
    std::mt19937 random(1);
    for (int round = 0; round < 5000; ++round) {
        Bytes text;
        for (auto left = random() % 12; left > 0; --left)
            text += kPieces[random() % std::size(kPieces)];
        const auto restored = restore_passwords(text, text);
        EXPECT_EQ(restored.value_or(text).empty(), hide_passwords(text).empty()) << text;
    }
}

}  // namespace
}  // namespace lvt
