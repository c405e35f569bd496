#include "broker/management/api/counted_json.h"

#include <boost/json/parse.hpp>
#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

TEST(RequestJson, IsAnObjectOrNothing) {
    for (const char* const nothing : {"", "null", "undefined"}) {
        EXPECT_TRUE(read_request_json(nothing).object.empty()) << nothing;
        EXPECT_EQ(read_request_json(nothing).fault, "") << nothing;
    }
    EXPECT_EQ(read_request_json(R"({"durable":"true"})").object.at("durable"), "true");
    for (const char* const wrong : {"{", "[]", "1", "\"{}\""})
        EXPECT_EQ(read_request_json(wrong).fault, "not_json") << wrong;
}

TEST(RequestJson, CountsWhatItTakesAsLongAsItLives) {
    http::MemoryBudget budget(1'000'000, "");
    const auto memory = std::make_shared<http::MemoryShare>(&budget);
    {
        const RequestJson read = read_request_json(R"({"a":[1,2,3],"b":{"c":"d"}})", memory);
        EXPECT_EQ(read.object.at("a").as_array().size(), 3u);
        EXPECT_GT(budget.used_bytes(), 100u);
    }
    EXPECT_EQ(budget.used_bytes(), 0u);
}

TEST(RequestJson, IsRefusedWhereItGrowsBeyondTheBudget) {
    http::MemoryBudget budget(1'000'000, "the.key");
    const auto memory = std::make_shared<http::MemoryShare>(&budget);
    std::string text = R"({"a":[)";
    while (text.size() < 200'000) text += "0,";
    const RequestJson read = read_request_json(text + "0]}", memory);
    EXPECT_GT(read.missing_bytes, 0u);
    EXPECT_TRUE(read.object.empty());
    EXPECT_EQ(budget.used_bytes(), 0u);
    const http::Response refusal = memory->refusal(1'000'001);
    EXPECT_EQ(refusal.status, 413u);
    EXPECT_NE(refusal.body.find("1000000 bytes of memory (the.key)"), refusal.body.npos);
}

TEST(CountedJson, TheSizeOfAValueIsAboutWhatItTakes) {
    const char* const text =
        R"({"a":[1,2,{"bcdefghijklmnopqrstuvwxyz":"ABCDEFGHIJKLMNOPQRSTUVWXYZ"}]})";
    http::MemoryBudget budget(1'000'000, "");
    const auto memory = std::make_shared<http::MemoryShare>(&budget);
    const auto counted = boost::json::parse(text, counted_storage(memory));
    const auto estimate = memory_of(boost::json::parse(text));
    EXPECT_GT(2 * estimate, budget.used_bytes());
    EXPECT_LT(estimate, 2 * budget.used_bytes());
}

}  // namespace
}  // namespace lvt::broker
