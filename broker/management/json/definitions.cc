#include "broker/management/json/definitions.h"

#include "broker/auth/password_hash.h"
#include "broker/config/feature.h"
#include "broker/core/api/tables.h"
#include "broker/core/definitions/vhost_protection.h"
#include "broker/core/topology/policy.h"
#include "broker/core/topology/topology.h"
#include "broker/core/topology/vhost_parameter.h"
#include "broker/management/json/admin_operations.h"
#include "broker/management/json/global_parameters.h"
#include "broker/management/json/json_file.h"
#include "broker/management/json/link_parameters.h"
#include "broker/management/json/table_json.h"
#include "protocol/base/log_text.h"

#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>

namespace lvt::broker {
namespace {

namespace json = boost::json;

/// Files often list these exchanges. The broker itself defines them, so skipping them loses nothing.
constexpr std::string_view kBuiltInExchanges[] = {
    "amq.direct",
    "amq.fanout",
    "amq.headers",
    "amq.match",
    "amq.rabbitmq.log",
    "amq.rabbitmq.trace",
    "amq.topic",
    kEventExchange};

/// What is wrong with a file; caught by read_definitions.
struct Fault {
    std::string message;
};

/// One element of a list of the file, which knows where it stands.
class Item {
public:
    Item(const json::object& object, std::string where)
        : object_(object), where_(std::move(where)) {}

    /// Tools write null, and RabbitMQ writes "undefined", for an optional field without a value.
    const json::value* find(std::string_view key) const {
        const json::value* const value = object_.if_contains(key);
        return value && (value->is_null() || *value == "undefined") ? nullptr : value;
    }
    Bytes text(std::string_view key) const {
        const json::value* const value = object_.if_contains(key);
        if (!value || value->is_null())
            throw Fault{fmt::format("{}: field '{}' is missing", where_, key)};
        if (!value->is_string()) throw wrong(key, "a string");
        return Bytes(value->get_string());
    }
    Bytes text_or(std::string_view key, ByteView fallback) const {
        return has(key) ? text(key) : Bytes(fallback);
    }
    bool flag(std::string_view key, bool fallback) const {
        const json::value* const value = find(key);
        if (!value) return fallback;
        if (!value->is_bool()) throw wrong(key, "true or false");
        return value->get_bool();
    }
    std::int32_t number(std::string_view key, std::int32_t fallback) const {
        const json::value* const value = find(key);
        if (!value) return fallback;
        boost::system::error_code error;
        const auto number = value->to_number<std::int32_t>(error);
        if (error) throw wrong(key, "a number");
        return number;
    }
    /// An object, or what RabbitMQ 3.10 makes of one in some places: [] or [["key", value], ...].
    amqp::Table table(std::string_view key) const {
        const json::value* const value = find(key);
        if (!value) return {};
        json::object pairs;
        if (const json::array* const array = value->if_array()) {
            for (const json::value& element : *array) {
                const json::array* const pair = element.if_array();
                if (!pair || pair->size() != 2 || !pair->at(0).is_string())
                    throw wrong(key, "an object");
                pairs[pair->at(0).get_string()] = pair->at(1);
            }
        }
        auto table = table_of(value->is_array() ? json::value(pairs) : *value);
        if (table.has_error())
            throw Fault{fmt::format("{}: field '{}' {}", where_, key, table.error().message)};
        return std::move(*table);
    }
    /// A list of words, or one string with commas.
    std::vector<Bytes> words(std::string_view key) const {
        std::vector<Bytes> out;
        const json::value* const value = find(key);
        if (!value) return out;
        if (const json::string* const text = value->if_string()) {
            Bytes word;
            for (const char c : Bytes(*text) + ",") {
                if (c != ',') {
                    if (c != ' ') word += c;
                } else if (!word.empty()) {
                    out.push_back(std::exchange(word, {}));
                }
            }
            return out;
        }
        if (!value->is_array()) throw wrong(key, "a list");
        for (const json::value& element : value->get_array()) {
            if (!element.is_string()) throw wrong(key, "a list of strings");
            out.emplace_back(element.get_string());
        }
        return out;
    }
    Item object(std::string_view key) const {
        const json::value* const value = object_.if_contains(key);
        if (!value || !value->is_object()) throw wrong(key, "an object");
        return {value->get_object(), where_ + "." + std::string(key)};
    }
    bool has(std::string_view key) const {
        return object_.contains(key) && !object_.at(key).is_null();
    }
    const json::object& fields() const { return object_; }
    const std::string& where() const { return where_; }

private:
    Fault wrong(std::string_view key, std::string_view what) const {
        return {fmt::format("{}: field '{}' must be {}", where_, key, what)};
    }

    const json::object& object_;
    std::string where_;
};

class Reader {
public:
    Reader(
        const json::object& file, std::string_view vhost, ImportScope scope, Random& random,
        const PasswordRule& passwords)
        : file_(file), vhost_(vhost), scope_(scope), random_(random), passwords_(passwords) {}

    ReadDefinitions read() {
        find_target();
        if (scope_ != ImportScope::vhost)
            read_access();
        else
            pass_over_access();
        each("parameters", [this](const Item& item) { parameter(item); });
        each("policies", [this](const Item& item) {
            policy(item, item.text("name"), vhost_of(item), false);
        });
        each("exchanges", [this](const Item& item) { exchange(item); });
        each("queues", [this](const Item& item) { queue(item); });
        each("bindings", [this](const Item& item) { binding(item); });
        for (const auto& [name, value] : file_) {
            // The export of one virtual host has these two. Its limits are also a parameter.
            if (name == "metadata" || name == "limits") continue;
            if (!known_.contains(std::string(name)) && !value.is_string() && !value.is_null())
                ignore(fmt::format("'{}'", std::string_view(name)));
        }
        for (const auto& [name, count] : moved_)
            note(fmt::format("{} of virtual host '{}' went to '{}'", count, name, vhost_));
        out_.is_export = file_.contains("rabbit_version") || file_.contains("rabbitmq_version");
        return std::move(out_);
    }

private:
    /// The export of one virtual host names and describes it once, instead of in each entry. It
    /// returns to that host unless the caller has named one, which an empty `vhost_` does not.
    void find_target() {
        const Item whole(file_, "the file");
        if (!whole.has("original_vhost_name")) {
            if (vhost_.empty()) vhost_ = "/";
        } else if (vhost_.empty()) {
            vhost_ = whole.text("original_vhost_name");
            vhost(vhost_, whole);
        } else {
            scope_ = ImportScope::vhost;
        }
    }

    /// What is there before anything in a virtual host.
    void read_access() {
        each("vhosts", [this](const Item& item) { vhost(item.text("name"), item); });
        each("users", [this](const Item& item) { user(item); });
        each("permissions", [this](const Item& item) {
            add(PutPermissions{
                item.text("user"),
                vhost_of(item),
                item.text("configure"),
                item.text("write"),
                item.text("read")});
        });
        each("topic_permissions", [this](const Item& item) {
            add(PutTopicPermissions{
                item.text("user"),
                vhost_of(item),
                item.text("exchange"),
                item.text("write"),
                item.text("read")});
        });
        each("global_parameters", [this](const Item& item) {
            const json::value* const value = item.fields().if_contains("value");
            if (!value) throw Fault{item.where() + ": field 'value' is missing"};
            // Every cluster has its own.
            if (item.text("name") == "internal_cluster_id") return;
            if (is_of_broker(item.text("name")))
                throw Fault{item.where() + ": a name must not begin with a zero"};
            add(PutGlobalParameter{item.text("name"), json::serialize(*value)});
        });
    }

    void pass_over_access() {
        std::string lists;
        for (const char* const list :
             {"vhosts", "users", "permissions", "topic_permissions", "global_parameters"}) {
            known_.insert(list);
            const json::value* const value = file_.if_contains(list);
            const json::array* const all = value ? value->if_array() : nullptr;
            if (all && !all->empty()) lists += fmt::format("{}{}", lists.empty() ? "" : ", ", list);
        }
        if (!lists.empty())
            ignore(fmt::format("{}: this import is about virtual host '{}' alone", lists, vhost_));
    }

    void add(MetadataCommand command) { out_.commands.push_back(std::move(command)); }
    void note(std::string_view what) {
        constexpr std::size_t kShownMax = 300;
        out_.ignored.push_back("definitions: " + log_text(what, kShownMax));
    }
    void ignore(std::string_view what) { note(fmt::format("ignored {}", what)); }
    Bytes vhost_of(const Item& item) {
        Bytes named = item.text_or("vhost", vhost_);
        if (scope_ != ImportScope::vhost || named == vhost_) return named;
        ++moved_[std::move(named)];
        return vhost_;
    }

    void each(const char* list, const std::function<void(const Item&)>& take) {
        known_.insert(list);
        const json::value* const value = file_.if_contains(list);
        if (!value || value->is_null()) return;
        if (!value->is_array()) throw Fault{fmt::format("'{}' must be a list", list)};
        std::size_t index = 0;
        for (const json::value& element : value->get_array()) {
            const std::string where = fmt::format("{}[{}]", list, index++);
            if (!element.is_object()) throw Fault{where + " must be an object"};
            take(Item(element.get_object(), where));
        }
    }

    void vhost(const Bytes& name, const Item& item) {
        add(PutVhost{name});
        DescribeVhost about{name, {}, {}, {}};
        const auto take = [&](const Item& from) {
            if (from.find("description")) about.description = from.text("description");
            if (from.find("tags")) about.tags = from.words("tags");
            if (from.find("default_queue_type"))
                about.default_queue_type = from.text("default_queue_type");
            if (from.flag("protected_from_deletion", false)) add(set_protection(name, true));
        };
        take(item);
        if (item.has("metadata")) {
            const Item metadata = item.object("metadata");
            take(metadata);
            for (const auto& [key, value] : metadata.fields()) {
                const bool known = key == "description" || key == "tags" ||
                                   key == "default_queue_type" || key == "protected_from_deletion";
                if (!known && !value.is_null() && value != json::value(false))
                    ignore(fmt::format("'{}' of virtual host '{}'", std::string_view(key), name));
            }
        }
        if (!about.description.empty() || !about.tags.empty() || !about.default_queue_type.empty())
            add(about);
        if (amqp::Table limits = item.table("limits"); !limits.empty())
            add(PutLimits{false, name, std::move(limits)});
    }

    void user(const Item& item) {
        const Bytes name = item.text("name");
        Bytes hash;
        if (item.has("password")) {
            const Bytes password = item.text("password");
            if (const std::string fault = passwords_.fault_of(password); !fault.empty())
                throw Fault{item.where() + ": field 'password': " + fault};
            if (is_slow(passwords_.hashing()))
                out_.unhashed.emplace_back(out_.commands.size(), password);
            else
                hash = hash_password(password, random_, passwords_.hashing());
        } else {
            hash = item.text_or("password_hash", "");
        }
        const Bytes algorithm = item.text_or("hashing_algorithm", "");
        if (!is_storable_hash(hash, algorithm)) {
            throw Fault{fmt::format(
                "{}: field 'password_hash' is no hash of '{}'", item.where(), algorithm)};
        }
        add(PutUser{name, std::move(hash), item.words("tags")});
        if (amqp::Table limits = item.table("limits"); !limits.empty())
            add(PutLimits{true, name, std::move(limits)});
    }

    void policy(const Item& item, Bytes name, Bytes vhost, bool of_operator) {
        PutPolicy command{
            std::move(vhost),
            std::move(name),
            of_operator,
            item.text("pattern"),
            item.text_or("apply-to", "all"),
            item.number("priority", 0),
            {}};
        const amqp::Table definition = item.table("definition");
        for (const auto& [key, value] : definition.view()) {
            if (is_policy_key(key, of_operator))
                command.definition.add_value(key, value);
            else
                ignore(fmt::format("'{}' of policy '{}'", key, command.name));
        }
        if (command.definition.empty()) return ignore(fmt::format("policy '{}'", command.name));
        if (const Bytes fault = fault_in_policy(command); !fault.empty())
            throw Fault{fmt::format("{}: {}", item.where(), fault)};
        add(std::move(command));
    }

    void parameter(const Item& item) {
        const Bytes component = item.text("component");
        if (component == "operator_policy")
            policy(item.object("value"), item.text("name"), vhost_of(item), true);
        else if (component == "vhost-limits")
            add(PutLimits{false, vhost_of(item), item.table("value")});
        else
            stored_parameter(item, component);
    }

    void link_parameter(const Item& item, LinkParameterChange change) {
        if (!change.fault.empty()) throw Fault{fmt::format("{}: {}", item.where(), change.fault)};
        const std::string& obstacle = change.unsupported;
        if (!obstacle.empty())
            note(fmt::format(
                "parameter '{}' is kept, but cannot run: {}", item.text("name"), obstacle));
        for (const std::string& warning : change.warnings)
            note(fmt::format("parameter '{}': {}", item.text("name"), warning));
        for (MetadataCommand& command : change.commands) add(std::move(command));
    }

    /// Links and the SQS endpoint read their parameters. All others belong to absent plugins.
    void stored_parameter(const Item& item, const Bytes& component) {
        const VhostParameter parameter{vhost_of(item), component, item.text("name")};
        const json::value* const value = item.fields().if_contains("value");
        if (!value) throw Fault{item.where() + ": field 'value' is missing"};
        auto name = global_name(parameter);
        if (!name) return ignore(fmt::format("parameter '{}' of {}", parameter.name, component));
        if (auto change = change_link_parameter(parameter, *value, nullptr)) {
            if (const Bytes author = item.text_or("author", ""); !author.empty())
                change->commands.emplace_back(author_command(parameter, read_author(author)));
            return link_parameter(item, std::move(*change));
        }
        if (component != kAccessKeyComponent && component != kSqsQueueComponent)
            note(fmt::format(
                "parameter '{}' of {} is kept, but does nothing here", parameter.name, component));
        Bytes stored = json::serialize(*value);
        for (const Feature* const one : features()) {
            if (!one->fault_in_parameter) continue;
            const std::string fault = one->fault_in_parameter(component, parameter.name, stored);
            if (!fault.empty()) throw Fault{fmt::format("{}: {}", item.where(), fault)};
        }
        add(PutGlobalParameter{std::move(*name), std::move(stored)});
    }

    void exchange(const Item& item) {
        const Bytes name = item.text("name");
        if (name.empty() || std::ranges::count(kBuiltInExchanges, std::string_view(name)) > 0)
            return;
        if (name.starts_with("amq."))
            return ignore(fmt::format("exchange '{}': the prefix 'amq.' is reserved", name));
        add(PutExchange{
            vhost_of(item),
            name,
            item.text("type"),
            item.flag("durable", true),
            item.flag("auto_delete", false),
            item.flag("internal", false),
            item.table("arguments")});
    }

    void queue(const Item& item) {
        PutQueue command;
        command.vhost = vhost_of(item);
        command.name = item.text("name");
        if (command.name.empty()) throw Fault{item.where() + ": field 'name' is empty"};
        if (is_table_name(command.name))
            return ignore(fmt::format("queue '{}' {}", command.name, kTableRefusal));
        command.durable = item.flag("durable", true);
        command.auto_delete = item.flag("auto_delete", false);
        command.arguments = item.table("arguments");
        command.wants_default_type = !item.has("type") && !command.arguments.find("x-queue-type");
        const Bytes type = item.text_or("type", "classic");
        if (type != "classic" && !command.arguments.find("x-queue-type"))
            command.arguments.add_string("x-queue-type", type);
        const auto wanted = command.arguments.find("x-queue-type");
        const Bytes word(wanted ? wanted->string().value_or("") : "classic");
        if (word != "classic" && word != "quorum" && word != "stream")
            note(fmt::format(
                "queue '{}' in vhost '{}' has the unknown type '{}', so it is a classic queue",
                command.name,
                command.vhost,
                word));
        add(std::move(command));
    }

    void binding(const Item& item) {
        const Bytes source = item.text("source");
        if (source.empty()) return;
        const Bytes kind = item.text_or("destination_type", "queue");
        if (kind != "queue" && kind != "exchange") {
            throw Fault{fmt::format(
                "{}: field 'destination_type' must be queue or exchange", item.where())};
        }
        add(PutBinding{
            vhost_of(item),
            source,
            kind == "queue",
            item.text("destination"),
            item.text_or("routing_key", ""),
            item.table("arguments")});
    }

    const json::object& file_;
    Bytes vhost_;
    ImportScope scope_;
    Random& random_;
    const PasswordRule& passwords_;
    ReadDefinitions out_;
    std::set<std::string> known_;
    /// What names another virtual host than the one that it goes to: how many, by that name.
    std::map<Bytes, std::size_t> moved_;
};

}  // namespace

Result<ReadDefinitions> read_definitions(
    std::string_view text, std::string_view vhost, Random& random, const PasswordRule& passwords,
    ImportScope scope, json::storage_ptr storage) {
    LVT_TRY_ASSIGN(const json::value file, parse_json_file(text, std::move(storage)));
    if (!file.is_object()) return Error{ErrorKind::invalid, "must be a JSON object"};
    try {
        return Reader(file.get_object(), vhost, scope, random, passwords).read();
    } catch (const Fault& fault) {
        return Error{ErrorKind::invalid, fault.message};
    }
}

void remove_factory_guest(const Topology& topology, ReadDefinitions& definitions) {
    constexpr ByteView kGuest = "guest";
    bool has_users = false;
    for (const MetadataCommand& command : definitions.commands) {
        const auto* const user = std::get_if<PutUser>(&command);
        const auto* const permissions = std::get_if<PutPermissions>(&command);
        if ((user && user->name == kGuest) || (permissions && permissions->user == kGuest)) return;
        has_users = has_users || user != nullptr;
    }
    const User* const guest = topology.find_user(kGuest);
    if (!has_users || !guest || !verify_password(kGuest, guest->password_hash)) return;
    definitions.commands.emplace_back(DeleteUser{Bytes(kGuest)});
    definitions.ignored.emplace_back(
        "definitions: the default user 'guest' is deleted, because they have other users and not "
        "this one");
}

ChangeDefinitions import_of(ReadDefinitions definitions) {
    return {
        .commands = std::move(definitions.commands),
        .require = ChangeDefinitions::Require::nothing,
        .is_import = true};
}

std::string fault_of_import(const AdminReply& reply) {
    switch (reply.outcome) {
        case AdminOutcome::done:
            return {};
        case AdminOutcome::no_such_user:
            return fmt::format("definitions: user '{}' does not exist", reply.text);
        case AdminOutcome::no_such_vhost:
            return fmt::format("definitions: virtual host '{}' does not exist", reply.text);
        default:
            return "definitions: " + reply.text;
    }
}

std::vector<std::string> passed_over_by_import(const AdminReply& reply) {
    std::vector<std::string> out;
    for (const Bytes& one : reply.passed_over)
        out.push_back("definitions: passed over " + log_text(one, kLogLineMax));
    return out;
}

json::array import_warnings(const std::vector<std::string>& ignored, const AdminReply& reply) {
    constexpr std::size_t kWarningsMax = 1000;
    const std::vector<std::string> passed_over = passed_over_by_import(reply);
    json::array out;
    for (const std::vector<std::string>* const lines : {&ignored, &passed_over})
        for (const std::string& line : *lines)
            if (out.size() < kWarningsMax) out.emplace_back(line);
    if (const std::size_t more = ignored.size() + passed_over.size() - out.size(); more > 0)
        out.emplace_back(fmt::format("definitions: {} more warnings are in the log", more));
    return out;
}

}  // namespace lvt::broker
