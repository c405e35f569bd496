#include "broker/core/topology/topology.h"
#include "broker/management/api/http_login.h"
#include "broker/management/api/management_api.h"
#include "tests/broker/auth/late_backend.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

http::Request change(http::Headers headers) {
    http::Request request;
    request.verb = http::Verb::put;
    request.headers = std::move(headers);
    return request;
}

Visitor visitor(std::vector<Bytes> tags) {
    return Visitor::of(granted("u", "", std::move(tags)), Topology());
}

TEST(Visitor, TagsStandForThoseBelow) {
    EXPECT_TRUE(visitor({"administrator"}).monitor);
    EXPECT_TRUE(visitor({"administrator"}).policymaker);
    EXPECT_TRUE(visitor({"monitoring"}).manager);
    EXPECT_FALSE(visitor({"monitoring"}).policymaker);
    EXPECT_FALSE(visitor({"policymaker"}).monitor);
    EXPECT_TRUE(visitor({"management"}).manager);
    EXPECT_FALSE(visitor({"impersonator"}).manager);
}

TEST(HttpLogin, WaitsForTheBackendAndUsesItsTags) {
    const auto backend = std::make_shared<LateBackend>();
    const ManualClock clock;
    NullLogSink log;
    const Topology topology;
    Authenticator authenticator({backend}, {}, clock);
    const auto outcome = [&](LoginResult result) {
        std::string out;
        admit_monitor(
            authenticator,
            topology,
            change({{"authorization", "Basic YTpi"}}),
            log,
            "realm",
            [&](const http::MakeResponse& make) { out = make().body; },
            [&] { out = "admitted"; });
        EXPECT_EQ(out, "");
        EXPECT_EQ(backend->oldest().password, "b");
        backend->answer(std::move(result));
        return out;
    };

    EXPECT_EQ(outcome({granted("a", "", {"monitoring"})}), "admitted");
    EXPECT_EQ(
        outcome({granted("a", "", {"management"})}),
        R"({"error":"not_authorised","reason":"Not monitor user"})");
    EXPECT_EQ(
        outcome({std::nullopt, "only for the log"}),
        R"({"error":"not_authorized","reason":"Login failed"})");
}

TEST(CrossSite, ChangesFromOtherOriginsAreForged) {
    const ApiOptions options;
    EXPECT_FALSE(is_forged(options, change({})));
    EXPECT_TRUE(is_forged(options, change({{"Origin", "https://evil"}, {"Host", "broker:15672"}})));
    EXPECT_TRUE(is_forged(options, change({{"Origin", "null"}, {"Host", "broker:15672"}})));
    EXPECT_FALSE(
        is_forged(options, change({{"Origin", "http://broker:15672"}, {"Host", "broker:15672"}})));
    EXPECT_TRUE(is_forged(options, change({{"Sec-Fetch-Site", "cross-site"}})));
    http::Request read = change({{"Origin", "https://evil"}});
    read.verb = http::Verb::get;
    EXPECT_FALSE(is_forged(options, read));
}

TEST(CrossSite, BehindAProxyTheBrowserOrTheProxySaysWhoseThePageIs) {
    const ApiOptions options;
    const http::Headers rewritten{{"Origin", "https://mq.example"}, {"Host", "10.0.0.7:15672"}};
    const auto with = [&rewritten](const char* name, const char* value) {
        http::Headers headers = rewritten;
        headers.emplace_back(name, value);
        return change(headers);
    };
    EXPECT_TRUE(is_forged(options, change(rewritten)));
    EXPECT_FALSE(is_forged(options, with("Sec-Fetch-Site", "same-origin")));
    EXPECT_FALSE(is_forged(options, with("X-Forwarded-Host", "mq.example")));
    EXPECT_FALSE(is_forged(options, with("X-Forwarded-Host", "MQ.example:443, inner")));
    EXPECT_TRUE(is_forged(options, with("X-Forwarded-Host", "other.example")));
    for (const char* const other : {"cross-site", "same-site"})
        EXPECT_TRUE(is_forged(options, with("Sec-Fetch-Site", other))) << other;
}

TEST(CrossSite, AllowedOriginsMayCall) {
    ApiOptions options;
    options.cors_origins = {"https://friend"};
    EXPECT_FALSE(is_forged(options, change({{"Origin", "https://friend"}})));
    EXPECT_TRUE(is_forged(options, change({{"Origin", "https://friend.evil"}})));
    const auto headers = cors_headers(options, change({{"Origin", "https://friend"}}));
    EXPECT_NE(
        std::find(
            headers.begin(),
            headers.end(),
            std::pair<std::string, std::string>("access-control-allow-origin", "https://friend")),
        headers.end());
    EXPECT_EQ(cors_headers(options, change({{"Origin", "https://evil"}})).size(), 1u);
}

}  // namespace
}  // namespace lvt::broker
