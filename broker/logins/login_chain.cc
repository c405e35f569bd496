#include "broker/logins/login_chain.h"

#include "broker/auth/permissions.h"
#include "broker/logins/http_user_service.h"
#include "broker/logins/ldap/ldap_user_service.h"
#include "broker/logins/oauth2/oauth2_backend.h"
#include "broker/logins/record_decider.h"
#include "broker/logins/setting_reader.h"

#include <fmt/format.h>

namespace lvt::broker {

namespace {

constexpr ByteView kInternalBackend = "internal";
constexpr ByteView kTokenBackend = "oauth2";

/// Takes the place of a backend whose settings are wrong.
class DisabledBackend final : public LoginBackend {
public:
    void check(const LoginAttempt& /*attempt*/, LoginDone done) override {
        done({std::nullopt, "disabled by a mistake in its settings, which the log names at start"});
    }
};

Result<CacheSettings> read_cache_settings(const BackendContext& context) {
    constexpr std::int64_t kLifetimeMsMax = std::int64_t{365} * 24 * 3600 * 1000;
    SettingReader reader(context.settings, "auth_cache.");
    CacheSettings cache;
    cache.lifetime =
        Milliseconds(reader.integer("cache_ttl", 0, kLifetimeMsMax, cache.lifetime.count()));
    cache.keeps_refusals = reader.flag("cache_refusals", false);
    LVT_TRY(reader.finish(context.log));
    return cache;
}

/// The configuration has left out the entries with backends that the build lacks.
Result<UserService> make_user_service(
    [[maybe_unused]] ByteView name, const BackendContext& context) {
#ifndef LEVERET_WITHOUT_LDAP
    if (name == "ldap") return make_ldap_user_service(context);
#endif
    return make_http_user_service(context);
}

std::shared_ptr<const Rights> rights_with_tags(Rights rights, std::vector<Bytes> tags) {
    rights.tags = std::move(tags);
    return std::make_shared<const Rights>(std::move(rights));
}

}  // namespace

/// One entry of a chain. It asks its authn backend, and then its authz backend if that is another.
class LoginChain::Entry final : public LoginBackend {
public:
    Entry(ChainEntry names, Backend authn, Backend authz, const Topology& topology)
        : names_(std::move(names)),
          authn_(std::move(authn)),
          authz_(std::move(authz)),
          topology_(topology) {}

    void check(const LoginAttempt& attempt, LoginDone done) override {
        if (attempt.is_token && names_.authn != kTokenBackend)
            return done({std::nullopt, names_.authn + ": takes no tokens"});
        ask(authn_, names_.caches_authn, attempt, [this, &attempt, done](Found proved) {
            if (!proved.principal) return done(refusal(names_.authn, proved));
            if (names_.authz == names_.authn) return done({combine(proved, proved, attempt)});
            authorize(attempt, std::move(proved), done);
        });
    }

private:
    struct Found : LoginResult {
        /// It is set if a service has accepted the user.
        Account account = {};
    };

    static void ask(
        const Backend& backend, bool is_shared, const LoginAttempt& attempt,
        const std::function<void(Found)>& done) {
        if (backend.local)
            return backend.local->check(
                attempt, [done](LoginResult one) { done({std::move(one)}); });
        // A service takes a request without a password for one that a certificate has proved.
        if (attempt.password.empty() && !attempt.is_proved)
            return done({{std::nullopt, "the password is empty"}});
        const Account claimed{attempt.user, attempt.password};
        backend.service->log_in(claimed, is_shared, [done](const ServiceReply& reply) {
            if (reply.verdict == ServiceReply::Verdict::error)
                return done({{std::nullopt, "failed: " + reply.reason}});
            if (reply.verdict == ServiceReply::Verdict::deny)
                return done({{std::nullopt, reply.reason}});
            const Principal principal{reply.account.user, rights_with_tags({}, reply.account.tags)};
            done({{principal}, reply.account});
        });
    }

    static LoginResult refusal(ByteView backend, const Found& found) {
        return {std::nullopt, fmt::format("{}: {}", backend, found.refusal)};
    }

    void authorize(const LoginAttempt& first, Found proved, const LoginDone& done) const {
        const auto attempt = std::make_shared<LoginAttempt>(first);
        attempt->user = proved.principal->user;
        attempt->is_proved = true;
        // As in RabbitMQ, the second backend gets the password too. A token is not passed on.
        if (names_.authn == kTokenBackend) attempt->password.clear();
        auto on_found = [this, attempt, proved = std::move(proved), done](const Found& granted) {
            if (!granted.principal) return done(refusal(names_.authz, granted));
            done({combine(proved, granted, *attempt)});
        };
        ask(authz_, names_.caches_authz, *attempt, std::move(on_found));
    }

    /// As in RabbitMQ, the tags of both backends count, except those of `http` as the second one.
    std::vector<Bytes> tags_of(const Found& proved, const Found& granted) const {
        std::vector<Bytes> tags = recorded_tags(topology_, *proved.principal);
        if (names_.authz == "http") return tags;
        for (Bytes& tag : recorded_tags(topology_, *granted.principal))
            if (std::ranges::count(tags, tag) == 0) tags.push_back(std::move(tag));
        return tags;
    }

    Principal combine(
        const Found& proved, const Found& granted, const LoginAttempt& attempt) const {
        Principal principal = *proved.principal;
        if (names_.authn != kInternalBackend) principal.backend = names_.authn;
        const std::vector<Bytes> tags = tags_of(proved, granted);
        if (authz_.service) {
            principal.rights = rights_with_tags({}, tags);
            Account account = granted.account;
            account.password = attempt.password;
            account.tags = tags;
            principal.decider =
                authz_.service->make_decider(std::move(account), names_.caches_authz);
        } else if (granted.principal->rights) {
            principal.rights = rights_with_tags(*granted.principal->rights, tags);
            if (!principal.expires_at) principal.expires_at = granted.principal->expires_at;
        } else if (tags.size() > recorded_tags(topology_, *granted.principal).size()) {
            principal.rights = rights_with_tags({}, tags);
            principal.decider = make_record_decider(topology_, principal.user);
        } else {
            principal.rights = nullptr;
        }
        return principal;
    }

    const ChainEntry names_;
    const Backend authn_;
    const Backend authz_;
    const Topology& topology_;
};

Result<LoginChain::Backend> LoginChain::make_backend(const std::string& name) {
    if (name == kTokenBackend) {
        Result<std::shared_ptr<LoginBackend>> tokens = make_oauth2_backend(context_);
        if (tokens.has_error()) return tokens.error();
        return Backend{std::move(*tokens)};
    }
    Result<UserService> service = make_user_service(name, context_);
    if (service.has_error()) return service.error();
    const Result<CacheSettings> cache = read_cache_settings(context_);
    if (cache.has_error()) return cache.error();
    return Backend{
        nullptr, std::make_shared<ServiceBackend>(std::move(*service), *cache, context_)};
}

Result<void> LoginChain::configure() {
    for (const std::string name : {"http", "ldap", "oauth2"}) {
        if (!config_.uses(name)) continue;
        Result<Backend> backend = make_backend(name);
        if (backend.has_value()) {
            backends_[name] = std::move(*backend);
            continue;
        }
        if (!config_.admits_internal_users()) return backend.error();
        context_.log.log(
            LogLevel::warning,
            "{}; the backend {} refuses every login",
            backend.error().message,
            name);
        backends_[name] = {std::make_shared<DisabledBackend>()};
    }
    return {};
}

void LoginChain::install(Authenticator& authenticator, const Topology& topology) {
    backends_[Bytes(kInternalBackend)] = {authenticator.backends().front()};
    const auto entries_of = [&](const std::vector<ChainEntry>& chain) {
        LoginBackends entries;
        for (const ChainEntry& one : chain)
            entries.push_back(std::make_shared<Entry>(
                one, backends_.at(one.authn), backends_.at(one.authz), topology));
        return entries;
    };
    if (!config_.chain.empty()) authenticator.backends() = entries_of(config_.chain);
    authenticator.http_backends() = entries_of(config_.http_chain);
}

void LoginChain::stop() {
    context_.web().stop();
    for (const auto& service : services()) service->stop();
}

std::vector<std::shared_ptr<ServiceBackend>> LoginChain::services() const {
    std::vector<std::shared_ptr<ServiceBackend>> all;
    for (const auto& [name, backend] : backends_)
        if (backend.service) all.push_back(backend.service);
    return all;
}

}  // namespace lvt::broker
