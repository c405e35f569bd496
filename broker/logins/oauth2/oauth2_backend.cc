#include "broker/logins/oauth2/oauth2_backend.h"

#include "broker/logins/oauth2/token_checks.h"
#include "broker/logins/web_client.h"

namespace lvt::broker {
namespace {

constexpr std::size_t kKeyResponseBytesMax = 1024 * 1024;

KeyStore::Fetch fetcher_for(
    BackendContext& context, const OAuthProvider& provider, Milliseconds timeout) {
    return [&context, &provider, timeout](
               const std::string& url, std::function<void(Result<Bytes>)> done) {
        WebRequest request;
        request.url = url;
        request.timeout = request.connect_timeout = timeout;
        request.answer_bytes_max = kKeyResponseBytesMax;
        request.tls.cacertfile = provider.cacertfile;
        request.tls.verify_peer = request.tls.verify_host = provider.verifies_peer;
        context.web().send(std::move(request), [done = std::move(done)](WebAnswer answer) {
            if (answer.error.empty() && answer.status == 200) return done(std::move(answer.body));
            done(
                Error{
                    ErrorKind::io,
                    answer.error.empty() ? fmt::format("status {}", answer.status) : answer.error});
        });
    };
}

}  // namespace

OAuth2Backend::OAuth2Backend(BackendContext& context, std::shared_ptr<const OAuthSettings> settings)
    : clock_(context.clock), settings_(std::move(settings)) {
    for (const auto& [name, provider] : settings_->providers) {
        stores_.try_emplace(
            name,
            provider,
            KeyStore::Lifetime{settings_->keys_max_age, settings_->outage_grace},
            clock_,
            context.log,
            fetcher_for(context, provider, settings_->request_timeout));
    }
}

void OAuth2Backend::check(const LoginAttempt& attempt, LoginDone done) {
    if (Result<void> begun = begin(attempt.password, done); begun.has_error())
        done({std::nullopt, std::move(begun).error().message});
}

void OAuth2Backend::fetch_keys() {
    for (auto& [name, store] : stores_) store.prefetch();
}

bool OAuth2Backend::refresh_keys() {
    bool has_withdrawn = false;
    for (auto& [name, store] : stores_) {
        store.refresh();
        has_withdrawn = store.take_withdrawal() || has_withdrawn;
    }
    return has_withdrawn;
}

std::vector<std::string> OAuth2Backend::failures() const {
    std::vector<std::string> reasons;
    for (const auto& [name, store] : stores_) {
        if (!store.failure().empty()) reasons.push_back("cannot fetch keys: " + store.failure());
        for (const auto& [id, why] : store.file_failures())
            reasons.push_back(fmt::format("cannot read the key '{}': {}", id, why));
    }
    return reasons;
}

Result<void> OAuth2Backend::begin(ByteView password, const LoginDone& done) {
    LVT_TRY_ASSIGN(const Jwt token, parse_jwt(password));
    const Result<const ResourceServer*> server = find_resource_server(*settings_, token);
    if (server.has_error()) return server.error();
    const OAuthProvider& provider = settings_->providers.at((*server)->provider);
    LVT_TRY(check_algorithm(provider, token));
    // A login that waits keeps no parsed claims, which can be many times the token's size. The
    // password stays valid for as long as `done` is kept.
    auto found = [this, password, server = *server, done](const auto& keys) {
        if (keys.has_error())
            return done({std::nullopt, keys.error().message, keys.error().kind == ErrorKind::io});
        Result<Principal> principal = finish(*parse_jwt(password), *server, *keys);
        if (principal.has_error()) return done({std::nullopt, principal.error().message});
        done({std::move(*principal)});
    };
    const Bytes& key_id = token.key_id.empty() ? provider.default_key : token.key_id;
    stores_.at((*server)->provider).find(key_id, password.size(), std::move(found));
    return {};
}

Result<Principal> OAuth2Backend::finish(
    const Jwt& token, const ResourceServer& server, std::span<const SigningKey* const> keys) {
    LVT_TRY_ASSIGN(const SigningKey* const key, check_signature(keys, token));
    LVT_TRY(check_issuer(
        settings_->providers.at(server.provider),
        stores_.at(server.provider).discovered_issuers(),
        token));
    Result<Principal> principal = principal_of_token(*settings_, server, token, clock_.now().wall);
    if (principal.has_value()) principal->is_withdrawn = key->is_withdrawn;
    return principal;
}

}  // namespace lvt::broker
