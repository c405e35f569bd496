#include "protocol/http/response_writer.h"

#include <gtest/gtest.h>

namespace lvt::http {
namespace {

/// Takes what is to be sent, a few octets at a time.
std::string all_of(ResponseWriter& writer) {
    constexpr std::size_t at_once = 1000;
    std::string out;
    while (!writer.output().empty()) {
        const ByteView some = writer.output().substr(0, at_once);
        out += some;
        writer.consume(some.size());
    }
    EXPECT_LT(writer.bytes(), 100u) << "sent octets are kept";
    return out;
}

std::string written(Response response, const AnswerForm& form) {
    ResponseWriter writer;
    writer.begin(response, form);
    return all_of(writer);
}

Response parted(std::string first) {
    Response response{200, {}, "text/plain", std::move(first)};
    response.more = [](const SendPart&) {};
    return response;
}

constexpr AnswerForm kUsual{.keep_alive = true};
constexpr AnswerForm kOld{.is_http_1_1 = false};

TEST(ResponseWriter, WritesTheHeadAndTheBody) {
    EXPECT_EQ(
        written({200, {{"etag", "\"1\""}}, "application/json", "[]"}, kUsual),
        "HTTP/1.1 200 OK\r\netag: \"1\"\r\nContent-Type: application/json\r\nServer: Leveret\r\n"
        "Content-Length: 2\r\n\r\n[]");
    EXPECT_EQ(
        written({204, {}, {}, {}}, kUsual), "HTTP/1.1 204 No Content\r\nServer: Leveret\r\n\r\n");
    const std::string long_body(100'000, 'x');
    EXPECT_TRUE(written({200, {}, {}, long_body}, kUsual)
                    .ends_with("Content-Length: 100000\r\n\r\n" + long_body));
}

TEST(ResponseWriter, SaysWhetherTheConnectionStaysWhereItIsNotTakenForGranted) {
    const Response empty{404, {}, {}, {}};
    const std::string length = "Content-Length: 0\r\n\r\n";
    EXPECT_EQ(
        written(empty, {}),
        "HTTP/1.1 404 Not Found\r\nServer: Leveret\r\nConnection: close\r\n" + length);
    EXPECT_EQ(written(empty, kOld), "HTTP/1.0 404 Not Found\r\nServer: Leveret\r\n" + length);
    EXPECT_EQ(
        written(empty, {.is_http_1_1 = false, .keep_alive = true}),
        "HTTP/1.0 404 Not Found\r\nServer: Leveret\r\nConnection: keep-alive\r\n" + length);
}

TEST(ResponseWriter, PartsAreChunks) {
    ResponseWriter writer;
    Response response = parted("first");
    writer.begin(response, kUsual);
    EXPECT_TRUE(all_of(writer).ends_with("\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nfirst\r\n"));
    const std::string part(70'000, 'x');
    writer.add(part);
    EXPECT_EQ(all_of(writer), "11170\r\n" + part + "\r\n");
    writer.add({});
    EXPECT_EQ(all_of(writer), "0\r\n\r\n");
}

TEST(ResponseWriter, AnEmptyFirstPartIsNotTheEnd) {
    EXPECT_TRUE(written(parted({}), kUsual).ends_with("Transfer-Encoding: chunked\r\n\r\n"));
}

TEST(ResponseWriter, OldClientsGetPartsAsTheyAre) {
    ResponseWriter writer;
    Response response = parted("first");
    writer.begin(response, kOld);
    EXPECT_EQ(
        all_of(writer),
        "HTTP/1.0 200 OK\r\nContent-Type: text/plain\r\nServer: Leveret\r\n\r\nfirst");
    writer.add("second");
    EXPECT_EQ(all_of(writer), "second");
    writer.add({});
    EXPECT_EQ(all_of(writer), "");
}

TEST(ResponseWriter, AHeadHasNoBody) {
    const AnswerForm head{.keep_alive = true, .head_only = true};
    EXPECT_TRUE(written({200, {}, {}, "body"}, head).ends_with("Content-Length: 4\r\n\r\n"));
    EXPECT_EQ(
        written(parted("body"), head),
        "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nServer: Leveret\r\n\r\n");
}

}  // namespace
}  // namespace lvt::http
