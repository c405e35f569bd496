// /definitions, of the whole broker or of one virtual host.
#include "broker/core/definitions/default_queue_type.h"
#include "broker/core/topology/topology.h"
#include "broker/management/controllers/endpoints.h"
#include "broker/management/json/definitions.h"

#include <boost/json/serialize.hpp>

#include <algorithm>

namespace lvt::broker {

namespace json = boost::json;
using http::Verb;

namespace {

/// The lists of an exported file that belong to a virtual host.
constexpr std::string_view kVhostLists[] = {
    "parameters", "policies", "queues", "exchanges", "bindings"};

/// Keeps what belongs to the virtual host, whose name is left out where `anonymous`.
json::array of_vhost(json::array& all, ByteView vhost, bool anonymous) {
    json::array out;
    for (json::value& one : all) {
        json::object& object = one.as_object();
        if (object.at("vhost").as_string() != std::string_view(vhost)) continue;
        if (anonymous) object.erase("vhost");
        out.push_back(std::move(one));
    }
    return out;
}

/// What one of them becomes on its way to the client, about.
constexpr std::uint64_t kExportedBytes = 1024;

/// With `download=FILE` a browser saves it under that name.
http::Headers headers_of_file(const http::Query& query) {
    const auto wanted = query.find("download");
    if (!wanted) return {};
    std::string name(*wanted);
    for (char& octet : name)
        if (octet < ' ' || octet > '~' || octet == '"' || octet == '\\') octet = '_';
    return {{"content-disposition", "attachment; filename=\"" + name + "\""}};
}

/// Answers what `make(file)` makes of the exported file, on the server's thread.
template <class Make>
void export_file(const CallPtr& call, Make make) {
    auto commands = std::make_shared<const std::vector<MetadataCommand>>(
        call->api.core.topology().durable_commands());
    if (!call->make_room(commands->size() * kExportedBytes)) return;
    const ByteView type = configured_queue_type(call->api.core.features());
    call->respond([call, commands, type, make] {
        json::object answer = make(write_definitions(*commands, call->api.options.version, type));
        Shape(call->query).columns().apply(answer);
        http::Response response = json_response(200, std::move(answer));
        response.headers = headers_of_file(call->query);
        return response;
    });
}

void export_all(const CallPtr& call) {
    export_file(call, [&options = call->api.options](json::object file) {
        file["product_name"] = options.product;
        file["product_version"] = options.version;
        return file;
    });
}

void export_vhost(const CallPtr& call) {
    export_file(call, [vhost = call->vhost](json::object file) {
        json::object out{{"rabbit_version", file.at("rabbit_version")}};
        out["rabbitmq_definition_format"] = "single_virtual_host";
        out["original_vhost_name"] = vhost;
        for (json::value& one : file.at("vhosts").as_array())
            if (one.at("name").as_string() == std::string_view(vhost))
                out["metadata"] = one.at("metadata");
        out["limits"] = json::object();
        for (const json::value& one : file.at("parameters").as_array()) {
            if (one.at("component") == "vhost-limits" &&
                one.at("vhost").as_string() == std::string_view(vhost))
                out["limits"] = one.at("value");
        }
        for (const std::string_view list : kVhostLists)
            out[list] = of_vhost(file.at(list).as_array(), vhost, list != "parameters");
        return out;
    });
}

bool changes_operator_policies(const MetadataCommand& command) {
    const auto* const policy = std::get_if<PutPolicy>(&command);
    return policy && policy->of_operator;
}

/// Who makes a virtual host may use it, as with RabbitMQ; what the definitions say of this user's permissions comes behind that.
void permit_in_new_vhosts(const Call& call, std::vector<MetadataCommand>& commands) {
    std::vector<MetadataCommand> out;
    for (MetadataCommand& command : commands) {
        const auto* const put = std::get_if<PutVhost>(&command);
        const Bytes made = put && !call.api.core.topology().find_vhost(put->name) ? put->name : "";
        out.push_back(std::move(command));
        if (!made.empty())
            out.emplace_back(PutPermissions{call.visitor.name, made, ".*", ".*", ".*"});
    }
    commands = std::move(out);
}

void import(const CallPtr& call) {
    const ApiOptions& options = call->api.options;
    Result<ReadDefinitions>& definitions = *call->definitions;
    if (definitions.has_error()) return call->bad_request(definitions.error().message);
    if (options.operator_policies_fixed && !call->is_from_socket() &&
        std::ranges::any_of(definitions->commands, changes_operator_policies))
        return call->refuse_operator_policies();
    if (auto& unhashed = definitions->unhashed; !unhashed.empty()) {
        auto [index, password] = std::move(unhashed.back());
        unhashed.pop_back();
        auto& user = std::get<PutUser>(definitions->commands[index]);
        return call->hash(std::move(password), [call, &user](Bytes hash) {
            user.password_hash = std::move(hash);
            import(call);
        });
    }
    if (definitions->is_export && call->visitor.name != "guest" && !options.keeps_default_user)
        remove_factory_guest(call->api.core.topology(), *definitions);
    for (const std::string& line : definitions->ignored)
        call->api.log.log(LogLevel::warning, "{}", line);
    if (call->visitor.has_record()) permit_in_new_vhosts(*call, definitions->commands);
    auto respond = [call, ignored = std::move(definitions->ignored)](const AdminReply& reply) {
        const auto skipped = passed_over_by_import(reply);
        for (const std::string& line : skipped) call->api.log.log(LogLevel::warning, "{}", line);
        const std::string fault = fault_of_import(reply);
        if (!fault.empty()) return call->bad_request(fault);
        json::array warnings = import_warnings(ignored, reply);
        if (warnings.empty()) return call->done(204);
        if (call->wants_report())
            return call->value(json::object{{"warnings", std::move(warnings)}});
        call->done(204, {{"x-import-warnings", std::to_string(ignored.size() + skipped.size())}});
    };
    call->api.administer(import_of(std::move(*definitions)), std::move(respond));
}

constexpr Endpoint kDefinitionsEndpoints[] = {
    {Verb::get, "/definitions", Access::administrator, export_all},
    {Verb::post, "/definitions", Access::administrator, import, Body::definitions},
    {Verb::get, "/all-configuration", Access::administrator, export_all},
    {Verb::post, "/all-configuration", Access::administrator, import, Body::definitions},
    {Verb::get, "/definitions/{vhost}", Access::administrator, export_vhost},
    {Verb::post, "/definitions/{vhost}", Access::administrator, import, Body::definitions},
};

}  // namespace

std::span<const Endpoint> definition_endpoints() { return kDefinitionsEndpoints; }

}  // namespace lvt::broker
