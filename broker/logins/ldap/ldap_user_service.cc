#include "broker/logins/ldap/ldap_user_service.h"

#include "broker/logins/ldap/ldap_connection.h"
#include "broker/logins/ldap/ldap_library.h"
#include "broker/logins/ldap/query_evaluator.h"
#include "cluster/outbound/address.h"
#include "protocol/base/log_text.h"

#include <fmt/format.h>

namespace lvt::broker {

namespace {

/// A request ends at the latest when it has had the time for this many addresses of each server.
constexpr std::int64_t kAddressesPerServerMax = 8;
constexpr ByteView kOddSpelling = "the directory does not confirm this spelling of the name";

ServiceReply ldap_refusal(Bytes reason) { return {ServiceReply::Verdict::deny, std::move(reason)}; }

ServiceReply local_refusal(Bytes reason) {
    return {.verdict = ServiceReply::Verdict::deny, .reason = std::move(reason), .is_local = true};
}

/// Collects why the servers have not decided a request.
struct LdapFailures {
    Bytes reasons;

    void add(ByteView host, const Error& error) {
        reasons += fmt::format("{}{}: {}", reasons.empty() ? "" : ", ", host, error.message);
    }
    bool ends_with_timeout() const { return reasons.ends_with(kServiceTimeout); }
};

const LdapQuery& query_for(const LdapSettings& settings, const AccessQuestion& question) {
    if (question.kind == AccessQuestion::Kind::vhost) return settings.vhost_query;
    return question.kind == AccessQuestion::Kind::topic ? settings.topic_query
                                                        : settings.resource_query;
}

LdapVariables variables_of_account(const Account& account) {
    LdapVariables variables = variables_of_user(account.user);
    if (!account.dn.empty()) variables["user_dn"] = account.dn;
    if (!account.client_id.empty()) variables["client_id"] = account.client_id;
    return variables;
}

class LdapServiceConnection final : public ServiceConnection {
public:
    explicit LdapServiceConnection(std::shared_ptr<LdapServers> servers)
        : servers_(std::move(servers)), settings_(servers_->settings()), connection_(*servers_) {}

    ServiceReply log_in(const Account& claimed) override {
        if (claimed.user.empty() || !is_log_text(claimed.user, kLogLineMax))
            return local_refusal("the name is empty, too long or has control characters");
        if (claimed.password.empty() && !settings_.other_bind)
            return local_refusal("a login without a password needs auth_ldap.other_bind");
        return on_any_server([&] { return try_login(claimed); });
    }

    ServiceReply decide(const Account& account, const AccessQuestion& question) override {
        return on_any_server([&] { return try_decision(account, question); });
    }

    void interrupt() override { connection_.interrupt(); }

private:
    using Attempt = std::function<Result<ServiceReply>()>;
    struct Server {
        std::string host;
        std::string address;
    };

    /// Tries the open connection, which the server may have closed, and then each address of each
    /// server once. The silent ones come last.
    ServiceReply on_any_server(const Attempt& attempt) {
        LdapFailures failures;
        std::string timed_out;
        if (connection_.is_open() && !servers_->is_silent(server_.address)) {
            if (auto reply = on_server(server_, attempt, failures)) return std::move(*reply);
            if (failures.ends_with_timeout())
                timed_out = server_.address;
            else
                failures = {};
        }
        connection_.close();
        std::vector<Server> silent;
        for (const std::string& host : settings_.servers) {
            const auto addresses = resolve_host(host);
            if (addresses.has_error()) {
                failures.add(host, addresses.error());
                continue;
            }
            for (const std::string& address : *addresses) {
                if (address == timed_out) continue;
                if (servers_->is_silent(address))
                    silent.push_back({host, address});
                else if (auto reply = on_server({host, address}, attempt, failures))
                    return std::move(*reply);
            }
        }
        for (const Server& server : silent)
            if (auto reply = on_server(server, attempt, failures)) return std::move(*reply);
        const bool is_timeout = settings_.servers.size() == 1 && failures.ends_with_timeout();
        return {
            ServiceReply::Verdict::error, is_timeout ? Bytes(kServiceTimeout) : failures.reasons};
    }

    /// Returns nothing, and adds to `failures`, after an error. Another server may do better.
    std::optional<ServiceReply> on_server(
        const Server& server, const Attempt& attempt, LdapFailures& failures) {
        server_ = server;
        connection_.set_timeout(settings_.timeout);
        servers_->note_request(server.address);
        Result<void> ready;
        if (!connection_.is_open()) ready = connection_.open(server.host, server.address);
        Result<ServiceReply> reply = ready.has_value() ? attempt() : ready.error();
        if (reply.has_value() || reply.error().kind != ErrorKind::io)
            servers_->note_answer(server.address);
        if (reply.has_value()) return std::move(*reply);
        // The next server may not know yet that this one has locked the account.
        const bool is_locked = reply.error().kind == ErrorKind::unsupported && !refuses_all_binds();
        connection_.close();
        failures.add(server.host, reply.error());
        if (is_locked) return ldap_refusal(failures.reasons);
        return std::nullopt;
    }

    /// Returns true if the server is also unwilling to bind a user who does not exist.
    bool refuses_all_binds() {
        // A server rejects a name outside its databases for another reason.
        const Bytes probe =
            bind_name_.find('=') != Bytes::npos
                ? "cn=leveret-probe," + bind_name_
                : filled_dn(settings_.user_bind_pattern, variables_of_user("cn=leveret-probe"));
        const Result<bool> is_bound = connection_.bind({probe, "none"});
        return is_bound.has_error() && is_bound.error().kind == ErrorKind::unsupported;
    }

    Result<void> bind_as_configured(const LdapIdentity& identity, ByteView key) {
        const Result<bool> is_bound = connection_.bind(identity);
        // An unwilling server says nothing about the user here.
        if (is_bound.has_error()) return Error{ErrorKind::io, is_bound.error().message};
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
        // A directory may allow only binds. Without a lookup, the entry only spells the name.
        if (found.has_error() && (!attribute.empty() || found.error().kind == ErrorKind::io))
            return found.error();
        if (found.has_error() || !*found || (*found)->size() != 1)
            return std::optional<DirectoryEntry>();
        DirectoryEntry entry = (*found)->front();
        if (attribute.empty())
            entry.values = {unescaped_dn(entry.dn.substr(entry.dn.find('=') + 1)), entry.dn};
        if (settings_.user_dn_pattern.find("${username}") == Bytes::npos) entry.values.clear();
        return std::optional(std::move(entry));
    }

    /// Returns the DN of a user whose entry is not found. After a lookup it is empty, unless the
    /// pattern makes a DN, or the name is one, as the subject of a certificate is.
    Bytes assumed_dn(const LdapVariables& variables, bool is_proved) {
        Bytes dn = filled_dn(settings_.user_dn_pattern, variables);
        if (settings_.lookup_attribute.empty()) return dn;
        if (dn.find('=') == Bytes::npos) return {};
        if (is_proved) return dn;
        // Rules must see the server's spelling, and not one that the client has chosen.
        const Result<SearchResult> found = connection_.search({dn});
        const bool is_found = found.has_value() && *found && (*found)->size() == 1;
        return is_found ? (*found)->front().dn : dn;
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
            bind_name_ = bind_name;
            LVT_TRY_ASSIGN(const bool is_bound, connection_.bind({bind_name, claimed.password}));
            if (!is_bound) return ldap_refusal("invalid credentials for " + bind_name);
        }
        if (!*entry) entry = find_entry(variables);
        if (entry.has_error()) return entry.error();
        DirectoryEntry found =
            *entry ? **entry : DirectoryEntry{assumed_dn(variables, is_proved), {}};
        Bytes typed = claimed.user;
        // Rules must see one spelling of a DN, also if the directory does not show the entry.
        if (!is_proved && !*entry && bind_name == typed && typed.contains('=')) {
            LVT_TRY_ASSIGN(const Bytes bound, connection_.bound_dn());
            if (bound.empty() && !is_plain_dn(typed)) return ldap_refusal(Bytes(kOddSpelling));
            found.dn = typed = comparable_dn(bound.empty() ? typed : bound);
        }
        std::optional<Bytes> name = canonical_name(typed, found.values);
        // A client cannot vary the spelling of a name that its certificate proves.
        const bool is_its_dn = comparable_dn(claimed.user) == comparable_dn(found.dn);
        if (is_proved && (!*entry || (!name && is_its_dn))) name = claimed.user;
        if (!name) return ldap_refusal(Bytes(kOddSpelling));
        if (!is_proved && settings_.other_bind)
            LVT_TRY(bind_as_configured(*settings_.other_bind, "other_bind"));
        return with_tags(
            {.user = *name,
             .dn = found.dn,
             .bind_name = std::move(bind_name),
             .client_id = claimed.client_id});
    }

    Result<ServiceReply> with_tags(Account account) {
        QueryEvaluator evaluator(connection_, variables_of_account(account), settings_.group_base);
        for (const auto& [tag, query] : settings_.tag_queries) {
            LVT_TRY_ASSIGN(const QueryEvaluator::Truth truth, evaluator.evaluate(query));
            if (truth == QueryEvaluator::Truth::yes) account.tags.push_back(tag);
        }
        return ServiceReply{ServiceReply::Verdict::allow, {}, std::move(account)};
    }

    Result<ServiceReply> try_decision(const Account& account, const AccessQuestion& question) {
        if (settings_.other_bind) {
            LVT_TRY(bind_as_configured(*settings_.other_bind, "other_bind"));
        } else {
            LVT_TRY_ASSIGN(
                const bool is_bound, connection_.bind({account.bind_name, account.password}));
            if (!is_bound) return ldap_refusal("the password is not valid any more");
        }
        LdapVariables variables = variables_of_account(account);
        variables["vhost"] = question.vhost;
        if (question.kind != AccessQuestion::Kind::vhost) {
            variables["resource"] = resource_name(question);
            variables["name"] = question.name;
            variables["permission"] = right_name(question.right);
        }
        if (question.kind == AccessQuestion::Kind::topic) {
            variables["routing_key"] = question.routing_key;
            if (question.right == Right::read && has_wildcard_word(account.client_id))
                variables.erase("client_id");
            for (const Bytes name : {"username", "vhost", "client_id"})
                if (variables.contains(name)) variables["variable_map." + name] = variables[name];
        }
        QueryEvaluator evaluator(connection_, std::move(variables), settings_.group_base);
        LVT_TRY_ASSIGN(const auto truth, evaluator.evaluate(query_for(settings_, question)));
        if (truth != QueryEvaluator::Truth::yes) return ldap_refusal("the query is not true");
        return ServiceReply{ServiceReply::Verdict::allow};
    }

    const std::shared_ptr<LdapServers> servers_;
    const LdapSettings& settings_;
    LdapConnection connection_;
    /// This is the name in the last user's bind.
    Bytes bind_name_;
    /// The connection, if it is open, leads to this server.
    Server server_;
};

}  // namespace

Result<UserService> make_ldap_user_service(const SettingSource& source) {
    LVT_TRY_ASSIGN(LdapSettings given, read_ldap_settings(source));
    const Result<const LdapLibrary*> library = ldap_library();
    if (library.has_error())
        return Error{ErrorKind::invalid, "auth_backends: ldap: " + library.error().message};
    const auto servers = std::make_shared<LdapServers>(**library, std::move(given));
    const LdapSettings& settings = servers->settings();
    UserService service{
        .name = "ldap",
        .connect = [servers] { return std::make_shared<LdapServiceConnection>(servers); },
        .connections_max = settings.connections_max,
        .timeout = settings.timeout,
        .idle_timeout = settings.idle_timeout,
        .needs_client_id = settings.uses_client_id,
        .needs_password = !settings.other_bind,
        .attempts_max = kAddressesPerServerMax * std::ssize(settings.servers)};
    service.constant_answer = [servers](const AccessQuestion& question) {
        const LdapQuery& query = query_for(servers->settings(), question);
        return query.kind == LdapQuery::Kind::constant ? std::optional(query.constant)
                                                       : std::nullopt;
    };
    if (settings.security == LdapSettings::Security::none) return service;
    if (const auto loaded = servers->tls().get(); loaded.has_error())
        return Error{ErrorKind::invalid, "auth_ldap.ssl_options.*: " + loaded.error().message};
    return service;
}

}  // namespace lvt::broker
