// What needs no server; the rest is in the mechanisms' cases, which talk to many.
#include "cluster/discovery/http_client.h"

#include "cluster/discovery/endpoint_list.h"

#include <gtest/gtest.h>

#include <thread>

namespace lvt::discovery {
namespace {

TEST(HttpAnswer, IsTransientWhateverItsStatus) {
    for (const int status : {301, 400, 401, 403, 404, 408, 429, 500, 503}) {
        EXPECT_EQ(fault_of("x", {status, "", {}}).failure, Failure::transient) << status;
        EXPECT_EQ(fault_of("x", {status, "", {}}).is_denied(), status == 403) << status;
    }
    EXPECT_EQ(
        fault_of("etcd: list", {403, R"({"password":"p"})", {}}).message,
        R"(etcd: list: status 403: {"password":"********"})");
    EXPECT_EQ(
        fault_of("x", {302, "", {{"location", "http://u:p@h/"}}}).message,
        "x: status 302 to http://********@h/");
}

TEST(EndpointList, AsksAllAndIsDeniedOnlyByAll) {
    EndpointList endpoints({"403", "400", "200"});
    std::string asked;
    const auto ask = [&](const std::string& url) -> DiscoveryResult<void> {
        asked += url + ' ';
        if (url == "200") return {};
        return fault_of("x", {std::stoi(url), "", {}});
    };
    EXPECT_TRUE(endpoints.ask_each(ask).has_value());
    EXPECT_TRUE(endpoints.ask_each(ask).has_value());
    EXPECT_EQ(asked, "403 400 200 200 ");
    EXPECT_TRUE(EndpointList({"403", "403"}).ask_each(ask).error().is_denied());
    EXPECT_EQ(
        EndpointList({"403", "400"}).ask_each(ask).error(),
        transient("x: status 403; x: status 400"));
}

TEST(HttpClient, AnAddressWhereNobodyListensIsTransient) {
    NullLogSink log;
    HttpClient client{{}, log};
    const auto answer = client.perform({.url = "http://127.0.0.1:1/", .without_proxy = true});
    ASSERT_TRUE(answer.has_error());
    EXPECT_EQ(answer.error().failure, Failure::transient);
    EXPECT_TRUE(answer.error().message.starts_with("GET http://127.0.0.1:1/: "));
}

TEST(HttpClient, AUrlThatIsNoneIsPermanent) {
    NullLogSink log;
    HttpClient client{{}, log};
    const auto answer = client.perform({.url = "ht tp://x/"});
    ASSERT_TRUE(answer.has_error());
    EXPECT_EQ(answer.error().failure, Failure::permanent);
}

TEST(HttpClient, CancelEndsEverythingButWhatMayGoOn) {
    NullLogSink log;
    HttpClient client{{}, log};
    std::thread other{[&] { client.cancel(); }};
    other.join();
    EXPECT_TRUE(client.cancelled());
    const auto cancelled = client.perform({.url = "http://127.0.0.1:1/"});
    EXPECT_EQ(cancelled.error().failure, Failure::cancelled);
    const auto last =
        client.perform({.url = "http://127.0.0.1:1/", .without_proxy = true, .after_cancel = true});
    EXPECT_EQ(last.error().failure, Failure::transient);
    client.cancel();
    const auto none = client.perform({.url = "http://127.0.0.1:1/", .after_cancel = true});
    EXPECT_EQ(none.error().failure, Failure::cancelled);
}

TEST(UrlEscaped, KeepsWhatIsUnreserved) {
    EXPECT_EQ(url_escaped("aZ09-_.~"), "aZ09-_.~");
    EXPECT_EQ(url_escaped("my rabbit/+"), "my%20rabbit%2F%2B");
}

}  // namespace
}  // namespace lvt::discovery
