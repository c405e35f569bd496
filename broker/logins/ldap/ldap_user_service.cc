#include "broker/logins/ldap/ldap_user_service.h"

#include "broker/logins/ldap/ldap_connection.h"
#include "broker/logins/ldap/ldap_library.h"
#include "broker/logins/ldap/query_evaluator.h"
#include "protocol/base/log_text.h"

#include <fmt/format.h>

#include <atomic>

namespace lvt::broker {

namespace {

/// The pool reports the timeout of a single server, so the connection's own comes this much later.
constexpr Milliseconds kLdapTimeoutMargin{1000};

/// All connections of the backend share this.
struct LdapServers {
    LdapServers(const LdapLibrary& loaded, LdapSettings given)
        : library(loaded), settings(std::move(given)) {}

    const LdapLibrary& library;
    const LdapSettings settings;
    /// This server has replied last, so new connections try it first.
    std::atomic<std::size_t> preferred = 0;
};

ServiceReply ldap_refusal(Bytes reason) { return {ServiceReply::Verdict::deny, std::move(reason)}; }

const LdapQuery& query_for(const LdapSettings& settings, const AccessQuestion& question) {
    if (question.kind == AccessQuestion::Kind::vhost) return settings.vhost_query;
    return question.kind == AccessQuestion::Kind::topic ? settings.topic_query
                                                        : settings.resource_query;
}

LdapVariables variables_of_account(const Account& account) {
    LdapVariables variables = variables_of_user(account.user);
    variables["user_dn"] = account.dn;
    return variables;
}

class LdapServiceConnection final : public ServiceConnection {
public:
    explicit LdapServiceConnection(std::shared_ptr<LdapServers> servers)
        : servers_(std::move(servers)),
          settings_(servers_->settings),
          connection_(servers_->library, settings_) {}

    ServiceReply log_in(const Account& claimed) override {
        if (claimed.user.empty() || !is_log_text(claimed.user, kLogLineMax))
            return ldap_refusal("the name is empty, too long or has control characters");
        if (claimed.password.empty() && !settings_.other_bind)
            return ldap_refusal("a login without a password needs auth_ldap.other_bind");
        return on_any_server([&] { return try_login(claimed); });
    }

    ServiceReply decide(const Account& account, const AccessQuestion& question) override {
        return on_any_server([&] { return try_decision(account, question); });
    }

    void interrupt() override { connection_.interrupt(); }

private:
    /// Tries the open connection, which the server may have closed, and then each server once.
    ServiceReply on_any_server(const std::function<Result<ServiceReply>()>& attempt) {
        const Milliseconds now = clock_.now().monotonic;
        if (now - std::exchange(last_use_, now) > settings_.idle_timeout) connection_.close();
        const std::size_t count = settings_.servers.size();
        const Milliseconds timeout =
            count == 1 ? settings_.timeout + kLdapTimeoutMargin
                       : settings_.timeout / static_cast<int>(count + 1) + Milliseconds(1);
        Bytes reasons;
        // The server of a failed connection comes last.
        std::size_t next = connection_.is_open() ? server_ + 1 : servers_->preferred.load();
        for (std::size_t opened = 0; connection_.is_open() || opened < count;) {
            Result<void> ready;
            if (!connection_.is_open()) {
                server_ = next++ % count;
                ++opened;
                ready = connection_.open(settings_.servers[server_], timeout);
            }
            Result<ServiceReply> reply = ready.has_value() ? attempt() : ready.error();
            if (reply.has_value()) {
                servers_->preferred = server_;
                return std::move(*reply);
            }
            connection_.close();
            if (opened == 0 && reply.error().kind == ErrorKind::io) continue;
            reasons += fmt::format(
                "{}{}: {}",
                reasons.empty() ? "" : ", ",
                settings_.servers[server_],
                reply.error().message);
            if (reply.error().kind != ErrorKind::io) break;
        }
        return {ServiceReply::Verdict::error, reasons};
    }

    Result<void> bind_as_configured(const LdapIdentity& identity, ByteView key) {
        const Result<bool> is_bound = connection_.bind(identity);
        if (is_bound.has_error()) return is_bound.error();
        if (*is_bound) return {};
        return Error{ErrorKind::invalid, fmt::format("the server rejects auth_ldap.{}", key)};
    }

    /// Returns nothing unless the user has exactly one visible entry. Its values spell the name.
    Result<std::optional<DirectoryEntry>> find_entry(const LdapVariables& variables) {
        const Bytes& attribute = settings_.lookup_attribute;
        DirectorySearch search{filled_dn(settings_.user_dn_pattern, variables)};
        if (!attribute.empty())
            search = {
                settings_.lookup_base,
                SearchScope::subtree,
                equality_filter(attribute, filled_text(settings_.user_dn_pattern, variables)),
                attribute};
        const Result<SearchResult> found = connection_.search(search);
        if (found.has_error()) return found.error();
        if (!*found || (*found)->size() != 1) return std::optional<DirectoryEntry>();
        DirectoryEntry entry = (*found)->front();
        if (attribute.empty())
            entry.values = {unescaped_dn(entry.dn.substr(entry.dn.find('=') + 1)), entry.dn};
        if (settings_.user_dn_pattern.find("${username}") == Bytes::npos) entry.values.clear();
        return std::optional(std::move(entry));
    }

    Result<ServiceReply> try_login(const Account& claimed) {
        const LdapVariables variables = variables_of_user(claimed.user);
        const bool is_proved = claimed.password.empty();
        Result<std::optional<DirectoryEntry>> entry = std::optional<DirectoryEntry>();
        Bytes bind_name = filled_dn(settings_.user_bind_pattern, variables);
        if (settings_.lookup_bind) {
            LVT_TRY(bind_as_configured(*settings_.lookup_bind, "dn_lookup_bind"));
            entry = find_entry(variables);
            if (entry.has_error()) return entry.error();
            if (!*entry) return ldap_refusal("the lookup finds no entry, or several");
            bind_name = (*entry)->dn;
        }
        if (is_proved) {
            LVT_TRY(bind_as_configured(*settings_.other_bind, "other_bind"));
        } else {
            const Result<bool> is_bound = connection_.bind({bind_name, claimed.password});
            if (is_bound.has_error()) return is_bound.error();
            if (!*is_bound) return ldap_refusal("invalid credentials for " + bind_name);
        }
        if (!*entry) entry = find_entry(variables);
        if (entry.has_error()) return entry.error();
        const DirectoryEntry found =
            entry->value_or(DirectoryEntry{filled_dn(settings_.user_dn_pattern, variables), {}});
        const std::optional<Bytes> name = canonical_name(claimed.user, found.values);
        if (!name) return ldap_refusal("the directory does not confirm this spelling of the name");
        if (!is_proved && settings_.other_bind)
            LVT_TRY(bind_as_configured(*settings_.other_bind, "other_bind"));
        return with_tags({.user = *name, .dn = found.dn, .bind_name = std::move(bind_name)});
    }

    Result<ServiceReply> with_tags(Account account) {
        QueryEvaluator evaluator(connection_, variables_of_account(account), settings_.group_base);
        for (const auto& [tag, query] : settings_.tag_queries) {
            const Result<QueryEvaluator::Truth> truth = evaluator.evaluate(query);
            if (truth.has_error()) return truth.error();
            if (*truth == QueryEvaluator::Truth::yes) account.tags.push_back(tag);
        }
        return ServiceReply{ServiceReply::Verdict::allow, {}, std::move(account)};
    }

    Result<ServiceReply> try_decision(const Account& account, const AccessQuestion& question) {
        if (settings_.other_bind) {
            LVT_TRY(bind_as_configured(*settings_.other_bind, "other_bind"));
        } else {
            const Result<bool> is_bound = connection_.bind({account.bind_name, account.password});
            if (is_bound.has_error()) return is_bound.error();
            if (!*is_bound) return ldap_refusal("the password is not valid any more");
        }
        LdapVariables variables = variables_of_account(account);
        variables["vhost"] = question.vhost;
        if (question.kind != AccessQuestion::Kind::vhost) {
            variables["resource"] = resource_name(question);
            variables["name"] = question.name;
            variables["permission"] = right_name(question.right);
        }
        if (question.kind == AccessQuestion::Kind::topic)
            variables["routing_key"] = question.routing_key;
        QueryEvaluator evaluator(connection_, std::move(variables), settings_.group_base);
        const auto truth = evaluator.evaluate(query_for(settings_, question));
        if (truth.has_error()) return truth.error();
        if (*truth != QueryEvaluator::Truth::yes) return ldap_refusal("the query is not true");
        return ServiceReply{ServiceReply::Verdict::allow};
    }

    const std::shared_ptr<LdapServers> servers_;
    const LdapSettings& settings_;
    /// A thread that is left behind at a stop may outlive the node's clock.
    SystemClock clock_;
    LdapConnection connection_;
    std::size_t server_ = 0;
    Milliseconds last_use_{0};
};

}  // namespace

Result<UserService> make_ldap_user_service(const BackendContext& context) {
    Result<LdapSettings> settings = read_ldap_settings(context);
    if (settings.has_error()) return settings.error();
    const Result<const LdapLibrary*> library = ldap_library();
    if (library.has_error())
        return Error{ErrorKind::invalid, "auth_backends: ldap: " + library.error().message};
    const auto servers = std::make_shared<LdapServers>(**library, std::move(*settings));
    return UserService{
        "ldap",
        [servers] { return std::make_shared<LdapServiceConnection>(servers); },
        servers->settings.connections_max,
        servers->settings.timeout,
        !servers->settings.other_bind,
        [servers](const AccessQuestion& question) {
            const LdapQuery& query = query_for(servers->settings, question);
            const bool is_constant = query.kind == LdapQuery::Kind::constant;
            return is_constant ? std::optional(query.constant) : std::nullopt;
        }};
}

}  // namespace lvt::broker
