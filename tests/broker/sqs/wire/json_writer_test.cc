#include "broker/sqs/wire/json_writer.h"

#include <boost/json/serialize.hpp>
#include <gtest/gtest.h>

namespace lvt::sqs {
namespace {

TEST(JsonWriter, SeparatesMembersAndElements) {
    JsonWriter out(0);
    out.begin_object().key("a").begin_array();
    out.string("").begin_object().end_object().value(true).begin_array().end_array();
    out.end_array().key("b").string("\n").key("c").string("x").end_object();
    EXPECT_EQ(out.take(), R"({"a":["",{},true,[]],"b":"\n","c":"x"})");
}

TEST(JsonWriter, EscapesEveryByteAtEveryPositionAsBoostDoes) {
    constexpr std::size_t size = 43;
    for (int byte = 0; byte < 256; ++byte) {
        for (std::size_t at = 0; at < size; ++at) {
            Bytes text(size, 'x');
            text[at] = static_cast<char>(byte);
            ASSERT_EQ(
                JsonWriter(at).string(text).take(),
                boost::json::serialize(boost::json::value(ByteView(text))));
        }
    }
}

}  // namespace
}  // namespace lvt::sqs
