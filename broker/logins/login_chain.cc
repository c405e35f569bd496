#include "broker/logins/login_chain.h"

#include "broker/auth/access.h"
#include "broker/auth/permissions.h"
#include "broker/auth/principal.h"
#include "broker/core/context/permission_check.h"
#include "broker/core/topology/topology.h"
#include "broker/logins/compiled_logins.h"
#include "broker/logins/oauth2/oauth2_backend.h"

#include <fmt/format.h>

#include <vector>

namespace lvt::broker {
namespace {

/// RecordDecider looks up the permissions of a user's record in the topology.
class RecordDecider final : public AccessDecider {
public:
    RecordDecider(const Topology& topology, Bytes user)
        : topology_(topology), record_{std::move(user)} {}

    std::optional<AccessAnswer> known(const AccessQuestion& question) const override {
        const Rights& rights = topology_.rights_of(record_);
        const VirtualHost* const vhost = topology_.find_vhost(question.vhost);
        if (!vhost || !rights.opens(question.vhost)) return AccessAnswer{false};
        if (question.kind == AccessQuestion::Kind::vhost) return AccessAnswer{true};
        if (question.kind != AccessQuestion::Kind::topic)
            return AccessAnswer{
                has_right(topology_, record_, *vhost, question.right, question.name)};
        return AccessAnswer{has_topic_right(
            rights,
            question.vhost,
            question.right,
            question.name,
            question.routing_key,
            question.client_id)};
    }

private:
    const Topology& topology_;
    const Principal record_;
};

/// Returns the principal's own tags, or else those of its record.
std::vector<Bytes> recorded_tags(const Topology& topology, const Principal& principal) {
    return topology.rights_of(principal).tags;
}

/// Returns a decider that follows the record's current permissions. A principal needs it if it has
/// tags that the record lacks.
std::shared_ptr<AccessDecider> make_record_decider(const Topology& topology, Bytes user) {
    return std::make_shared<RecordDecider>(topology, std::move(user));
}

constexpr ByteView kInternalBackend = "internal";
constexpr ByteView kTokenBackend = "oauth2";

Account account_of(const LoginAttempt& attempt) {
    return {
        .user = attempt.user,
        .password = attempt.password,
        .client_id = attempt.client_id,
        .vhost = attempt.vhost};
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
        backend.service->log_in(account_of(attempt), is_shared, [done](const ServiceReply& reply) {
            if (reply.verdict == ServiceReply::Verdict::error)
                return done({{std::nullopt, "failed: " + reply.reason, !reply.may_be_refusal}});
            if (reply.verdict == ServiceReply::Verdict::deny)
                return done({{std::nullopt, reply.reason}});
            const Principal principal{reply.account.user, rights_with_tags({}, reply.account.tags)};
            done({{principal}, reply.account});
        });
    }

    static LoginResult refusal(ByteView backend, const Found& found) {
        return {std::nullopt, fmt::format("{}: {}", backend, found.refusal), found.is_unavailable};
    }

    void authorize(const LoginAttempt& first, Found proved, const LoginDone& done) const {
        // A directory returns its own spelling of the name, but the record may have the client's.
        if (authn_.service && names_.authz == kInternalBackend && topology_.find_user(first.user))
            proved.principal->user = first.user;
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
            account.client_id = attempt.client_id;
            account.tags = tags;
            principal.decider =
                authz_.service->make_decider(std::move(account), names_.caches_authz);
        } else if (granted.principal->rights) {
            principal.rights = rights_with_tags(*granted.principal->rights, tags);
            if (!principal.expires_at) principal.expires_at = granted.principal->expires_at;
            if (!principal.is_withdrawn) principal.is_withdrawn = granted.principal->is_withdrawn;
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

LoginChain::LoginChain(const LoginConfig& config, EventLoop& loop, const Clock& clock, LogSink& log)
    : config_(config), context_{clock, log, loop} {
    if (!config.compiled) return;
    const CompiledLogins& compiled = *config.compiled;
    for (const auto& [name, service] : compiled.services)
        backends_[name].service = std::make_shared<ServiceBackend>(
            service, compiled.cache, compiled.login_wait_max, context_);
    if (!compiled.tokens) return;
    tokens_ = std::make_shared<OAuth2Backend>(context_, compiled.tokens);
    backends_[Bytes(kTokenBackend)].local = tokens_;
}

void LoginChain::install(Authenticator& authenticator, const Topology& topology) {
    backends_[Bytes(kInternalBackend)] = {authenticator.backends().front()};
    const auto entries_of = [&](const std::vector<ChainEntry>& chain) {
        LoginBackends entries;
        for (const ChainEntry& one : chain)
            entries.push_back(
                std::make_shared<Entry>(
                    one, backends_.at(one.authn), backends_.at(one.authz), topology));
        return entries;
    };
    if (!config_.chain.empty()) authenticator.backends() = entries_of(config_.chain);
    authenticator.http_backends() = entries_of(config_.http_chain);
    if (tokens_) context_.post([tokens = tokens_] { tokens->fetch_keys(); });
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

std::vector<std::string> LoginChain::problems() const {
    std::vector<std::string> lines;
    for (const auto& service : services()) {
        if (service->failure().empty()) continue;
        lines.push_back(
            fmt::format("the login backend {} fails: {}", service->name(), service->failure()));
    }
    if (!tokens_) return lines;
    for (const std::string& failure : tokens_->failures())
        lines.push_back("the login backend oauth2 " + failure);
    return lines;
}

}  // namespace lvt::broker
