#include "protocol/http/request_reader.h"

#include <gtest/gtest.h>

namespace lvt::http {
namespace {

constexpr std::uint32_t kHeadMax = 200;
constexpr std::uint64_t kBodyMax = 20;

/// Hands on what comes in pieces of `piece` octets, until the request is done or has a fault. Answers what is left.
std::string feed(RequestReader& reader, ByteView octets, std::size_t piece) {
    std::string input;
    while (!reader.is_done() && reader.fault() == RequestReader::Fault::none) {
        const std::string before = input;
        input.erase(0, reader.take(input));
        if (input != before) continue;
        if (octets.empty()) break;
        input += octets.substr(0, piece);
        octets.remove_prefix(std::min(piece, octets.size()));
    }
    return input + std::string(octets);
}

TEST(RequestReader, ReadsARequestHoweverItIsCut) {
    const std::string text =
        "PUT /a%20b?c HTTP/1.1\r\nX-One:  1 \r\nContent-Length: 4\r\n\r\nbodyGET /next";
    for (std::size_t piece = 1; piece <= text.size(); ++piece) {
        RequestReader reader(kHeadMax, kBodyMax);
        EXPECT_EQ(feed(reader, text, piece), "GET /next") << piece;
        ASSERT_TRUE(reader.is_done()) << piece;
        EXPECT_TRUE(reader.speaks_http_1_1());
        EXPECT_TRUE(reader.keeps_alive());
        EXPECT_EQ(reader.body_bytes(), 4u);
        const Request request = reader.release();
        EXPECT_EQ(request.verb, Verb::put);
        EXPECT_EQ(request.target, "/a%20b?c");
        EXPECT_EQ(request.header("x-one"), "1");
        EXPECT_EQ(request.body, "body");
    }
}

TEST(RequestReader, ReadsChunksHoweverTheyAreCut) {
    const std::string text =
        "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"
        "3\r\none\r\nB;why=not\r\n, and more!\r\n0\r\nAuthorization: late\r\n\r\nrest";
    for (std::size_t piece = 1; piece <= text.size(); ++piece) {
        RequestReader reader(kHeadMax, kBodyMax);
        EXPECT_EQ(feed(reader, text, piece), "rest") << piece;
        ASSERT_TRUE(reader.is_done()) << piece;
        EXPECT_TRUE(reader.comes_in_chunks());
        const Request request = reader.release();
        EXPECT_EQ(request.body, "one, and more!");
        // What follows the body is no header: nobody has looked at it when the request was admitted.
        EXPECT_EQ(request.header("authorization"), "");
    }
}

TEST(RequestReader, StopsAtTheEndOfTheHead) {
    RequestReader reader(kHeadMax, kBodyMax);
    const std::string head = "PUT / HTTP/1.1\r\nExpect: 100-Continue\r\nContent-Length: 4\r\n\r\n";
    EXPECT_EQ(reader.take(head + "body"), head.size());
    EXPECT_TRUE(reader.has_head());
    EXPECT_FALSE(reader.is_done());
    EXPECT_TRUE(reader.waits_for_continue());
    EXPECT_EQ(reader.request().body, "");
}

TEST(RequestReader, HeadsTogetherKeepTheLimitHoweverTheyAreCut) {
    std::string text = "GET / HTTP/1.1\r\n";
    while (text.size() <= kHeadMax) text += "X: y\r\n";
    text += "\r\n";
    for (std::size_t piece = 1; piece <= text.size(); ++piece) {
        RequestReader reader(kHeadMax, kBodyMax);
        static_cast<void>(feed(reader, text, piece));
        EXPECT_EQ(reader.fault(), RequestReader::Fault::head_too_long) << piece;
    }
}

TEST(RequestReader, RefusesLongBodies) {
    RequestReader announced(kHeadMax, kBodyMax);
    static_cast<void>(feed(announced, "PUT / HTTP/1.1\r\nContent-Length: 21\r\n\r\n", 7));
    EXPECT_EQ(announced.fault(), RequestReader::Fault::body_too_long);
    RequestReader chunked(kHeadMax, kBodyMax);
    static_cast<void>(feed(
        chunked,
        "PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n10\r\n0123456789abcdef\r\n5\r\n",
        7));
    EXPECT_EQ(chunked.fault(), RequestReader::Fault::body_too_long);
}

TEST(RequestReader, SaysWhatIsMalformed) {
    for (const char* const text :
         {"\x16\x03\x01\x02hello",
          "GET / HTTP/2.0\r\n\r\n",
          "GET / HTTP/1.1\r\nno colon\r\n\r\n",
          "PUT / HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n",
          "PUT / HTTP/1.1\r\nContent-Length: 1, 2\r\n\r\n",
          "PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nxyz\r\n"}) {
        RequestReader reader(kHeadMax, kBodyMax);
        static_cast<void>(feed(reader, text, 5));
        EXPECT_EQ(reader.fault(), RequestReader::Fault::malformed) << text;
        EXPECT_NE(reader.fault_text(), "") << text;
    }
}

TEST(RequestReader, TheConnectionStaysOpenWhereBothWant) {
    const auto keeps_alive = [](const char* text) {
        RequestReader reader(kHeadMax, kBodyMax);
        static_cast<void>(feed(reader, text, 1000));
        return reader.keeps_alive();
    };
    EXPECT_TRUE(keeps_alive("GET / HTTP/1.1\r\n\r\n"));
    EXPECT_FALSE(keeps_alive("GET / HTTP/1.1\r\nConnection: TE, close\r\n\r\n"));
    EXPECT_FALSE(keeps_alive("GET / HTTP/1.0\r\n\r\n"));
    EXPECT_TRUE(keeps_alive("GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n"));
}

}  // namespace
}  // namespace lvt::http
