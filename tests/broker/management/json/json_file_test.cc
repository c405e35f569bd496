#include "broker/management/json/json_file.h"

#include <boost/json/serialize.hpp>
#include <gtest/gtest.h>

#include <string>

namespace lvt::broker {
namespace {

using namespace std::string_literals;

/// What was read, written again; or what was wrong with it.
std::string read(std::string_view text) {
    const auto file = parse_json_file(text);
    return file.has_error() ? file.error().message : boost::json::serialize(*file);
}

TEST(JsonFile, TakesWhatPeopleAndEditorsAddToJson) {
    EXPECT_EQ(read("\xef\xbb\xbf{\"a\": 1}"), R"({"a":1})");
    EXPECT_EQ(read(R"({"a": [1, 2,],})"), R"({"a":[1,2]})");
    EXPECT_EQ(read("// ours\n{\"a\": /* one */ 1} // end"), R"({"a":1})");
}

TEST(JsonFile, AnEmptyFileIsAnEmptyObject) {
    for (const char* text : {"", " \r\n", "\xef\xbb\xbf", "\xef\xbb\xbf\n"})
        EXPECT_EQ(read(text), "{}") << text;
}

TEST(JsonFile, FaultsNameLineColumnAndCause) {
    const std::pair<const char*, const char*> cases[] = {
        {"{\"a\": 1\n \"b\": 2}", "line 2, column 2: a comma is missing before this"},
        {"{\"a\": [{}\r\n{}]}", "line 2, column 1: a comma is missing before this"},
        {"{'a': 1}", "line 1, column 2: unexpected '; strings need double quotes"},
        {"{\"a\": [1, 2", "line 1, column 12: the text ends in the middle"},
        {"{\"a\"\n", "line 2, column 1: the text ends in the middle"},
        {"[1,,2]", "line 1, column 4: unexpected ','"},
        {"{\"a\": \"\xfc\"}", "line 1, column 8: no UTF-8; save the file as UTF-8"},
        {"{} {}", "line 1, column 4: extra data"},
        {"}", "line 1, column 1: unexpected '}'"},
    };
    for (const auto& [text, fault] : cases)
        EXPECT_EQ(read(text), std::string("not JSON: ") + fault) << text;
}

TEST(JsonFile, NamesTheEncodingThatIsNotRead) {
    EXPECT_TRUE(read("\xff\xfe{\0}\0"s).starts_with("is not UTF-8"));
}

}  // namespace
}  // namespace lvt::broker
