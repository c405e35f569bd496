#include "cluster/outbound/url.h"

#include "cluster/outbound/address.h"

#include <gtest/gtest.h>

#include <random>

namespace lvt {
namespace {

TEST(Url, HasEveryPart) {
    const Url url = parse_url("https://me:p%40w@[::1]:8443/a/b?x=1?y").value();
    EXPECT_EQ(url.scheme, "https");
    EXPECT_EQ(url.user, "me");
    EXPECT_EQ(url.password, "p%40w");
    EXPECT_EQ(url.address, "[::1]:8443");
    EXPECT_EQ(url.host, "::1");
    EXPECT_EQ(url.port, 8443);
    EXPECT_EQ(url.path, "/a/b");
    EXPECT_EQ(url.query, "x=1?y");
}

TEST(Url, MayLackEveryPartButTheScheme) {
    const Url url = parse_url("amqp://").value();
    EXPECT_FALSE(url.user || url.password);
    EXPECT_TRUE(url.address.empty() && url.path.empty() && url.query.empty());
    EXPECT_EQ(parse_url("amqp://u@?a").value().query, "a");
    EXPECT_EQ(parse_url("amqp://:@h").value().password, "");
}

TEST(Url, AcceptsUnescapedCharactersOutsideTheHost) {
    const Url url = parse_url("amqp://a@b:p#[@ \u00e4:%@my_host/v h#[1]?k=a|b").value();
    EXPECT_EQ(url.user, "a@b");
    EXPECT_EQ(url.password, "p#[@ \u00e4:%");
    EXPECT_EQ(url.host, "my_host");
    EXPECT_EQ(url.path, "/v h#[1]");
    EXPECT_EQ(url.query, "k=a|b");
}

TEST(Url, AcceptsANameThatBeginsWithAnAddress) {
    for (const std::string host : {"127.0.0.1", "127.0.0.1.example", "127.0.0.1-a", "127.0.0.1."}) {
        const std::string text = "amqp://u@" + host + ":5673/v";
        const Url url = parse_url(text).value();
        EXPECT_EQ(url.host, host);
        EXPECT_EQ(url.port, 5673);
        EXPECT_EQ(url.path, "/v");
    }
}

TEST(Url, RejectsABadHostOrPort) {
    for (const char* const text :
         {"",
          "h:1",
          "://h",
          "a:b://h",
          "/?u=http://h",
          "x://a b",
          "x://[::1",
          "x://[::1]5",
          "x://h:",
          "x://h:0",
          "x://h:65536",
          "x://h:65537",
          "x://h:80800",
          "x://h:99999999999",
          "x://h:1a"})
        EXPECT_FALSE(parse_url(text)) << text;
}

TEST(Url, ItsPartsMakeUpAnyTextThatItAccepts) {
    constexpr std::string_view kPieces[] = {
        "://", ":", "@", "/", "?", "#", "[", "]", "::1", "1", "a", "%", "%41", " ", ".."};
    std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the test must be repeatable.
    for (int round = 0; round < 5000; ++round) {
        std::string rest;
        for (auto left = random() % 8; left > 0; --left)
            rest += kPieces[random() % std::size(kPieces)];
        const std::string target = redirect_target("https://h/a", rest).value_or("https://h/");
        EXPECT_TRUE(target.starts_with("https://h/")) << rest;
        const std::string text = "x://" + rest;
        const std::optional<Url> url = parse_url(text);
        if (!url) continue;
        std::string whole = "x://" + std::string(url->user.value_or(""));
        if (url->password) whole.append(":").append(*url->password);
        whole.append(url->user ? "@" : "").append(url->address).append(url->path);
        if (text.contains('?')) whole.append("?").append(url->query);
        EXPECT_EQ(whole, text);
    }
}

TEST(Address, IsNumericOrNot) {
    for (const char* const text : {"127.0.0.1", "::1", "::ffff:10.0.0.1"}) {
        EXPECT_TRUE(is_address(text)) << text;
        EXPECT_EQ(address_text(*SocketAddress::of(text, 1).value().get()), text);
        EXPECT_EQ(resolve_host(text).value(), std::vector<std::string>{text});
    }
    for (const char* const text : {"", "localhost", "[::1]", "127.0.0.1:1", "1.2.3"})
        EXPECT_FALSE(is_address(text)) << text;
}

}  // namespace
}  // namespace lvt
