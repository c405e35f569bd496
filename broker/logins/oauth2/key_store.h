// KeyStore: the keys of one provider, static and fetched. Only the core's thread uses it.
//
// It fetches the key set when a token needs a key that is unknown or too old. Logins share a fetch,
// and the rate of fetches is limited, so that unauthenticated clients cannot overload the provider.
// While the provider is down, the known keys stay valid and their logins do not wait.
#pragma once

#include "broker/logins/oauth2/oauth2_settings.h"
#include "protocol/base/log_sink.h"

#include <functional>

namespace lvt::broker {

class KeyStore {
public:
    /// Gets the URL, and calls `done` later with the body of a successful response.
    using Fetch = std::function<void(const std::string& url, std::function<void(Result<Bytes>)>)>;
    /// The keys are valid during the call. There is at least one, unless it is an error.
    using Found = std::function<void(Result<std::vector<const SigningKey*>>)>;

    /// After a burst of kFetchBurst fetches, there is one in each kFetchInterval.
    static constexpr int kFetchBurst = 5;
    static constexpr Milliseconds kFetchInterval{5000};
    static constexpr std::size_t kWaitingMax = 1000;

    /// `provider`, `clock` and `log` must outlive it, and it must outlive its fetches.
    KeyStore(
        const OAuthProvider& provider, Milliseconds max_age, const Clock& clock, LogSink& log,
        Fetch fetch);

    /// Calls `found` once, at once or after a fetch.
    void find(const Bytes& key_id, Found found);
    /// Returns the issuer that the discovery document names, or an empty string.
    const std::string& discovered_issuer() const { return discovered_issuer_; }

private:
    struct Waiting {
        Bytes key_id;
        Found found;
        /// The fetch began before the login, so the key may have been published since.
        bool joined_late = false;
    };

    /// Returns false if the rate limit forbids it.
    bool start_fetch();
    void on_discovery(Result<Bytes> body);
    void fetch_key_set(const std::string& url);
    void finish_fetch(Result<SigningKeys> keys);
    void reply(const Bytes& key_id, const Found& found) const;

    const OAuthProvider& provider_;
    const Milliseconds max_age_;
    const Clock& clock_;
    LogSink& log_;
    const Fetch fetch_;

    std::string discovered_issuer_;
    SigningKeys fetched_;
    /// These two times are monotonic. Each fetch moves the second one ahead by kFetchInterval.
    Milliseconds fetched_at_{0};
    Milliseconds rate_limit_at_{0};
    bool is_fetching_ = false;
    /// It is empty unless the last fetch has failed.
    std::string failure_;
    Milliseconds failed_at_{0};
    std::vector<Waiting> waiting_;
};

}  // namespace lvt::broker
