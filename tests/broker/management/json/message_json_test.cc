#include "broker/management/json/message_json.h"

#include "protocol/amqp/properties.h"
#include "protocol/base/base64.h"

#include <boost/json/parse.hpp>
#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

namespace json = boost::json;

Result<Bytes> properties(const char* text) { return properties_of(json::parse(text).as_object()); }

GotMessage got(ByteView body, ByteView properties) {
    MessagePool pool;
    GotMessage out;
    out.message = MessageBuilder::build(pool, {"x", "k", properties, body.size()}, body);
    return out;
}

/// All of it, and how many parts that took.
std::pair<json::array, std::size_t> listed(std::vector<GotMessage> all, GetForm form) {
    MessageListText text(std::move(all), form);
    std::string whole;
    std::size_t parts = 0;
    for (std::string part = text.next_part(); !part.empty(); part = text.next_part()) {
        EXPECT_LT(part.size(), 3 * MessageListText::kPartBytes);
        whole += part;
        ++parts;
    }
    return {json::parse(whole).as_array(), parts};
}
json::object shown_as(const GotMessage& one, GetForm form) {
    return listed({one}, form).first.at(0).as_object();
}

TEST(MessageJson, LongListsComeInParts) {
    const ByteView none("\0\0", 2);
    Bytes text;
    while (text.size() < 1'000'000) text += "\"ü\n";
    const auto [all, parts] = listed({got(text, none), got("", none), got("b", none)}, {});
    ASSERT_EQ(all.size(), 3u);
    EXPECT_EQ(Bytes(all[0].at("payload").as_string()), text);
    EXPECT_EQ(all[1].at("payload"), "");
    EXPECT_EQ(all[2].at("payload"), "b");
    EXPECT_GT(parts, 5u);
    const Bytes octets(1'000'000, '\xff');
    EXPECT_EQ(
        Bytes(shown_as(got(octets, none), {}).at("payload").as_string()), base64_encoded(octets));
    EXPECT_EQ(listed({}, {}).first.size(), 0u);
}

TEST(MessageJson, PropertiesComeBackAsTheyWere) {
    const char* const text =
        R"({"content_type":"text/plain","delivery_mode":"2","priority":3,"timestamp":7,)"
        R"("message_id":42,"headers":{"a":1}})";
    const auto made = properties(text);
    ASSERT_TRUE(made.has_value());
    const json::object shown = shown_as(got("b", *made), {});
    const json::object expected =
        json::parse(R"({"content_type":"text/plain","delivery_mode":2,"priority":3,"timestamp":7,)"
                    R"("message_id":"42","headers":{"a":1}})")
            .as_object();
    EXPECT_EQ(shown.at("properties"), json::value(expected));
    EXPECT_EQ(shown.at("payload"), "b");
    EXPECT_EQ(shown.at("exchange"), "x");
}

TEST(MessageJson, NoPropertiesAreAnEmptyList) {
    const json::object shown = shown_as(got("b", ByteView("\0\0", 2)), {});
    EXPECT_EQ(shown.at("properties"), json::value(json::array()));
}

TEST(MessageJson, ATextIsCutBetweenCharacters) {
    const ByteView none("\0\0", 2);
    const Bytes text = "a\u00fc\u20ac\U0001f407";  // of 1, 2, 3 and 4 octets
    const std::vector<std::size_t> whole{0, 1, 1, 3, 3, 3, 6, 6, 6, 6, 10};
    for (std::size_t most = 0; most < whole.size(); ++most) {
        const json::object shown = shown_as(got(text, none), {false, most});
        EXPECT_EQ(shown.at("payload_encoding"), "string") << most;
        EXPECT_EQ(Bytes(shown.at("payload").as_string()), text.substr(0, whole[most])) << most;
        EXPECT_EQ(shown.at("payload_bytes"), 10);
    }
    // What was cut by who sent it is no text.
    EXPECT_EQ(shown_as(got(text.substr(0, 8), none), {}).at("payload_encoding"), "base64");
    EXPECT_EQ(shown_as(got("\xff\xff\xff", none), {false, 2}).at("payload"), "//8=");
}

TEST(MessageJson, PayloadsThatAreNoTextGoAsBase64) {
    const ByteView none("\0\0", 2);
    EXPECT_EQ(shown_as(got("\xff", none), {}).at("payload_encoding"), "base64");
    EXPECT_EQ(shown_as(got("\xff", none), {}).at("payload"), "/w==");
    EXPECT_EQ(shown_as(got("a", none), {true}).at("payload"), "YQ==");
    const json::object cut = shown_as(got("abc", none), {false, 1});
    EXPECT_EQ(cut.at("payload"), "a");
    EXPECT_EQ(cut.at("payload_bytes"), 3);
}

TEST(MessageJson, WrongPropertiesAreRefused) {
    for (const char* const wrong :
         {R"({"delivery_mode":"x"})",
          R"({"priority":256})",
          R"({"headers":1})",
          R"({"app_id":{}})"})
        EXPECT_TRUE(properties(wrong).has_error()) << wrong;
    EXPECT_TRUE(properties(R"({"headers":[],"app_id":null})").has_value());
}

}  // namespace
}  // namespace lvt::broker
