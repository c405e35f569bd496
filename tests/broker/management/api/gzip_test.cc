#include "broker/management/api/gzip.h"

#include <gtest/gtest.h>
#include <zlib.h>

namespace lvt::broker {
namespace {

bool accepts(std::string header) {
    http::Request request;
    if (!header.empty()) request.headers.emplace_back("Accept-Encoding", std::move(header));
    return accepts_gzip(request);
}

std::string unpacked(const std::string& packed, std::size_t size) {
    std::string out(size + 1, '\0');
    z_stream stream{};
    EXPECT_EQ(inflateInit2(&stream, 15 + 16), Z_OK);
    stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(packed.data()));
    stream.avail_in = static_cast<uInt>(packed.size());
    stream.next_out = reinterpret_cast<Bytef*>(out.data());
    stream.avail_out = static_cast<uInt>(out.size());
    EXPECT_EQ(inflate(&stream, Z_FINISH), Z_STREAM_END);
    out.resize(stream.total_out);
    inflateEnd(&stream);
    return out;
}

TEST(Gzip, IsForClientsThatSaySo) {
    EXPECT_TRUE(accepts("gzip"));
    EXPECT_TRUE(accepts("deflate, GZip;q=0.5, br"));
    EXPECT_FALSE(accepts(""));
    EXPECT_FALSE(accepts("identity"));
    EXPECT_FALSE(accepts("deflate, gzip;q=0"));
    EXPECT_FALSE(accepts("gzip; q=0.000"));
    EXPECT_FALSE(accepts("xgzip"));
}

TEST(Gzip, PacksLongBodies) {
    std::string text;
    for (int i = 0; i < 1000; ++i) text += "{\"name\":\"queue-" + std::to_string(i) + "\"},";
    http::Response response{200, {}, "application/json", text};
    pack(response);
    EXPECT_LT(response.body.size(), text.size() / 4);
    EXPECT_EQ(unpacked(response.body, text.size()), text);
    ASSERT_EQ(response.headers.size(), 1u);
    EXPECT_EQ(response.headers[0].first, "content-encoding");

    const std::string once = response.body;
    pack(response);
    EXPECT_EQ(response.body, once);
}

TEST(Gzip, LeavesShortBodiesAndPartsAlone) {
    http::Response brief{200, {}, "application/json", "{}"};
    pack(brief);
    EXPECT_EQ(brief.body, "{}");
    http::Response parted{200, {}, "application/json", std::string(5000, 'x')};
    parted.more = [](const http::SendPart& give) { give({}); };
    pack(parted);
    EXPECT_EQ(parted.body.size(), 5000u);
    EXPECT_TRUE(parted.headers.empty());
}

}  // namespace
}  // namespace lvt::broker
