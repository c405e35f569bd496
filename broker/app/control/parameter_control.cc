#include "broker/app/control/parameter_control.h"

#include "broker/client/uri_secrets.h"
#include "broker/core/topology/topology.h"
#include "broker/core/topology/vhost_parameter.h"
#include "broker/management/json/definitions.h"
#include "broker/management/json/global_parameters.h"
#include "broker/management/json/json_values.h"
#include "broker/management/json/link_parameters.h"
#include "broker/management/views/feature_flags.h"

#include <boost/json/array.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace lvt::broker {

namespace {

namespace json = boost::json;

// These are rabbitmqctl's exit codes.
constexpr int kDataFault = 65;
constexpr int kRefused = 69;
constexpr auto kParameterPresent = ChangeDefinitions::Require::present;

/// These are RabbitMQ's components, apart from those that define links.
constexpr std::string_view kComponents[] = {"vhost-limits", "operator_policy", "federation"};

std::vector<std::string> words_of(const json::object& args) {
    std::vector<std::string> out;
    const json::value* const words = args.if_contains("args");
    if (!words || !words->is_array()) return out;
    for (const json::value& word : words->get_array())
        out.emplace_back(word.is_string() ? std::string(word.get_string()) : std::string());
    return out;
}

/// Parses the JSON value of a parameter.
Result<json::value> value_of_text(std::string_view text) {
    boost::system::error_code error;
    json::value value = json::parse(json::string_view(text), error);
    if (error) return Error{ErrorKind::invalid, "JSON decoding error. Reason: badarg"};
    return value;
}

ControlAnswer missing_vhost_answer(ByteView vhost) {
    return ControlAnswer::refusal(
        fmt::format("Virtual host '{}' does not exist", vhost), kDataFault);
}

}  // namespace

bool ParameterControl::operate(
    const std::string& verb, const json::object& args, const ControlHandler::Done& done) {
    const json::value* const named = args.if_contains("vhost");
    const Bytes vhost = named && named->is_string() ? Bytes(named->get_string()) : Bytes("/");
    if (list(verb, vhost, done)) return true;
    Words words = words_of(args);
    // No verb has more than three arguments.
    words.resize(std::max<std::size_t>(words.size(), 3));
    if (verb == "set_cluster_name")
        set_global(
            Bytes(kClusterNameParameter), json::serialize(json::value(json_text(words[0]))), done);
    else if (verb == "set_global_parameter")
        set_global(words[0], words[1], done);
    else if (verb == "clear_global_parameter")
        send({DeleteGlobalParameter{words[0]}}, ChangeDefinitions::Require::present, done);
    else if (verb == "set_parameter")
        set(vhost, words, done);
    else if (verb == "clear_parameter")
        clear(vhost, words, done);
    else
        return false;
    return true;
}

bool ParameterControl::list(
    const std::string& verb, const Bytes& vhost, const ControlHandler::Done& done) const {
    const Topology& topology = core_.topology();
    json::array rows;
    if (verb == "list_feature_flags") {
        for (const FeatureFlag& one : feature_flags(version_))
            rows.push_back(json::object{
                {"name", one.name},
                {"state", "enabled"},
                {"stability", "stable"},
                {"provided_by", one.provided_by},
                {"desc", one.description},
                {"doc_url", one.guide}});
    } else if (verb == "list_global_parameters") {
        const Bytes name = cluster_name(topology, cluster_name_);
        rows.push_back(json::object{
            {"name", kClusterNameParameter},
            {"value", json::serialize(json::value(json_text(name)))}});
        for_each_parameter_of_users(topology, [&](const Bytes& key, const Bytes& value) {
            if (key != kClusterNameParameter)
                rows.push_back(json::object{{"name", json_text(key)}, {"value", json_text(value)}});
        });
    } else if (verb == "list_parameters") {
        if (!topology.find_vhost(vhost)) {
            done(missing_vhost_answer(vhost));
            return true;
        }
        const json::object definitions = write_definitions(topology.durable_commands(), "");
        for (const json::value& one : definitions.at("parameters").as_array()) {
            json::object row = one.as_object();
            if (row.at("vhost") != json::value(json_text(vhost))) continue;
            row["value"] = hide_passwords(json::serialize(row.at("value")));
            rows.push_back(std::move(row));
        }
    } else {
        return false;
    }
    done({std::move(rows), {}, 0});
    return true;
}

void ParameterControl::set_global(
    Bytes name, const Bytes& value, const ControlHandler::Done& done) {
    const Result<json::value> parsed = value_of_text(value);
    if (parsed.has_error()) return done(ControlAnswer::refusal(parsed.error().message, kRefused));
    if (name == kClusterNameParameter && !parsed->is_string())
        return done(ControlAnswer::refusal("the name of the cluster must be a string", kRefused));
    send(
        {PutGlobalParameter{std::move(name), json::serialize(*parsed)}},
        ChangeDefinitions::Require::nothing,
        done);
}

/// Imports all parameters but those of links, so it accepts what a definitions file may contain.
void ParameterControl::set(
    const Bytes& vhost, const Words& words, const ControlHandler::Done& done) {
    Result<json::value> value = value_of_text(words[2]);
    if (value.has_error()) return done(ControlAnswer::refusal(value.error().message, kRefused));
    const Topology& topology = core_.topology();
    if (!topology.find_vhost(vhost)) return done(missing_vhost_answer(vhost));
    if (auto link = change_link_parameter({vhost, words[0], words[1]}, *value, &topology)) {
        const std::string& fault = link->fault.empty() ? link->unsupported : link->fault;
        if (!fault.empty())
            return done(ControlAnswer::refusal("Validation failed\n\n" + fault + "\n", kRefused));
        return send(std::move(link->commands), ChangeDefinitions::Require::nothing, done);
    }
    const json::object parameter{
        {"component", json_text(words[0])},
        {"name", json_text(words[1])},
        {"value", std::move(*value)},
        {"vhost", json_text(vhost)}};
    auto read = read_definitions(
        json::serialize(json::object{{"parameters", json::array{parameter}}}), vhost, random_);
    if (read.has_error())
        return done(ControlAnswer::refusal(
            fmt::format("Validation failed\n\n{}\n", read.error().message), kRefused));
    if (read->commands.empty() || std::ranges::find(kComponents, words[0]) == std::end(kComponents))
        return done(ControlAnswer::refusal(
            fmt::format("Validation failed\n\ncomponent {} not found\n", words[0]), kRefused));
    // The operator is warned about a parameter that is stored but has no effect.
    json::array warnings;
    for (const std::string& line : read->ignored) warnings.push_back(json_text(line));
    send(
        std::move(read->commands),
        ChangeDefinitions::Require::nothing,
        [done, warnings = std::move(warnings)](ControlAnswer answer) {
            if (answer.error.empty()) answer.value = warnings;
            done(std::move(answer));
        });
}

void ParameterControl::clear(
    const Bytes& vhost, const Words& words, const ControlHandler::Done& done) {
    if (words[0] == "operator_policy")
        return send({DeletePolicy{vhost, words[1], true}}, kParameterPresent, done);
    if (words[0] == "vhost-limits" && words[1] == "limits")
        return send({PutLimits{false, vhost, {}}}, kParameterPresent, done);
    // Parameters of the other components are stored as global parameters.
    if (auto kept = global_name({vhost, words[0], words[1]}))
        return send({DeleteGlobalParameter{std::move(*kept)}}, kParameterPresent, done);
    done(ControlAnswer::refusal("Parameter does not exist", kRefused));
}

void ParameterControl::send(
    std::vector<MetadataCommand> commands, ChangeDefinitions::Require require,
    const ControlHandler::Done& done) {
    thread_.administer(
        ChangeDefinitions{std::move(commands), require}, [done](const AdminReply& reply) {
            const Bytes& text = reply.text;
            switch (reply.outcome) {
                case AdminOutcome::done:
                    return done({true, {}, 0});
                case AdminOutcome::not_found:
                    return done(ControlAnswer::refusal("Parameter does not exist", kRefused));
                case AdminOutcome::no_such_vhost:
                    return done(missing_vhost_answer(text));
                default:
                    return done(ControlAnswer::refusal(
                        text.empty() ? "the change was refused" : text, kRefused));
            }
        });
}

}  // namespace lvt::broker
