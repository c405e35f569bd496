#include "broker/auth/password_hash.h"
#include "broker/core/api/nested_json.h"
#include "broker/core/api/queue_names.h"
#include "broker/core/api/queue_role.h"
#include "broker/core/definitions/link_records.h"
#include "broker/core/definitions/vhost_protection.h"
#include "broker/core/topology/topology.h"
#include "broker/core/topology/vhost_parameter.h"
#include "broker/management/json/definitions.h"
#include "broker/management/json/global_parameters.h"
#include "broker/management/json/json_values.h"
#include "broker/management/json/table_json.h"

#include <boost/json/array.hpp>

#include <map>
#include <set>

namespace lvt::broker {
namespace {

namespace json = boost::json;

/// Turns each command into an element of the list that it belongs to.
class Writer {
public:
    explicit Writer(ByteView queue_type) : queue_type_(queue_type) {}

    void operator()(const PutVhost& c) {
        vhosts_.push_back(json::object{
            {"name", json_text(c.name)},
            {"limits", json::array()},
            {"metadata", json::object{{"description", ""}, {"tags", json::array()}}}});
        (*this)(DescribeVhost{c.name, {}, {}, {}});
    }
    void operator()(const PutDelayQueue&) {}  // comes with its exchange
    void operator()(const DescribeVhost& c) {
        json::object& metadata = vhosts_.back().as_object()["metadata"].as_object();
        metadata["description"] = json_text(c.description);
        metadata["tags"] = json_texts(c.tags);
        const ByteView type = c.default_queue_type.empty() ? queue_type_ : c.default_queue_type;
        if (type.empty()) return;
        metadata["default_queue_type"] = json_text(type);
        has_other_default_[c.name] = type != "classic";
    }
    void operator()(const PutUser& c) {
        users_.push_back(json::object{
            {"name", json_text(c.name)},
            {"password_hash", json_text(c.password_hash)},
            {"hashing_algorithm", json_text(hashing_algorithm(c.password_hash))},
            {"tags", json_texts(c.tags)},
            {"limits", json::object()}});
    }
    void operator()(const PutLimits& c) {
        if (c.of_user) {
            users_.back().as_object()["limits"] = json_of(c.limits);
            return;
        }
        parameters_.push_back(json::object{
            {"component", "vhost-limits"},
            {"name", "limits"},
            {"value", json_of(c.limits)},
            {"vhost", json_text(c.name)}});
    }
    void operator()(const PutPermissions& c) {
        permissions_.push_back(json::object{
            {"user", json_text(c.user)},
            {"vhost", json_text(c.vhost)},
            {"configure", json_text(c.configure)},
            {"write", json_text(c.write)},
            {"read", json_text(c.read)}});
    }
    void operator()(const PutTopicPermissions& c) {
        topic_permissions_.push_back(json::object{
            {"user", json_text(c.user)},
            {"vhost", json_text(c.vhost)},
            {"exchange", json_text(c.exchange)},
            {"write", json_text(c.write)},
            {"read", json_text(c.read)}});
    }
    void operator()(const PutPolicy& c) {
        json::object value{
            {"pattern", json_text(c.pattern)},
            {"apply-to", json_text(c.apply_to)},
            {"priority", c.priority},
            {"definition", json_of(c.definition)}};
        if (c.of_operator) {
            parameters_.push_back(json::object{
                {"component", "operator_policy"},
                {"name", json_text(c.name)},
                {"value", std::move(value)},
                {"vhost", json_text(c.vhost)}});
            return;
        }
        value["vhost"] = json_text(c.vhost);
        value["name"] = json_text(c.name);
        policies_.push_back(std::move(value));
    }
    void operator()(const PutExchange& c) {
        if (is_shovel_pointer(c.name, c.arguments)) return;
        exchanges_.push_back(json::object{
            {"name", json_text(c.name)},
            {"vhost", json_text(c.vhost)},
            {"type", json_text(c.type)},
            {"durable", c.durable},
            {"auto_delete", c.auto_delete},
            {"internal", c.internal},
            {"arguments", exact_json_of(c.arguments)}});
    }
    void operator()(const PutQueue& c) {
        if (!rules_of(role_of(c.name, c.arguments, c.is_stream)).is_exported) {
            omitted_queues_.emplace(c.vhost, c.name);
            return;
        }
        const auto type = c.arguments.find("x-queue-type");
        const auto word = type ? type->string() : std::nullopt;
        // RabbitMQ's import ignores the field `type`, and would apply the virtual host's default.
        amqp::Table arguments = c.arguments;
        if (!type && has_other_default_[c.vhost])
            arguments.add_string("x-queue-type", "classic");
        queues_.push_back(json::object{
            {"name", json_text(c.name)},
            {"vhost", json_text(c.vhost)},
            {"type", json_text(word.value_or("classic"))},
            {"durable", c.durable},
            {"auto_delete", c.auto_delete},
            {"arguments", exact_json_of(arguments)}});
    }
    void operator()(const PutBinding& c) {
        if (c.to_queue && omitted_queues_.contains({c.vhost, c.destination})) return;
        bindings_.push_back(json::object{
            {"source", json_text(c.source)},
            {"vhost", json_text(c.vhost)},
            {"destination", json_text(c.destination)},
            {"destination_type", c.to_queue ? "queue" : "exchange"},
            {"routing_key", json_text(c.routing_key)},
            {"arguments", exact_json_of(c.arguments)}});
    }
    void operator()(const PutGlobalParameter& c) {
        if (const auto name = protected_vhost(c.name)) {
            for (json::value& one : vhosts_) {
                if (one.at("name").as_string() == *name)
                    one.at("metadata").as_object()["protected_from_deletion"] = true;
            }
        }
        if (c.name.starts_with(kLinkRecordPrefix)) link_records_[c.name] = c.value;
        const auto parameter = vhost_parameter(c.name);
        if (!parameter && is_of_broker(c.name)) return;
        json::value value = parse_nested_json(c.value);
        if (parameter) {
            parameters_.push_back(json::object{
                {"component", json_text(parameter->component)},
                {"name", json_text(parameter->name)},
                {"value", std::move(value)},
                {"vhost", json_text(parameter->vhost)}});
            const auto author = link_records_.find(author_command(*parameter, {}).name);
            if (author != link_records_.end())
                parameters_.back().as_object()["author"] = parse_nested_json(author->second);
            return;
        }
        global_parameters_.push_back(
            json::object{{"name", json_text(c.name)}, {"value", std::move(value)}});
    }
    template <class Other>
    void operator()(const Other&) {}

    json::object file(std::string_view version) {
        return {
            {"rabbit_version", version},
            {"rabbitmq_version", version},
            {"rabbitmq_definition_format", "cluster"},
            {"users", std::move(users_)},
            {"vhosts", std::move(vhosts_)},
            {"permissions", std::move(permissions_)},
            {"topic_permissions", std::move(topic_permissions_)},
            {"parameters", std::move(parameters_)},
            {"global_parameters", std::move(global_parameters_)},
            {"policies", std::move(policies_)},
            {"queues", std::move(queues_)},
            {"exchanges", std::move(exchanges_)},
            {"bindings", std::move(bindings_)}};
    }

private:
    ByteView queue_type_;
    json::array users_, vhosts_, permissions_, topic_permissions_, parameters_, policies_, queues_,
        exchanges_, bindings_, global_parameters_;
    /// The records of links precede their parameters.
    std::map<Bytes, Bytes> link_records_;
    /// It is true for the virtual hosts whose default queue type is not classic.
    std::map<Bytes, bool> has_other_default_;
    /// These are the virtual hosts and names of the queues of shovels, which precede their bindings.
    std::set<std::pair<Bytes, Bytes>> omitted_queues_;
};

}  // namespace

json::object write_definitions(
    const std::vector<MetadataCommand>& durable_commands, std::string_view version,
    ByteView queue_type) {
    Writer writer(queue_type);
    for (const MetadataCommand& command : durable_commands) std::visit(writer, command);
    return writer.file(version);
}

}  // namespace lvt::broker
