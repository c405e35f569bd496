#include "broker/config/load/load_config.h"

#include "broker/config/feature.h"
#include "broker/config/host/data_dir.h"
#include "broker/config/keys/accepted_keys.h"
#include "broker/config/keys/erlang_keys.h"
#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/nearest_key.h"
#include "broker/config/load/access_checks.h"
#include "broker/config/load/environment.h"
#include "broker/config/load/file_settings.h"
#include "broker/config/load/implied_settings.h"
#include "broker/config/load/login_chains.h"
#include "broker/config/load/overrides.h"
#include "broker/config/load/parts.h"
#include "broker/config/load/protocol_ports.h"
#include "broker/config/load/references.h"
#include "cluster/discovery/node_name.h"
#include "cluster/discovery/settings.h"
#include "cluster/outbound/uri_secrets.h"
#include "protocol/base/assert.h"
#include "protocol/base/split.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <ranges>
#include <utility>

namespace lvt::broker {
namespace {

class Loader {
public:
    explicit Loader(const ConfigSources& sources) : sources_(sources) {}

    CheckedConfig load() {
        build();
        std::vector<std::string> faults = faults_.finish(
            [this](std::string_view key) { return is_of_unused_part(key, config(), plugins_); },
            config().warnings);
        return {std::move(draft_.config), std::move(faults)};
    }

private:
    Config& config() { return draft_.config; }

    std::vector<Setting> all_settings() const {
        return settings_ | std::views::values | std::ranges::to<std::vector>();
    }

    /// These two take the result of a check of several keys, which has one line per fault.
    void report(const Result<void>& result) {
        if (result.has_error()) report_lines(result.error().message);
    }
    void report_lines(std::string_view lines) {
        for (const std::string_view line : split(lines, '\n'))
            faults_.add_combined(
                with_source({ErrorKind::invalid, std::string(line)}, all_settings()).message);
    }

    /// Every step runs whatever the earlier ones have found, so that all faults are reported.
    void build() {
        config().warnings = sources_.warnings;
        config().memory_total_bytes = sources_.machine.memory_bytes;
        const std::string encrypts_links = collect();
        assign_all();
        report_overrides(given_, config().warnings);
        stay_with_earlier_data();
        if (sources_.only_locates || faults_.is_full()) return;
        if (encrypts_links.empty()) report(imply_cluster_listener());
        report(bind_links(encrypts_links));
        report(advertise());
        report(resolve_login_chains(draft_, settings_));
        finish_passwords(draft_, settings_);
        finish_security();
        finish();
        report(check_features(config()));
        for (const Feature* const one : features())
            if (one->compile_config) report(one->compile_config(config()));
    }

    /// Puts the assignments of all sources into given_, with the one that wins last. Returns
    /// EnvironmentSettings::encrypts_links.
    std::string collect() {
        for (const std::string& fault : sources_.faults) faults_.add(fault);
        const EnvironmentSettings environment =
            read_environment(sources_.environment, sources_.machine.host_name, faults_);
        FileSettings files = read_config_files(sources_, faults_);
        config().files = std::move(files.files);
        given_ = fallbacks();
        append(given_, std::move(files.assignments));
        append(config().warnings, std::move(files.warnings));
        append(config().warnings, environment.warnings);
        append(given_, management_over_tls(given_, environment));
        append(given_, environment.assignments);
        for (const auto& [key, value] : sources_.set)
            given_.push_back({key, value, "--set", Level::set});
        if (sources_.only_locates) {
            faults_ = {};
            std::erase_if(given_, [](const Assignment& one) {
                return one.key != "data_dir" && one.key != "node_name" && !is_decoder(one);
            });
        }
        resolve_all_references();
        rename_old_listener();
        for (Assignment& one : given_)
            one.is_replaced = sources_.ephemeral && one.level != Level::set &&
                              one.level != Level::fallback &&
                              names_port_or_file(canonical_key(one.key));
        mark_replaced_entries(given_, config().warnings);
        return environment.encrypts_links;
    }

    void resolve_all_references() {
        for (Assignment& one : std::exchange(given_, {})) {
            const Result<void> resolved = one.level == Level::fallback
                                              ? Result<void>()
                                              : resolve_references(one, sources_.environment);
            if (resolved.has_value())
                given_.push_back(std::move(one));
            else
                reject(one.key, resolved.error());
        }
    }

    void reject(std::string_view key, const Error& error) {
        faults_.add(error.message);
        faults_.mark_rejected(key);
    }

    template <class T>
    static void append(std::vector<T>& to, std::vector<T> from) {
        to.insert(to.end(), from.begin(), from.end());
    }

    std::vector<Assignment> fallbacks() const {
        std::vector<Assignment> out;
        const auto add = [&out](std::string key, std::string value) {
            out.push_back({std::move(key), std::move(value), "default", Level::fallback});
        };
        for (const KeyRule& rule : key_rules())
            if (rule.fallback) add(std::string{rule.pattern}, rule.fallback);
        const unsigned cpus = sources_.machine.cpus;
        add("io_threads", std::to_string(cpus <= 2 ? 0u : std::min(cpus - 1, 4u)));
        add("node_name", complete_node_name("rabbit", sources_.machine.host_name));
        add("listeners.tcp.default", sources_.ephemeral ? "127.0.0.1:0" : "5672");
        add("loopback_users.guest", "true");
        add("default_user_tags.administrator", "true");
        add("log.console.stdio", "stderr");
        if (!sources_.ephemeral) add("data_dir", default_data_dir(sources_.environment).string());
        return out;
    }

    static bool is_decoder(const Assignment& one) {
        return one.key.starts_with("config_entry_decoder.");
    }

    /// How values are decrypted comes first, wherever it stands.
    void assign_all() {
        for (const Assignment& one : given_)
            if (is_decoder(one)) report_assignment(one, assign(one));
        Loader unused(sources_);
        for (Assignment& one : given_) {
            if (is_decoder(one) || faults_.is_full()) continue;
            if (const Result<void> decrypted = decrypt(one); decrypted.has_error())
                reject(one.key, decrypted.error());
            else
                report_assignment(one, (one.is_replaced ? unused : *this).assign(one));
        }
        for (const Assignment& one : dependent_defaults(draft_))
            if (!settings_.contains(one.key)) report(assign(one));
        inherit_tls_versions(draft_);
        check_idle_versions();
    }

    /// An unknown key or a wrong port may be the very line that was meant to turn its part on.
    void report_assignment(const Assignment& given, const Result<void>& result) {
        if (result.has_value()) return;
        const std::string key = canonical_key(given.key);
        if (!is_key(key)) {
            const std::string meant = nearest_key(key);
            return reject(meant.empty() ? key : meant, result.error());
        }
        if (names_port_or_file(key) && (key.contains(".listeners.") || !is_unsupported_key(key)))
            return reject(key, result.error());
        faults_.add_if_used(key, result.error().message);
        faults_.mark_rejected(key);
    }

    /// A TLS client whose versions cannot be set offers 1.2, so its list must allow that.
    void check_idle_versions() {
        for (const Assignment& one : given_) {
            const UnsupportedKey* const idle =
                one.key.contains(".versions.") ? find_unsupported(idle_keys(), one.key) : nullptr;
            if (one.is_replaced || !idle || !idle->pattern.ends_with(".versions.$")) continue;
            const auto allows_it = [&](const Assignment& other) {
                return other.value == "tlsv1.2" && !other.is_replaced &&
                       find_unsupported(idle_keys(), other.key) == idle;
            };
            if (std::ranges::none_of(given_, allows_it))
                report_assignment(one, refused(one, "add tlsv1.2 to the list, or remove it"));
        }
    }

    Result<void> bind_links(const std::string& encrypted_by) {
        LVT_TRY_ASSIGN(const auto links, links_listener(draft_, settings_, encrypted_by));
        return links ? assign(*links) : Result<void>();
    }

    Result<void> imply_cluster_listener() {
        if (sources_.ephemeral || settings_.contains("cluster.listener") ||
            !implies_cluster_listener(config()))
            return {};
        config().cluster_listener_is_implied = true;
        return assign({"cluster.listener", std::to_string(kDefaultPeerPort), "default"});
    }

    /// Where peers dial, unless it was said: a task of Marathon at its agent's ports, a node whose name was given with a host at that host, as in RabbitMQ.
    Result<void> advertise() {
        const auto& formation = config().cluster_formation;
        if (formation.contains("cluster.advertise")) return {};
        if (const auto task = marathon_address(sources_.environment, formation)) {
            if (task->empty()) return {};
            return assign({"cluster.advertise", *task, "environment HOST", Level::environment});
        }
        const bool alone = std::ranges::all_of(
            formation, [](const auto& one) { return one.first == "cluster.secret"; });
        const std::string host = config().node_name.substr(config().node_name.find('@') + 1);
        if (alone || host == sources_.machine.host_name) return {};
        const auto listener = formation.find("cluster.listener");
        ListenAddress bound{"::", 0};
        if (listener != formation.end()) {
            const Expected fault = parse_listen_address(listener->second, bound);
            ASSERT(fault.empty());
        }
        if ((bound.host != "::" && bound.host != "0.0.0.0") || !discovery::parse_host_port(host))
            return {};
        return assign({"cluster.advertise", host, "node_name", Level::fallback});
    }

    /// Variables are taken as they are, as RabbitMQ does.
    Result<void> decrypt(Assignment& given) const {
        if (!given.value.starts_with(kEncryptedPrefix) || given.level == Level::environment)
            return {};
        Result<std::string> text =
            decrypted_value(given.value.substr(kEncryptedPrefix.size()), draft_.decoder);
        if (text.has_error())
            return Error{
                ErrorKind::invalid,
                fmt::format(
                    "{}: {}: the encrypted value: {}",
                    given.source,
                    given.key,
                    text.error().message)};
        given.value = std::move(text).value();
        given.hidden = true;
        return {};
    }

    /// management.listener.* are the old names of one listener, with or without TLS.
    void rename_old_listener() {
        static constexpr std::string_view kOld = "management.listener.";
        static constexpr std::string_view kOptions = "ssl_opts.";
        bool has_tls = false;
        for (const Assignment& one : given_)
            if (one.key == "management.listener.ssl") has_tls = one.value == "true";
        for (Assignment& one : given_) {
            if (!has_tls || !one.key.starts_with(kOld)) continue;
            const std::string name = one.key.substr(kOld.size());
            if (name == "port" || name == "ip") one.key = "management.ssl." + name;
            if (name.starts_with(kOptions))
                one.key = "management.ssl." + name.substr(kOptions.size());
        }
    }

    Result<void> assign(const Assignment& given) {
        const std::string key = canonical_key(given.key);
        std::string name;
        for (const KeyRule& rule : key_rules())
            if (matches(rule.pattern, key, name)) return take(rule, key, name, given);
        if (const UnsupportedKey* const lacking = find_unsupported(refused_keys(), key)) {
            if (!given.value.empty() && given.value == lacking->actual_value) return {};
            return refused(given, lacking->because);
        }
        const discovery::KeyCheck check = discovery::check_key(key, given.value);
        if (check.known) return take_formation(check, key, given);
        if (is_own_key(key)) {
            // A key such as auth_ldap.other_bind.user_dn replaces an earlier auth_ldap.other_bind.
            const std::string parent = key.substr(0, key.rfind('.'));
            config().logins.settings.erase(parent);
            settings_.erase(parent);
            config().logins.settings[key] = {given.value, given.source};
            settings_[key] = {key, shown_login_value(given), given.source};
            return {};
        }
        if (const UnsupportedKey* const idle = find_unsupported(idle_keys(), key)) {
            warn(fmt::format("{}: {} has no effect: {}", given.source, key, idle->because));
            return {};
        }
        return Error{
            ErrorKind::invalid,
            fmt::format(
                "{}: unknown key '{}'; {}{}",
                given.source,
                given.key,
                remedy_for_unknown(given.key),
                discovery_hint(given.key))};
    }

    static Error refused(const Assignment& given, std::string_view remedy) {
        return {
            ErrorKind::invalid,
            fmt::format("{}: {} is not supported; {}", given.source, given.key, remedy)};
    }

    /// The mechanisms of peer discovery know their keys themselves.
    Result<void> take_formation(
        const discovery::KeyCheck& check, const std::string& key, const Assignment& given) {
        if (!check.idle.empty()) {
            warn(fmt::format("{}: {} has no effect: {}", given.source, key, check.idle));
            return {};
        }
        if (!check.expected.empty())
            return Error{
                ErrorKind::invalid,
                fmt::format(
                    "{}: {}: expected {}, got '{}'{}",
                    given.source,
                    given.key,
                    check.expected,
                    check.secret || given.hidden ? "..." : hide_passwords(given.value),
                    discovery_hint(key))};
        config().cluster_formation[key] = given.value;
        settings_[key] = {
            key,
            check.secret || given.hidden ? "********" : hide_passwords(given.value),
            given.source};
        return {};
    }

    Result<void> take(
        const KeyRule& rule, const std::string& key, const std::string& name,
        const Assignment& given) {
        draft_.section = rule.section;
        if (const Expected expected = rule.take(draft_, name, given.value); !expected.empty())
            return Error{
                ErrorKind::invalid,
                fmt::format(
                    "{}: {}: expected {}, got '{}'",
                    given.source,
                    given.key,
                    expected,
                    rule.secret || given.hidden ? "..." : hide_passwords(given.value))};
        if (given.value.size() > 1 && given.value.front() == '"' && given.value.back() == '"')
            warn(fmt::format(
                "{}: {}: the double quotes are part of the value, as in RabbitMQ",
                given.source,
                given.key));
        const bool masked = given.hidden || (rule.secret && given.level != Level::fallback);
        settings_[key] = {key, masked ? "********" : hide_passwords(given.value), given.source};
        if (key == "management.tcp") settings_.erase("management.tcp.port");
        if (key == "loopback_users")
            std::erase_if(settings_, [](const auto& one) {
                return one.first.starts_with("loopback_users.");
            });
        return {};
    }

    void warn(std::string line) { config().warnings.push_back(std::move(line)); }

    void finish() {
        for (auto& [key, address] : draft_.listeners) config().listeners.push_back(address);
        config().loopback_users.assign(draft_.loopback_users.begin(), draft_.loopback_users.end());
        config().default_user.tags.assign(
            draft_.default_user_tags.begin(), draft_.default_user_tags.end());
        if (draft_.linger) config().tcp.linger_s = draft_.linger_timeout_s;
        if (config().channel_max == 0) config().channel_max = 65535;
        plugins_ = finish_deployment(draft_, settings_, sources_, faults_);
        report(check_default_user(config(), settings_, sources_.environment));
        report(finish_protocols(draft_, plugins_, sources_.ephemeral));
        finish_management_listeners();
        finish_identity();
        finish_limits();
        finish_log();
        add_values_in_force(draft_, sources_.environment, settings_);
        config().settings = all_settings();
    }

    void finish_security() {
        for (auto& [key, address] : draft_.tls_listeners) config().tls_listeners.push_back(address);
        finish_management(draft_, settings_, sources_.ephemeral);
        const TlsConfig& tls = config().tls = finished(draft_.tls);
        const TlsConfig& http_tls = config().management.tls = finished(draft_.management_tls);
        Result<LinkTlsConfig> links = finish_link_tls(draft_, settings_, tls);
        if (links.has_error())
            report(links.error());
        else
            config().link_tls = std::move(links).value();
        // Offered in this order, whatever the keys' one is: clients take the first that they know.
        if (!draft_.mechanisms.empty()) config().auth_mechanisms.clear();
        for (const char* one : {"AMQPLAIN", "PLAIN", "EXTERNAL"})
            if (draft_.mechanisms.contains(one)) config().auth_mechanisms.push_back(one);
        if (offers_anonymous_login(draft_)) config().auth_mechanisms.emplace_back("ANONYMOUS");
        for (const auto& [number, network] : draft_.proxy_trusted)
            config().proxy_trusted.push_back(network);
        if (draft_.proxy_trusted.empty()) {
            for (const char* loopback : {"127.0.0.0/8", "::1"}) {
                const std::string fault =
                    parse_network(loopback, config().proxy_trusted.emplace_back());
                ASSERT(fault.empty());
            }
        }
        if (config().auth_mechanisms.empty())
            report_lines("auth_mechanisms: none of PLAIN, AMQPLAIN, EXTERNAL is named");
        if (draft_.mechanisms.contains("EXTERNAL") && !tls.verify_peer)
            warn(
                "auth_mechanisms: EXTERNAL accepts no client without ssl_options.verify = "
                "verify_peer");
        if (!config().tls_listeners.empty()) report_lines(fault_of(tls));
        if (draft_.management_tls_port) report_lines(fault_of(http_tls));
        report(finish_prometheus(draft_, settings_, sources_.ephemeral));
        finish_features(
            draft_, settings_, sources_.ephemeral, std::bind_front(&Loader::report, this));
    }

    void finish_identity() {
        if (!config().server.cluster_name.empty()) return;
        config().server.cluster_name = config().node_name;
        settings_["cluster_name"] = {"cluster_name", config().node_name, "default"};
    }

    /// An image that finds its data where an earlier one has left it does not begin anew beside it.
    void stay_with_earlier_data() {
        const std::filesystem::path& earlier = sources_.earlier_data_dir;
        const std::filesystem::path wanted = config().data_dir;
        Setting& said = settings_["data_dir"];
        if (earlier.empty() || wanted.empty() || wanted == earlier || said.source == "--set" ||
            said.source == fmt::format("environment {}", kDataDirVariables[0]) ||
            holds_data(wanted) || !holds_data(earlier))
            return;
        warn(fmt::format(
            "{0} has the data of an earlier start and is used; {1} is empty. To move it there, "
            "stop the broker and: mkdir -p {1} && cp -a {0}/. {1}",
            earlier.string(),
            wanted.string()));
        config().data_dir = earlier;
        said = {"data_dir", earlier.string(), "default"};
    }

    void finish_management_listeners() {
        ManagementConfig& management = config().management;
        for (auto& [key, origin] : draft_.cors_origins) management.cors_origins.push_back(origin);
        const std::string everywhere = sources_.ephemeral ? "127.0.0.1" : "::";
        const auto address = [&](const std::string& ip, std::uint16_t port) {
            return ListenAddress{ip.empty() ? everywhere : ip, port};
        };
        if (draft_.management_port)
            management.listener = address(draft_.management_ip, *draft_.management_port);
        if (draft_.management_tls_port)
            management.tls_listener =
                address(draft_.management_tls_ip, *draft_.management_tls_port);
    }

    void finish_limits() {
        if (draft_.memory_override != 0) config().memory_total_bytes = draft_.memory_override;
        const double total = static_cast<double>(config().memory_total_bytes);
        // Never beyond what there is: an absolute watermark may name more.
        config().memory_limit_bytes = std::min(
            draft_.memory_limit.value_or(
                static_cast<std::uint64_t>(std::llround(total * draft_.memory_fraction))),
            config().memory_total_bytes);
        config().disk_free_limit_bytes = draft_.disk_limit.value_or(
            static_cast<std::uint64_t>(std::llround(total * draft_.disk_fraction)));
    }

    void finish_log() {
        LogConfig& log = config().log;
        const auto follow = [this](const char* key, std::optional<LogLevel>& level) {
            if (settings_.contains(key)) return;
            level = draft_.log_level;
            settings_[key] = settings_["log.default.level"];
            settings_[key].key = key;
        };
        follow("log.console.level", log.console_level);
        follow("log.file.level", log.file_level);
        if (draft_.log_file == "false") return;
        log.file = std::filesystem::path{draft_.log_dir} / draft_.log_file;
    }

    const ConfigSources& sources_;
    Draft draft_;
    std::vector<Assignment> given_;
    SettingMap settings_;
    PluginNames plugins_;
    Faults faults_;
};

}  // namespace

CheckedConfig check_config(const ConfigSources& sources) { return Loader(sources).load(); }

Result<Config> load_config(const ConfigSources& sources) {
    CheckedConfig checked = check_config(sources);
    if (checked.faults.empty()) return std::move(checked.config);
    return Error{ErrorKind::invalid, fmt::to_string(fmt::join(checked.faults, "\n"))};
}

}  // namespace lvt::broker
