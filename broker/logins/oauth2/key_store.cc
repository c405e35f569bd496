#include "broker/logins/oauth2/key_store.h"

#include "broker/config/values.h"
#include "broker/logins/oauth2/jwt.h"
#include "cluster/outbound/uri_secrets.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/log_text.h"
#include "protocol/base/text.h"

#include <algorithm>
#include <utility>

namespace lvt::broker {
namespace {

/// For this time after a failed fetch, logins with known keys do not wait for the provider.
constexpr Milliseconds kOutageMemory{300'000};
/// A waiting login is counted with this much besides its token.
constexpr std::size_t kWaitingLoginBytes = 512;
constexpr std::size_t kMissingKeysMax = 1000;

}  // namespace

KeyStore::KeyStore(
    const OAuthProvider& provider, Lifetime lifetime, const Clock& clock, LogSink& log, Fetch fetch)
    : provider_(provider),
      lifetime_(lifetime),
      clock_(clock),
      log_(log),
      fetch_(std::move(fetch)) {}

bool KeyStore::has_key_set() const {
    return !provider_.jwks_uri.empty() || !provider_.discovery_url.empty();
}

void KeyStore::prefetch() {
    if (!has_key_set() || !provider_.keys.empty() || is_fetching_) return;
    start_fetch();
    // This fetch may hang although the provider is back, so the first login starts its own.
    is_fetching_ = false;
}

void KeyStore::refresh() {
    read_key_files();
    const Milliseconds now = clock_.now().monotonic;
    // The burst of fetches is left to the logins.
    if (!fetched_.empty() && now - fetched_at_ >= lifetime_.max_age && !is_fetching_ &&
        rate_limit_at_ <= now)
        start_fetch();
}

void KeyStore::read_key_files() {
    SigningKeys next = static_;
    for (const auto& [id, path] : provider_.key_files) {
        Result<SigningKey> key = read_key_file(path);
        if (key.has_value()) {
            file_failures_.erase(id);
            next.erase(id);
            next.emplace(id, std::move(*key));
            continue;
        }
        // A file that is being rewritten is unusable for a moment, so one failure keeps the key.
        if (file_failures_.insert_or_assign(id, key.error().message).second) continue;
        if (next.erase(id) > 0)
            log_.log(LogLevel::warning, "oauth2: cannot use {}: {}", path, key.error().message);
    }
    replace(static_, std::move(next));
}

void KeyStore::replace(SigningKeys& keys, SigningKeys next) {
    for (const auto& [id, key] : keys) {
        const auto [first, end] = next.equal_range(id);
        const auto same = std::ranges::find(first, end, key, &SigningKeys::value_type::second);
        if (same != end) {
            same->second.is_withdrawn = key.is_withdrawn;
            continue;
        }
        log_.log(LogLevel::info, "oauth2: the key '{}' is withdrawn", log_text(id));
        *key.is_withdrawn = has_withdrawn_ = true;
    }
    keys = std::move(next);
}

void KeyStore::find(const Bytes& key_id, std::size_t token_bytes, Found found) {
    const bool is_known = fetched_.contains(key_id);
    if (!has_key_set() || provider_.keys.contains(key_id) ||
        (is_known && clock_.now().monotonic - fetched_at_ < lifetime_.max_age))
        return reply(key_id, found);
    const bool joins_late = is_fetching_;
    // After an old failure, the provider may be back and have withdrawn the key.
    const bool is_down = !failure_.empty() && clock_.now().monotonic - failed_at_ < kOutageMemory;
    // A key that no fetch has looked for may be the provider's newest.
    if (!joins_late && !start_fetch(key_id))
        return reply(key_id, found, !is_known && !missing_.contains(std::hash<Bytes>()(key_id)));
    if (is_known && is_down) return reply(key_id, found);
    const std::size_t bytes = kWaitingLoginBytes + token_bytes;
    if (waiting_bytes_ + bytes > kWaitingBytesMax) return reply(key_id, found, true);
    wait({key_id, std::move(found), bytes, joins_late});
}

void KeyStore::wait(Waiting login) {
    waiting_bytes_ += login.bytes;
    waiting_.push_back(std::move(login));
}

bool KeyStore::start_fetch(const Bytes& key_id) {
    const Milliseconds now = clock_.now().monotonic;
    const int burst = kFetchBurst - (missing_.contains(std::hash<Bytes>()(key_id)) ? 1 : 0);
    if (rate_limit_at_ - now > (burst - 1) * kFetchInterval) return false;
    rate_limit_at_ = std::max(rate_limit_at_, now) + kFetchInterval;
    is_fetching_ = true;
    ++fetch_number_;
    if (provider_.discovery_url.empty())
        fetch_key_set(provider_.jwks_uri);
    else
        get(provider_.discovery_url, [this](auto body) { on_discovery(std::move(body)); });
    return true;
}

void KeyStore::get(const std::string& url, std::function<void(Result<Bytes>)> done) {
    fetch_(url, [this, number = fetch_number_, done = std::move(done)](Result<Bytes> body) {
        if (number == fetch_number_) done(std::move(body));
    });
}

void KeyStore::on_discovery(Result<Bytes> body) {
    const auto fail = [this](std::string_view why) {
        finish_fetch(
            Error{
                ErrorKind::io,
                fmt::format("{}: {}", hide_passwords(provider_.discovery_url), why)});
    };
    if (body.has_error()) return fail(body.error().message);
    const auto document = parse_json_object(*body);
    const std::string url = document ? string_field(*document, "jwks_uri") : "";
    if (url.empty()) return fail("the response has no jwks_uri");
    const bool needs_tls = provider_.discovery_url.starts_with("https:");
    for (const std::string& name : provider_.verified_endpoints) {
        const std::string one = string_field(*document, name);
        if (!one.empty() && !(needs_tls ? one.starts_with("https://") : is_safe_key_url(one)))
            return fail(fmt::format("its {} is not an https:// URL", name));
    }
    if (provider_.verifies_discovered_issuer &&
        trimmed(string_field(*document, "issuer"), "/") != trimmed(provider_.issuer, "/"))
        return fail("its issuer is not the configured one");
    // AD FS has a second issuer for its access tokens.
    discovered_issuers_ = {
        string_field(*document, "issuer"), string_field(*document, "access_token_issuer")};
    std::erase(discovered_issuers_, "");
    fetch_key_set(url);
}

void KeyStore::fetch_key_set(const std::string& url) {
    get(url, [this, shown = log_text(hide_passwords(url))](const Result<Bytes>& body) {
        Result<SigningKeys> keys = body.has_value() ? parse_key_set(*body) : body.error();
        if (keys.has_value()) return finish_fetch(std::move(keys));
        finish_fetch(Error{ErrorKind::io, fmt::format("{}: {}", shown, keys.error().message)});
    });
}

void KeyStore::finish_fetch(Result<SigningKeys> keys) {
    is_fetching_ = false;
    if (keys.has_value()) {
        if (!failure_.empty()) log_.log(LogLevel::info, "oauth2: the keys can be fetched again");
        failure_.clear();
        replace(fetched_, std::move(*keys));
        fetched_at_ = clock_.now().monotonic;
        for (const auto& [id, key] : fetched_) missing_.erase(std::hash<Bytes>()(id));
    } else {
        if (failure_.empty())
            log_.log(LogLevel::warning, "oauth2: cannot fetch keys: {}", keys.error().message);
        failure_ = keys.error().message;
        failed_at_ = clock_.now().monotonic;
        if (failed_at_ - fetched_at_ >= lifetime_.max_age + lifetime_.outage_grace)
            replace(fetched_, {});
    }
    waiting_bytes_ = 0;
    for (Waiting& one : std::exchange(waiting_, {})) {
        const bool is_missing = failure_.empty() && !fetched_.contains(one.key_id);
        if (is_missing && !one.joined_late) {
            if (missing_.size() >= kMissingKeysMax) missing_.clear();
            missing_.insert(std::hash<Bytes>()(one.key_id));
        }
        if (is_missing && one.joined_late && (is_fetching_ || start_fetch(one.key_id)))
            wait({std::move(one.key_id), std::move(one.found), one.bytes});
        else
            reply(one.key_id, one.found);
    }
}

void KeyStore::reply(const Bytes& key_id, const Found& found, bool is_turned_away) const {
    const SigningKeys& from = provider_.keys.contains(key_id) ? static_ : fetched_;
    std::vector<const SigningKey*> keys;
    for (auto [at, end] = from.equal_range(key_id); at != end; ++at) keys.push_back(&at->second);
    if (!keys.empty()) return found(std::move(keys));
    std::string why = fmt::format("there is no key '{}'", log_text(key_id));
    if (!failure_.empty())
        why += ": cannot fetch keys: " + failure_;
    else if (is_turned_away)
        why += ": too many logins are waiting for the provider";
    const bool is_absent = failure_.empty() && !is_turned_away;
    found(Error{is_absent ? ErrorKind::not_found : ErrorKind::io, std::move(why)});
}

}  // namespace lvt::broker
