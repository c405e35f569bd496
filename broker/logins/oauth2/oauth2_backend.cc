#include "broker/logins/oauth2/oauth2_backend.h"

#include "broker/logins/oauth2/key_store.h"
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
            done(Error{
                ErrorKind::io,
                answer.error.empty() ? fmt::format("status {}", answer.status) : answer.error});
        });
    };
}

class OAuth2Backend final : public LoginBackend {
public:
    OAuth2Backend(BackendContext& context, OAuthSettings settings)
        : clock_(context.clock), settings_(std::move(settings)) {
        for (const auto& [name, provider] : settings_.providers) {
            stores_.try_emplace(
                name,
                provider,
                settings_.keys_max_age,
                clock_,
                context.log,
                fetcher_for(context, provider, settings_.request_timeout));
        }
    }

    void check(const LoginAttempt& attempt, LoginDone done) override {
        if (Result<void> begun = begin(attempt.password, done); begun.has_error())
            done({std::nullopt, std::move(begun).error().message});
    }

private:
    /// Makes the checks that need no key. If they pass, `done` is called when the key is found.
    Result<void> begin(ByteView password, const LoginDone& done) {
        const Result<Jwt> token = parse_jwt(password);
        if (token.has_error()) return token.error();
        const Result<const ResourceServer*> server = find_resource_server(settings_, *token);
        if (server.has_error()) return server.error();
        const OAuthProvider& provider = settings_.providers.at((*server)->provider);
        LVT_TRY(check_algorithm(provider, *token));
        // A login that waits keeps no parsed claims, which can be many times the token's size. The
        // password stays valid for as long as `done` is kept.
        auto found = [this, password, server = *server, done](const auto& keys) {
            Result<Principal> principal =
                keys.has_value() ? finish(*parse_jwt(password), *server, *keys) : keys.error();
            if (principal.has_error()) return done({std::nullopt, principal.error().message});
            done({std::move(*principal)});
        };
        const Bytes& key_id = token->key_id.empty() ? provider.default_key : token->key_id;
        stores_.at((*server)->provider).find(key_id, std::move(found));
        return {};
    }

    Result<Principal> finish(
        const Jwt& token, const ResourceServer& server, std::span<const SigningKey* const> keys) {
        LVT_TRY(check_signature(keys, token));
        LVT_TRY(check_issuer(
            settings_.providers.at(server.provider),
            stores_.at(server.provider).discovered_issuer(),
            token));
        return principal_of_token(settings_, server, token, clock_.now().wall);
    }

    const Clock& clock_;
    const OAuthSettings settings_;
    std::map<std::string, KeyStore> stores_;
};

}  // namespace

Result<std::shared_ptr<LoginBackend>> make_oauth2_backend(BackendContext& context) {
    Result<OAuthSettings> settings = parse_oauth_settings(context.settings);
    if (settings.has_error()) return std::move(settings).error();
    for (const std::string& line : settings->warnings)
        context.log.log(LogLevel::warning, "{}", line);
    return std::make_shared<OAuth2Backend>(context, std::move(*settings));
}

}  // namespace lvt::broker
