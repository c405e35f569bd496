// These commands record which built-in plugins a tool has asked for, so that its next run finds
// nothing to change. Those of STOMP and MQTT open and close ports, and all others always work. A
// plugin that the broker lacks is never listed.
#include "broker/ctl/plugin_verbs.h"

#include "broker/auth/regex.h"
#include "broker/config/feature.h"
#include "broker/config/load/plugins.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "protocol/base/json_fields.h"

#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace lvt::broker {
namespace {

namespace json = boost::json;

/// Returns the built-in plugins among `named`, together with their dependencies.
PluginNames with_dependencies(const PluginNames& named) {
    PluginNames all;
    for (const std::string& name : named)
        for (const BuiltInPlugin* one = find_built_in_plugin(name); one != nullptr;
             one = find_built_in_plugin(one->dependency))
            all.emplace(one->name);
    return all;
}

/// Returns the status of the running broker, or an empty object.
json::object broker_status(const CtlOptions& options) {
    Result<ControlClient> client = ControlClient::connect(options.data_dir);
    if (client.has_error()) return {};
    const auto status = client->ask("GET /ctl/status", {}, kDefaultTimeout);
    return status.has_value() && status->is_object() ? status->get_object() : json::object{};
}

/// Returns true if the plugin serves clients on a port, and no such port is open.
bool lacks_port(std::string_view plugin, const json::object& status) {
    std::vector<std::string> protocols;
    if (plugin == "rabbitmq_management") protocols = {"http", "https"};
    if (plugin == "rabbitmq_prometheus") protocols = {"http/prometheus", "https/prometheus"};
    for (const Feature* const feature : features()) {
        const std::string name(feature->name);
        if (feature->protocol && plugin == "rabbitmq_" + name) protocols = {name, name + "/ssl"};
        if (plugin == "rabbitmq_web_" + name) protocols = {"http/web-" + name, "https/web-" + name};
    }
    const auto is_its_own = [&](const json::value& listener) {
        return std::ranges::contains(protocols, string_field(listener, "protocol"));
    };
    return !protocols.empty() && std::ranges::none_of(array_field(status, "listeners"), is_its_own);
}

class PluginCommand {
public:
    PluginCommand(
        const CtlOptions& options, PluginNames named, std::ostream& out, std::ostream& err)
        : options_(options), named_(std::move(named)), out_(out), err_(err) {}

    int list() {
        const std::string pattern = options_.args.empty() ? ".*" : options_.args.front();
        const Result<Regex> regex = Regex::parse(pattern);
        if (regex.has_error()) {
            err_ << "Error:\nThe pattern is invalid: " << regex.error().message << '\n';
            return kExitData;
        }
        const json::object status = broker_status(options_);
        const PluginNames enabled = with_dependencies(named_);
        if (!options_.no_banner()) {
            out_ << fmt::format("Listing plugins with pattern \"{}\" ...\n", pattern);
            if (!options_.has("minimal"))
                out_ << " Configured: E = explicitly enabled; e = implicitly enabled\n"
                     << fmt::format(" | Status: * = running on {}\n |/\n", options_.node);
        }
        json::array rows;
        for (const BuiltInPlugin& one : built_in_plugins()) {
            const bool is_named = named_.contains(one.name);
            const bool is_on = enabled.contains(one.name);
            const bool hidden = options_.has("implicitly-enabled") ? !is_on
                                : options_.has("enabled")          ? !is_named
                                                                   : false;
            if (hidden || !regex->find_in(one.name).value_or(false)) continue;
            print_plugin(
                one.name,
                is_named,
                is_on,
                is_on && !status.empty() && !lacks_port(one.name, status),
                rows);
        }
        if (options_.formatter == Formatter::json)
            out_ << json::serialize(json::object{{"format", "normal"}, {"plugins", rows}}) << '\n';
        return 0;
    }

    int is_enabled() {
        const PluginNames enabled = with_dependencies(named_);
        for (const std::string& name : options_.args) {
            if (enabled.contains(name)) continue;
            err_ << fmt::format(
                "Error:\nPlugin {} is not enabled on node {}. Enabled plugins and dependencies: "
                "{}\n",
                name,
                options_.node,
                fmt::join(enabled, ", "));
            return kExitUnavailable;
        }
        const bool one = options_.args.size() == 1;
        print_message(
            out_,
            fmt::format(
                "{} {} {} enabled on node {}",
                one ? "Plugin" : "Plugins",
                fmt::join(options_.args, ", "),
                one ? "is" : "are",
                options_.node),
            options_);
        return 0;
    }

    /// Runs enable, disable or set.
    int change() {
        const bool disables = options_.verb == "disable";
        PluginNames asked(options_.args.begin(), options_.args.end());
        if (options_.has("all"))
            for (const BuiltInPlugin& one : built_in_plugins()) asked.emplace(one.name);
        const PluginNames wanted = disables ? without(asked) : with(asked);
        if (!options_.no_banner())
            out_ << fmt::format(
                "{} plugins on node {}:\n{}\n\n",
                disables ? "Disabling" : "Enabling",
                options_.node,
                fmt::join(asked, "\n"));
        if (!disables) warn_of_closed_ports(asked);
        if (wanted == named_ || options_.dry_run) {
            if (!options_.no_banner()) out_ << "Plugin configuration unchanged.\n";
            return 0;
        }

        // Most plugins work either way, so a read-only file does not stop a script.
        if (const auto written = write_enabled_plugins(options_.plugins_file, wanted);
            written.has_error()) {
            err_ << "Warning: " << written.error().message << '\n';
            return 0;
        }
        if (const int code = apply_to_broker(wanted); code != 0) return code;
        if (!options_.no_banner())
            out_ << fmt::format(
                "The following plugins have been configured:\n  {}\n",
                fmt::join(with_dependencies(wanted), "\n  "));
        return 0;
    }

private:
    void print_plugin(
        std::string_view name, bool is_named, bool is_on, bool runs, json::array& rows) {
        if (options_.formatter == Formatter::json) {
            const char* const implied = is_on ? "implicit" : "not_enabled";
            rows.push_back(
                json::object{
                    {"name", name},
                    {"version", LEVERET_VERSION},
                    {"enabled", is_named ? "enabled" : implied},
                    {"running", runs}});
        } else if (options_.has("minimal")) {
            out_ << name << '\n';
        } else {
            const char implied = is_on ? 'e' : ' ';
            out_ << fmt::format(
                "[{}{}] {:<33} " LEVERET_VERSION "\n",
                is_named ? 'E' : implied,
                runs ? '*' : ' ',
                name);
        }
    }

    PluginNames with(const PluginNames& asked) {
        PluginNames wanted = options_.verb == "set" ? PluginNames{} : named_;
        for (const std::string& name : asked) {
            const std::string missing = missing_without(name);
            if (missing.empty())
                wanted.insert(name);
            else
                err_ << fmt::format("Warning: {} is not in this broker: {}\n", name, missing);
        }
        return wanted;
    }

    /// As in RabbitMQ, disabling a plugin also disables those that depend on it.
    PluginNames without(const PluginNames& asked) {
        PluginNames wanted;
        for (const std::string& name : named_) {
            const auto is_asked = [&asked](const std::string& one) { return asked.contains(one); };
            if (!is_asked(name) && std::ranges::none_of(with_dependencies({name}), is_asked))
                wanted.insert(name);
            else if (const auto* const one = find_built_in_plugin(name); one && !one->opens_port)
                err_ << fmt::format("Warning: {} is built in, and keeps working\n", name);
        }
        return wanted;
    }

    /// Lets a running broker follow the file. If it cannot open a port, the file is changed back, so
    /// that the next start does not fail.
    int apply_to_broker(const PluginNames& wanted) {
        const auto changes_port = [&](const BuiltInPlugin& one) {
            return one.opens_port && wanted.contains(one.name) != named_.contains(one.name);
        };
        const Result<ControlClient> client = ControlClient::connect(options_.data_dir);
        const bool is_online = client.has_value() && !options_.has("offline");
        if (!is_online || std::ranges::none_of(built_in_plugins(), changes_port)) return 0;
        const ControlReply reply = client->ask("PUT /ctl/plugins", {}, kDefaultTimeout);
        if (reply.has_value()) return 0;
        const std::string why = shown_lines(reply.error().message);
        if (reply.error().status != 503) {
            err_ << fmt::format("Warning: the change takes effect at the next start: {}\n", why);
            return 0;
        }
        if (write_enabled_plugins(options_.plugins_file, named_).has_value())
            (void)client->ask("PUT /ctl/plugins", {}, kDefaultTimeout);
        err_ << "Error:\n" << why << '\n';
        return kExitUnavailable;
    }

    /// In RabbitMQ these two plugins open a port. Here the configuration does.
    void warn_of_closed_ports(const PluginNames& asked) {
        const json::object status = broker_status(options_);
        for (const char* const part : {"management", "prometheus"}) {
            const std::string plugin = fmt::format("rabbitmq_{}", part);
            if (!status.empty() && asked.contains(plugin) && lacks_port(plugin, status))
                err_ << fmt::format(
                    "Warning: {} has no port: set {}.enabled = true and restart\n", plugin, part);
        }
    }

    const CtlOptions& options_;
    const PluginNames named_;
    std::ostream& out_;
    std::ostream& err_;
};

}  // namespace

int run_plugins(const CtlOptions& options, std::ostream& out, std::ostream& err) {
    const std::string& verb = options.verb;
    if (verb == "directories") {
        out << "Enabled plugins file: " << options.plugins_file.string() << '\n';
        return 0;
    }
    const bool needs_names = verb == "enable" || verb == "disable" || verb == "is_enabled";
    if (!needs_names && verb != "list" && verb != "set") {
        err << fmt::format("\nCommand '{}' not found. \n", verb);
        return kExitUsage;
    }
    if (needs_names && options.args.empty() && !options.has("all")) {
        err << "Error (argument validation): not enough arguments.\n";
        return kExitUsage;
    }
    Result<PluginNames> named = read_enabled_plugins(options.plugins_file);
    if (named.has_error() && verb != "set") {
        err << "Error:\n" << named.error().message << '\n';
        return kExitSoftware;
    }
    PluginCommand command(options, named.has_value() ? *named : PluginNames{}, out, err);
    if (verb == "list") return command.list();
    return verb == "is_enabled" ? command.is_enabled() : command.change();
}

}  // namespace lvt::broker
