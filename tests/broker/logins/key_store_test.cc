#include "broker/logins/oauth2/key_store.h"

#include <gtest/gtest.h>

#include <deque>

namespace lvt::broker {
namespace {

using namespace std::chrono_literals;

class KeyStoreTest : public testing::Test {
protected:
    /// Looks for the key, and adds "found" or the refusal to `results_` when the store replies.
    void find(const Bytes& id, std::size_t token_bytes = 1000) {
        store_.find(id, token_bytes, [this](const auto& keys) {
            is_unavailable_ = keys.has_error() && keys.error().kind == ErrorKind::io;
            results_.push_back(keys.has_value() ? "found" : keys.error().message);
        });
    }
    void reply(Result<Bytes> body) {
        ASSERT_FALSE(fetches_.empty());
        const auto done = std::move(fetches_.front());
        fetches_.pop_front();
        done(std::move(body));
    }
    void publish(ByteView id) {
        reply(
            fmt::format(
                R"({{"keys":[{{"kid":"{}","kty":"OKP","crv":"Ed25519","x":"{}"}}]}})",
                id,
                Bytes(43, 'A')));
    }

    ManualClock clock_;
    NullLogSink log_;
    OAuthProvider provider_ = [] {
        OAuthProvider provider;
        provider.jwks_uri = "https://localhost/keys";
        return provider;
    }();
    std::deque<std::function<void(Result<Bytes>)>> fetches_;
    std::vector<Bytes> results_;
    bool is_unavailable_ = false;
    KeyStore store_{provider_, {300s, 600s}, clock_, log_, [this](const std::string&, auto done) {
                        fetches_.push_back(std::move(done));
                    }};
};

TEST_F(KeyStoreTest, LoginsShareOneFetch) {
    find("a");
    find("a");
    publish("a");
    find("a");
    EXPECT_EQ(results_, std::vector<Bytes>(3, "found"));
    EXPECT_TRUE(fetches_.empty());
}

TEST_F(KeyStoreTest, ChecksTheDiscoveryDocumentAsConfigured) {
    provider_.issuer = "https://localhost/";
    provider_.discovery_url = "https://localhost/discovery";
    provider_.verifies_discovered_issuer = true;
    provider_.verified_endpoints = {"token_endpoint"};
    for (const char* const more :
         {R"("issuer":"https://other")",
          R"("issuer":"https://localhost","token_endpoint":"http://localhost/")",
          R"("issuer":"https://localhost")"}) {
        clock_.advance(60s);
        find("a");
        reply(fmt::format(R"({{"jwks_uri":"http://localhost/keys",{}}})", more));
    }
    publish("a");
    ASSERT_EQ(results_.size(), 3U);
    EXPECT_TRUE(results_[0].ends_with("its issuer is not the configured one")) << results_[0];
    EXPECT_TRUE(results_[1].ends_with("its token_endpoint is not an https:// URL")) << results_[1];
    EXPECT_EQ(results_[2], "found");
}

TEST_F(KeyStoreTest, UsesTheKeysOfThePrefetch) {
    store_.prefetch();
    publish("a");
    find("a");
    EXPECT_EQ(results_, std::vector<Bytes>{"found"});
    EXPECT_TRUE(fetches_.empty());
}

TEST_F(KeyStoreTest, ALoginDoesNotWaitForAPrefetchThatHangs) {
    store_.prefetch();
    find("a");
    ASSERT_EQ(fetches_.size(), 2U);
    std::swap(fetches_.front(), fetches_.back());
    publish("a");
    EXPECT_EQ(results_, std::vector<Bytes>{"found"});
    reply(Error{ErrorKind::io, "timed out"});
    EXPECT_EQ(store_.failure(), "");
}

TEST_F(KeyStoreTest, FetchesAgainForAKeyThatIsNewerThanTheFetch) {
    find("a");
    find("b");
    publish("a");
    publish("b");
    EXPECT_EQ(results_, std::vector<Bytes>(2, "found"));
}

TEST_F(KeyStoreTest, LimitsFetchesForUnknownKeys) {
    for (int i = 0; i < KeyStore::kFetchBurst; ++i) {
        find(std::to_string(i));
        publish("a");
    }
    find("b");
    EXPECT_TRUE(fetches_.empty());
    EXPECT_TRUE(is_unavailable_);
    clock_.advance(KeyStore::kFetchInterval);
    find("b");
    publish("b");
    EXPECT_EQ(results_.back(), "found");
}

TEST_F(KeyStoreTest, AStaleTokenLeavesAFetchForANewKey) {
    for (int i = 0; i < 2 * KeyStore::kFetchBurst; ++i) {
        find("stale");
        if (!fetches_.empty()) publish("a");
    }
    find("new");
    publish("new");
    EXPECT_EQ(results_.back(), "found");
}

TEST_F(KeyStoreTest, LimitsWaitingLogins) {
    for (int i = 0; i < 5000; ++i) find("a");
    find("a", KeyStore::kWaitingBytesMax / 2);
    find("a", KeyStore::kWaitingBytesMax / 2);
    EXPECT_TRUE(is_unavailable_);
    EXPECT_EQ(
        results_,
        std::vector<Bytes>{"there is no key 'a': too many logins are waiting for the provider"});
}

TEST_F(KeyStoreTest, DropsAWithdrawnKeyByTime) {
    find("a");
    publish("a");
    clock_.advance(300s);
    find("a");
    publish("b");
    EXPECT_EQ(results_, (std::vector<Bytes>{"found", "there is no key 'a'"}));
}

TEST_F(KeyStoreTest, KeepsKnownKeysWhileTheProviderIsDown) {
    find("a");
    publish("a");
    clock_.advance(300s);
    find("a");
    reply(Bytes("<html>"));
    // This login does not wait for the fetch that it starts.
    find("a");
    EXPECT_EQ(results_, std::vector<Bytes>(3, "found"));
    EXPECT_EQ(fetches_.size(), 1U);
}

TEST_F(KeyStoreTest, DoesNotTakeAnOldFailureForAnOutage) {
    find("a");
    publish("a");
    find("b");
    reply(Bytes("<html>"));
    clock_.advance(301s);
    find("a");
    publish("b");
    EXPECT_EQ(results_.back(), "there is no key 'a'");
}

TEST_F(KeyStoreTest, RefreshesOldKeysWithoutALoginAndMarksTheWithdrawnOnes) {
    std::shared_ptr<const bool> is_withdrawn;
    store_.find("a", 0, [&](const auto& keys) { is_withdrawn = keys->front()->is_withdrawn; });
    publish("a");
    store_.refresh();
    EXPECT_TRUE(fetches_.empty());
    for (const ByteView id : {"a", "b"}) {
        EXPECT_FALSE(*is_withdrawn || store_.take_withdrawal());
        clock_.advance(300s);
        store_.refresh();
        publish(id);
    }
    EXPECT_TRUE(*is_withdrawn && store_.take_withdrawal());
}

TEST_F(KeyStoreTest, DropsTheKeysWhenAnOutageOutlastsTheGrace) {
    find("a");
    publish("a");
    for (const auto step : {899s, 5s}) {
        EXPECT_FALSE(store_.take_withdrawal());
        clock_.advance(step);
        store_.refresh();
        reply(Error{ErrorKind::io, "status 410"});
    }
    EXPECT_TRUE(store_.take_withdrawal());
    find("a");
    reply(Error{ErrorKind::io, "status 410"});
    EXPECT_TRUE(is_unavailable_);
}

}  // namespace
}  // namespace lvt::broker
