#include "broker/config/load/erlang_terms.h"

#include "broker/config/keys/erlang_keys.h"
#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/nearest_key.h"
#include "broker/config/load/oauth_terms.h"
#include "broker/config/syntax/encrypted_value.h"
#include "broker/config/syntax/erlang_parser.h"
#include "broker/config/syntax/erlang_writer.h"
#include "protocol/base/split.h"
#include "protocol/base/text.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <iterator>
#include <map>
#include <optional>

namespace lvt::broker {
namespace {

using Kind = ErlangTerm::Kind;

constexpr std::string_view kErlangBlanks = " \t\r\n";

/// These socket options are for Erlang, and have no key in rabbitmq.conf.
constexpr std::string_view kSocketDefaults[] = {
    "binary", "packet", "reuseaddr", "active", "inet", "inet6", "raw"};

/// A section is about TLS, logins or listeners if its name has one of these words.
constexpr std::string_view kAccessWords[] = {
    "ssl", "tls", "https", "auth", "login", "credential", "_user", "listen", "tcp_config"};

bool is_in_access_section(std::string_view path) {
    const std::string_view sections = path.substr(0, path.rfind('.'));
    return std::ranges::any_of(kAccessWords, [=](auto word) { return sections.contains(word); });
}

/// Escapes an arbitrary name, so that it is one word of a key.
std::string escaped_word(std::string_view name) {
    std::string out;
    for (const char byte : name) {
        if (byte == '.' || byte == '\\') out += '\\';
        out += byte;
    }
    return out;
}

/// Converts an address such as {127,0,0,1} or {0,0,0,0,0,0,0,1}.
std::optional<std::string> address_text(const ErlangTerm& tuple) {
    constexpr std::size_t kV4 = 4, kV6 = 8;
    const std::size_t size = tuple.items.size();
    if (tuple.kind != Kind::tuple || (size != kV4 && size != kV6)) return std::nullopt;
    std::string out;
    for (const ErlangTerm& part : tuple.items) {
        if (part.kind != Kind::number) return std::nullopt;
        if (!out.empty()) out += size == kV4 ? '.' : ':';
        std::uint16_t number = 0;
        const char* const end = part.text.data() + part.text.size();
        if (std::from_chars(part.text.data(), end, number).ptr != end) return std::nullopt;
        out += size == kV4 ? part.text : fmt::format("{:x}", number);
    }
    return out;
}

/// Returns the value in the syntax of rabbitmq.conf, or nothing if it would need several lines.
std::optional<std::string> value_text(const ErlangTerm& term) {
    if (term.is_scalar()) return term.text;
    if (term.is_pair() && term.items[0].is_atom("encrypted") && term.items[1].is_scalar())
        return std::string{kEncryptedPrefix} + term.items[1].text;
    return address_text(term);
}

/// Converts a listener such as 5672, {"127.0.0.1", 5672} or {{127,0,0,1}, 5672}.
std::optional<std::string> listener_text(const ErlangTerm& term) {
    if (term.is_scalar()) return term.text;
    if (term.kind != Kind::tuple || term.items.size() != 2 || !term.items[1].is_scalar())
        return std::nullopt;
    const std::optional<std::string> host = value_text(term.items[0]);
    if (!host) return std::nullopt;
    const bool is_v6 = host->find(':') != std::string::npos;
    return fmt::format("{}{}{}:{}", is_v6 ? "[" : "", *host, is_v6 ? "]" : "", term.items[1].text);
}

/// Returns whether the term is a list of properties like {cacertfile, "x"}. A lone atom means true.
bool has_properties(const ErlangTerm& term) {
    return term.kind == Kind::list && std::ranges::any_of(term.items, &ErlangTerm::is_pair) &&
           std::ranges::all_of(term.items, [](const ErlangTerm& item) {
               return item.is_pair() || item.kind == Kind::atom;
           });
}

/// Returns the IANA name of a suite such as {ecdhe_rsa, aes_256_gcm, aead, sha384}, or of the map
/// with the same parts. The name ends with the PRF, or with the MAC if the suite has no own PRF.
std::string cipher_suite_name(const ErlangTerm& suite) {
    static constexpr std::string_view kParts[] = {"key_exchange", "cipher", "mac", "prf"};
    std::map<std::string_view, std::string_view> parts;
    for (std::size_t i = 0; i < std::min(suite.items.size(), std::size(kParts)); ++i) {
        const ErlangTerm& item = suite.items[i];
        if (item.is_pair())
            parts[item.items[0].text] = item.items[1].text;
        else
            parts[kParts[i]] = item.text;
    }
    const bool has_prf = !parts["prf"].empty() && parts["prf"] != "default_prf";
    const std::string_view exchange = parts["key_exchange"];
    return upper_case(
        fmt::format(
            "tls_{}{}_{}",
            exchange == "any" ? "" : fmt::format("{}_with_", exchange),
            parts["cipher"],
            parts[has_prf ? "prf" : "mac"]));
}

class Translator {
public:
    explicit Translator(ErlangSettings& out) : out_(out) {}

    /// `path` is for example "rabbit.heartbeat".
    void take(const std::string& path, const ErlangTerm& value);

    void refuse(const std::string& path) { out_.refused.push_back({path, line_}); }

private:
    struct Special {
        std::string_view path;
        bool (Translator::*take)(const ErlangTerm& value);
    };
    static const Special kSpecial[];

    void add(std::string key, std::string value) {
        out_.keys.push_back({std::move(key), std::move(value), line_});
    }

    /// Translates the terms of login backends that are neither scalars nor lists of scalars.
    bool take_login_term(const std::string& key, const ErlangTerm& value) {
        if (key.starts_with("auth_ldap.queries.")) return add(key, erlang_text(value)), true;
        const bool is_bind = key == "auth_ldap.dn_lookup_bind" || key == "auth_ldap.other_bind";
        if (!is_bind && key != "auth_cache.cached_backend") return false;
        if (value.kind != Kind::tuple || value.items.size() != 2) return false;
        const std::optional<std::string> first = value_text(value.items[0]);
        const std::optional<std::string> second = value_text(value.items[1]);
        if (!first || !second) return false;
        add(key + (is_bind ? ".user_dn" : ".authn"), *first);
        add(key + (is_bind ? ".password" : ".authz"), *second);
        return true;
    }

    bool take_plainly(const std::string& path, const ErlangTerm& value) {
        const std::string key = key_of_term(path);
        if (take_login_term(key, value)) return true;
        if (key.ends_with("listeners.tcp") || key.ends_with("listeners.ssl"))
            return take_listeners(key, value);
        if (key.ends_with(".ciphers") && is_key(key + ".1")) return take_ciphers(key, value);
        if (has_properties(value)) {
            for (const ErlangTerm& item : value.items) {
                const ErlangTerm is_true{Kind::atom, "true", {}, item.line};
                const bool is_pair = item.is_pair();
                take(
                    fmt::format("{}.{}", path, is_pair ? item.items[0].text : item.text),
                    is_pair ? item.items[1] : is_true);
            }
            return true;
        }
        if (key.empty()) return false;
        if (const std::optional<std::string> text = value_text(value)) {
            if (!is_key(key)) return false;
            add(key, *text);
            return true;
        }
        // An empty list sets nothing.
        if (value.kind == Kind::list && value.items.empty())
            return is_key(key) || is_key_prefix(key);
        const bool is_list = value.kind == Kind::list && is_key(key + ".1") &&
                             std::ranges::all_of(value.items, &ErlangTerm::is_scalar);
        for (std::size_t i = 0; is_list && i < value.items.size(); ++i)
            add(fmt::format("{}.{}", key, i + 1), value.items[i].text);
        if (is_list) return true;
        if (!is_unsupported_key(key)) return false;
        // The value does not matter: the key only causes its warning or its error.
        add(key, "...");
        return true;
    }

    bool take_listeners(const std::string& key, const ErlangTerm& value) {
        if (value.kind != Kind::list) return false;
        if (value.items.empty()) add(key, "none");
        for (std::size_t i = 0; i < value.items.size(); ++i) {
            const std::optional<std::string> text = listener_text(value.items[i]);
            if (!text) return false;
            add(fmt::format("{}.{}", key, i + 1), *text);
        }
        return true;
    }

    /// Translates a list of suites, or one string of names with colons between them.
    bool take_ciphers(const std::string& key, const ErlangTerm& value) {
        std::size_t count = 0;
        const auto add_suite = [&](std::string_view name) {
            add(fmt::format("{}.{}", key, ++count), std::string(name));
        };
        std::ranges::for_each(split(value.text, ':'), add_suite);
        for (const ErlangTerm& one : value.items)
            add_suite(one.is_scalar() ? one.text : cipher_suite_name(one));
        return true;
    }

    /// Translates ssl.protocol_version, which is one version or a list of them.
    bool take_protocol_version(const ErlangTerm& value) {
        if (!value.is_scalar()) return take_plainly("ssl.versions", value);
        add("ssl.versions.1", value.text);
        return true;
    }

    /// Adds KEY.NAME = true for each name in the list.
    bool take_names(const std::string& key, const ErlangTerm& value) {
        if (value.kind != Kind::list || !std::ranges::all_of(value.items, &ErlangTerm::is_scalar))
            return false;
        for (const ErlangTerm& name : value.items)
            add(fmt::format("{}.{}", key, escaped_word(name.text)), "true");
        return true;
    }
    bool take_loopback_users(const ErlangTerm& value) {
        if (value.kind == Kind::list && value.items.empty()) add("loopback_users", "none");
        return take_names("loopback_users", value);
    }
    bool take_user_tags(const ErlangTerm& value) {
        if (value.kind == Kind::list && value.items.empty())
            add("default_user_tags.administrator", "false");
        return take_names("default_user_tags", value);
    }

    bool take_permissions(const ErlangTerm& value) {
        static constexpr std::string_view kPermissionNames[] = {"configure", "write", "read"};
        if (value.kind != Kind::list || value.items.size() != std::size(kPermissionNames))
            return false;
        for (std::size_t i = 0; i < std::size(kPermissionNames); ++i) {
            if (!value.items[i].is_scalar()) return false;
            add(fmt::format("default_permissions.{}", kPermissionNames[i]), value.items[i].text);
        }
        return true;
    }

    /// Translates 0.4, {absolute, "1GiB"}, {relative, 0.4} or {mem_relative, 1.0}. A plain number
    /// is relative for memory, and absolute for the disk.
    bool take_limit(const std::string& key, bool plain_is_relative, const ErlangTerm& value) {
        if (value.is_scalar()) {
            add(key + (plain_is_relative ? ".relative" : ".absolute"), value.text);
            return true;
        }
        if (!value.is_pair() || !value.items[1].is_scalar()) return false;
        const std::string& kind = value.items[0].text;
        if (kind != "absolute" && kind != "relative" && kind != "mem_relative") return false;
        add(key + (kind == "absolute" ? ".absolute" : ".relative"), value.items[1].text);
        return true;
    }
    bool take_memory(const ErlangTerm& value) {
        return take_limit("vm_memory_high_watermark", true, value);
    }
    bool take_disk(const ErlangTerm& value) { return take_limit("disk_free_limit", false, value); }

    /// Translates a list such as ['rabbit@a', 'rabbit@b'], or {LIST, disc}.
    bool take_cluster_nodes(const ErlangTerm& value) {
        const bool has_type = value.kind == Kind::tuple && value.items.size() == 2;
        const ErlangTerm& nodes = has_type ? value.items[0] : value;
        if (nodes.kind != Kind::list || !std::ranges::all_of(nodes.items, &ErlangTerm::is_scalar))
            return false;
        for (std::size_t i = 0; i < nodes.items.size(); ++i)
            add(fmt::format("cluster_formation.classic_config.nodes.{}", i + 1),
                nodes.items[i].text);
        return true;
    }

    /// Translates [internal, {ldap, internal}]. In a pair, the first backend checks passwords and
    /// the second one permissions.
    bool take_auth_backends(const ErlangTerm& value) {
        if (value.kind != Kind::list || value.items.empty()) return false;
        for (std::size_t i = 0; i < value.items.size(); ++i) {
            const ErlangTerm& one = value.items[i];
            const std::string key = fmt::format("auth_backends.{}", i + 1);
            if (one.kind == Kind::atom) {
                add(key, one.text);
                continue;
            }
            if (!one.is_pair()) return false;
            const ErlangTerm& second = one.items[1];
            const bool is_list = second.kind == Kind::list && second.items.size() == 1;
            const ErlangTerm& authorizer = is_list ? second.items[0] : second;
            if (authorizer.kind != Kind::atom) return false;
            add(key + ".authn", one.items[0].text);
            add(key + ".authz", authorizer.text);
        }
        return true;
    }

    bool take_socket_options(const ErlangTerm& value) {
        if (value.kind != Kind::list) return false;
        for (const ErlangTerm& item : value.items) {
            const std::string& name = item.items.empty() ? item.text : item.items[0].text;
            if (std::ranges::find(kSocketDefaults, name) != std::end(kSocketDefaults)) continue;
            const std::string path = fmt::format("rabbit.tcp_listen_options.{}", name);
            if (item.is_pair())
                take(path, item.items[1]);
            else
                refuse(path);
        }
        return true;
    }
    /// Translates a pair such as {true, 0}.
    bool take_linger(const ErlangTerm& value) {
        if (!value.is_pair() || !value.items[1].is_scalar()) return false;
        add("tcp_listen_options.linger.on", value.items[0].text);
        add("tcp_listen_options.linger.timeout", value.items[1].text);
        return true;
    }

    /// Translates a pair such as {false, 250}.
    bool take_prefetch(const ErlangTerm& value) {
        if (!value.is_pair() || !value.items[1].is_scalar()) return false;
        add("default_consumer_prefetch.global", value.items[0].text);
        add("default_consumer_prefetch", value.items[1].text);
        return true;
    }

    /// Translates RabbitMQ 3.6's form [{connection, info}, {default, error}].
    bool take_log_levels(const ErlangTerm& value) {
        if (value.kind != Kind::list || !std::ranges::all_of(value.items, &ErlangTerm::is_pair))
            return false;
        for (const ErlangTerm& item : value.items) {
            line_ = item.line;
            if (!item.items[1].is_scalar()) return false;
            add(fmt::format("log.{}.level", item.items[0].text), item.items[1].text);
        }
        return true;
    }

    /// Translates <<"x">> or {file, "/x"}.
    bool take_passphrase(const ErlangTerm& value) {
        const std::string key = "config_entry_decoder.passphrase";
        if (value.is_pair() && value.items[0].is_atom("file") && value.items[1].is_scalar()) {
            add(key + "_file", value.items[1].text);
            return true;
        }
        if (value.kind == Kind::text) add(key, value.text);
        return value.kind == Kind::text;
    }

    /// Translates load_definitions, where the atom `none` means that there is no file.
    bool take_definitions(const ErlangTerm& value) {
        if (!value.is_scalar()) return false;
        if (!value.is_atom("none")) add("load_definitions", value.text);
        return true;
    }

    ErlangSettings& out_;
    unsigned line_ = 0;
};

const Translator::Special Translator::kSpecial[] = {
    {"rabbit.loopback_users", &Translator::take_loopback_users},
    {"rabbit.default_user_tags", &Translator::take_user_tags},
    {"rabbit.default_permissions", &Translator::take_permissions},
    {"rabbit.vm_memory_high_watermark", &Translator::take_memory},
    {"rabbit.disk_free_limit", &Translator::take_disk},
    {"rabbit.cluster_nodes", &Translator::take_cluster_nodes},
    {"rabbit.auth_backends", &Translator::take_auth_backends},
    {"rabbit.tcp_listen_options", &Translator::take_socket_options},
    {"rabbit.tcp_listen_options.linger", &Translator::take_linger},
    {"rabbit.default_consumer_prefetch", &Translator::take_prefetch},
    {"rabbit.log_levels", &Translator::take_log_levels},
    {"rabbit.config_entry_decoder.passphrase", &Translator::take_passphrase},
    {"rabbit.load_definitions", &Translator::take_definitions},
    {"rabbitmq_management.load_definitions", &Translator::take_definitions},
    {"ssl.protocol_version", &Translator::take_protocol_version},
};

void Translator::take(const std::string& path, const ErlangTerm& value) {
    line_ = value.line;
    // `undefined` means that the term is not set. Only the consumer timeout differs: there the atom
    // turns a default off.
    if (value.is_atom("undefined") && path != "rabbit.consumer_timeout") return;
    for (const Special& one : kSpecial) {
        if (one.path != path) continue;
        if (!(this->*one.take)(value)) refuse(path);
        return;
    }
    if (!take_plainly(path, value)) refuse(path);
}

}  // namespace

void take_erlang_term(const std::string& path, const ErlangTerm& value, ErlangSettings& out) {
    if (!take_oauth_term(path, value, out)) Translator{out}.take(path, value);
}

Result<ErlangSettings> read_erlang_config(std::string_view text) {
    LVT_TRY_ASSIGN(const ErlangTerm all, parse_erlang_term(text));
    const auto is_application = [](const ErlangTerm& one) {
        return one.is_pair() && one.items[1].kind == Kind::list;
    };
    if (all.kind != Kind::list) {
        return Error{
            ErrorKind::invalid,
            fmt::format("{}: expected a list of applications: [{{rabbit, [...]}}].", all.line)};
    }
    ErlangSettings out;
    for (const ErlangTerm& application : all.items) {
        if (!is_application(application))
            return Error{
                ErrorKind::invalid,
                fmt::format("{}: expected {{APPLICATION, [...]}}", application.line)};
        const std::string& name = application.items[0].text;
        for (const ErlangTerm& one : application.items[1].items) {
            if (one.kind != Kind::atom && !one.is_pair())
                return Error{
                    ErrorKind::invalid, fmt::format("{}: expected {{KEY, VALUE}}", one.line)};
            const ErlangTerm is_true{Kind::atom, "true", {}, one.line};
            const bool is_pair = one.is_pair();
            take_erlang_term(
                fmt::format("{}.{}", name, is_pair ? one.items[0].text : one.text),
                is_pair ? one.items[1] : is_true,
                out);
        }
    }
    return out;
}

bool is_erlang_config(std::string_view text) {
    if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
    const std::size_t first = text.find_first_not_of(kErlangBlanks);
    return first != std::string_view::npos && (text[first] == '[' || text[first] == '%');
}

void report_term(
    const std::string& source, const std::string& path, Faults& faults,
    std::vector<std::string>& warnings) {
    if (faults.is_full()) return;
    const std::string key = key_of_term(path);
    if (is_key(key) || is_key_prefix(key)) {
        faults.mark_rejected(key);
        return faults.add_if_used(
            names_port_or_file(key) ? "" : key,
            fmt::format(
                "{}: {}: the value is not understood; correct it, or write the setting as {} in "
                "the syntax of rabbitmq.conf",
                source,
                path,
                key));
    }
    const std::string unknown = fmt::format("{}: unknown term {}", source, path);
    if (const std::string meant = nearest_term(path); !meant.empty()) {
        faults.mark_rejected(meant);
        return faults.add(fmt::format("{}; did you mean '{}'?", unknown, meant));
    }
    // The terms of an unknown application have no key, and nothing reads them.
    if (!key.empty() && is_in_access_section(path))
        return faults.add_if_used(key, unknown + "; correct or remove it");
    warnings.push_back(unknown + " has no effect");
}

}  // namespace lvt::broker
