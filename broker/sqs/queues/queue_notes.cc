#include "broker/sqs/queues/queue_notes.h"

#include "broker/core/topology/queue_attributes.h"
#include "broker/core/topology/vhost_parameter.h"
#include "protocol/base/parse_number.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace lvt::sqs {

namespace json = boost::json;

namespace {

enum class Kind { number, flag, word, redrive, redrive_allow, policy, unsupported };

struct AttributeRule {
    ByteView name;
    Kind kind = Kind::number;
    const char* fallback = "";
    std::int64_t from = 0;
    std::int64_t to = 0;
    bool only_fifo = false;
    /// For Kind::word, this is the valid value other than the default.
    const char* other = "";
};

constexpr AttributeRule kAttributeRules[] = {
    {"VisibilityTimeout", Kind::number, "30", 0, kVisibilityMaxS},
    {"DelaySeconds", Kind::number, "0", 0, kDelayMaxS},
    {"ReceiveMessageWaitTimeSeconds", Kind::number, "0", 0, kWaitMaxS},
    {"MessageRetentionPeriod",
     Kind::number,
     "345600",
     broker::kSqsRetentionMinS,
     broker::kSqsRetentionMaxS},
    {"MaximumMessageSize", Kind::number, "1048576", 1024, 1'048'576},
    {"RedrivePolicy", Kind::redrive},
    {"FifoQueue", Kind::flag, "true", 0, 0, true},
    {"ContentBasedDeduplication", Kind::flag, "false", 0, 0, true},
    {"DeduplicationScope", Kind::word, "queue", 0, 0, true, "messageGroup"},
    {"FifoThroughputLimit", Kind::word, "perQueue", 0, 0, true, "perMessageGroupId"},
    {"RedriveAllowPolicy", Kind::redrive_allow},
    {"Policy", Kind::policy},
    // It is stored for templates that compare it. It encrypts nothing.
    {"SqsManagedSseEnabled", Kind::flag, "false"},
    {"KmsMasterKeyId", Kind::unsupported},
    {"KmsDataKeyReusePeriodSeconds", Kind::unsupported, "300"},
};

constexpr ByteView kMadeAttributes[] = {
    "ApproximateNumberOfMessages",
    "ApproximateNumberOfMessagesNotVisible",
    "ApproximateNumberOfMessagesDelayed",
    "CreatedTimestamp",
    "LastModifiedTimestamp",
    "QueueArn",
};

const AttributeRule* find_rule(ByteView name) {
    const auto* const found = std::find_if(
        std::begin(kAttributeRules), std::end(kAttributeRules), [&](const AttributeRule& one) {
            return one.name == name;
        });
    return found == std::end(kAttributeRules) ? nullptr : found;
}

struct RedriveAllow {
    bool allows_all = false;
    std::vector<Bytes> sources;
};

/// Parses {"redrivePermission": "allowAll", "denyAll" or "byQueue", "sourceQueueArns": [...]}.
/// Returns nothing if the policy is malformed.
std::optional<RedriveAllow> read_redrive_allow(ByteView policy) {
    constexpr std::size_t sources_max = 10;
    boost::system::error_code error;
    const json::value value = json::parse(policy, error);
    if (error || !value.is_object()) return std::nullopt;
    const json::value* const permission = value.get_object().if_contains("redrivePermission");
    const json::value* sources = value.get_object().if_contains("sourceQueueArns");
    if (sources && sources->is_null()) sources = nullptr;
    if (!permission || !permission->is_string()) return std::nullopt;
    const bool by_queue = permission->get_string() == "byQueue";
    RedriveAllow out{permission->get_string() == "allowAll", {}};
    if (!by_queue) {
        if (sources || (!out.allows_all && permission->get_string() != "denyAll"))
            return std::nullopt;
        return out;
    }
    const auto* const list = sources ? sources->if_array() : nullptr;
    if (!list || list->empty() || list->size() > sources_max) return std::nullopt;
    for (const json::value& one : *list) {
        const auto* const arn = one.if_string();
        const auto queue = arn ? queue_of_arn(*arn) : std::nullopt;
        if (!queue) return std::nullopt;
        out.sources.push_back(*queue);
    }
    return out;
}

bool is_valid(const AttributeRule& rule, const Bytes& value) {
    if (value.size() > kAttributeBytesMax) return false;
    if (rule.kind == Kind::redrive_allow) return value.empty() || read_redrive_allow(value);
    if (rule.kind == Kind::number) {
        const auto number = parse_number<std::int64_t>(value);
        return number && *number >= rule.from && *number <= rule.to;
    }
    if (rule.kind == Kind::flag) return value == "true" || value == "false";
    return rule.kind != Kind::word || value == rule.fallback || value == rule.other;
}

json::object texts_json(const Texts& texts) {
    json::object out;
    for (const auto& [key, value] : texts) out[key] = value;
    return out;
}

Texts texts_of(const json::object& notes, const char* name) {
    Texts out;
    const json::value* const values = notes.if_contains(name);
    if (!values || !values->is_object()) return out;
    // A definitions file may have numbers, booleans and objects where the API has strings.
    for (const auto& [key, value] : values->get_object()) {
        if (value.is_null()) continue;
        out[Bytes(key)] = value.is_string() ? Bytes(value.get_string()) : json::serialize(value);
    }
    return out;
}

std::int64_t seconds_of(const json::object& notes, const char* name) {
    const json::value* const value = notes.if_contains(name);
    return value && value->is_int64() ? value->get_int64() : 0;
}

Bytes parameter_name(ByteView vhost, ByteView queue) {
    // The zero byte that separates the parts is unambiguous: a virtual host's name cannot contain
    // it, and the queue's name comes last.
    return broker::global_name({Bytes(vhost), Bytes(broker::kSqsQueueComponent), Bytes(queue)})
        .value_or(Bytes());
}

}  // namespace

std::int64_t QueueNotes::number(ByteView attribute) const {
    const auto found = attributes.find(attribute);
    const AttributeRule& rule = *find_rule(attribute);
    // Stored notes may have an invalid value.
    const bool is_set = found != attributes.end() && is_valid(rule, found->second);
    return parse_number<std::int64_t>(is_set ? ByteView(found->second) : rule.fallback).value_or(0);
}

bool QueueNotes::flag(ByteView attribute) const {
    const auto found = attributes.find(attribute);
    return found != attributes.end() && found->second == "true";
}

Bytes QueueNotes::text(ByteView attribute) const {
    const auto found = attributes.find(attribute);
    return found == attributes.end() ? Bytes() : found->second;
}

bool lets_redrive(const QueueNotes& notes, ByteView source) {
    const auto allow = read_redrive_allow(notes.text("RedriveAllowPolicy"));
    return !allow || allow->allows_all ||
           std::find(allow->sources.begin(), allow->sources.end(), source) != allow->sources.end();
}

ApiResult<std::optional<Redrive>> read_redrive(ByteView policy) {
    constexpr std::int64_t count_max = 1000;
    if (policy.empty()) return std::optional<Redrive>();
    ApiError invalid{
        ErrorCode::invalid_parameter_value,
        fmt::format(
            "Value {} for parameter RedrivePolicy is invalid. Reason: It needs a "
            "deadLetterTargetArn and a maxReceiveCount between 1 and {}.",
            policy,
            count_max)};
    boost::system::error_code error;
    const json::value value = json::parse(policy, error);
    if (error || !value.is_object()) return invalid;
    const json::value* const target = value.get_object().if_contains("deadLetterTargetArn");
    const json::value* const count = value.get_object().if_contains("maxReceiveCount");
    if (!target || !target->is_string() || !count) return invalid;
    const auto queue = queue_of_arn(target->get_string());
    const auto receives = count->is_int64()    ? std::optional(count->get_int64())
                          : count->is_string() ? parse_number<std::int64_t>(count->get_string())
                                               : std::nullopt;
    if (!queue || !receives || *receives < 1 || *receives > count_max) return invalid;
    return std::optional(Redrive{*queue, *receives});
}

ByteView stored_notes(const broker::Topology& topology, ByteView vhost, ByteView queue) {
    const auto found = topology.global_parameters().find(parameter_name(vhost, queue));
    return found == topology.global_parameters().end() ? ByteView() : found->second;
}

std::optional<QueueNotes> find_notes(
    const broker::Topology& topology, ByteView vhost, ByteView queue) {
    return read_notes(stored_notes(topology, vhost, queue));
}

bool has_form_of_notes(ByteView stored) {
    boost::system::error_code error;
    const json::value value = json::parse(stored, error);
    const auto is_known = [](const json::key_value_pair& field) {
        if (field.key() == "created" || field.key() == "modified") return true;
        return (field.key() == "attributes" || field.key() == "tags") &&
               (field.value().is_object() || field.value().is_null());
    };
    return value.is_object() && std::ranges::all_of(value.get_object(), is_known);
}

std::optional<QueueNotes> read_notes(ByteView stored) {
    boost::system::error_code error;
    const json::value value = json::parse(stored, error);
    // An operator may have set the parameter to anything.
    if (error || !value.is_object()) return std::nullopt;
    const json::object& notes = value.get_object();
    return QueueNotes{
        texts_of(notes, "attributes"),
        texts_of(notes, "tags"),
        seconds_of(notes, "created"),
        seconds_of(notes, "modified")};
}

broker::MetadataCommand put_notes(ByteView vhost, ByteView queue, const QueueNotes& notes) {
    const json::object value{
        {"attributes", texts_json(notes.attributes)},
        {"tags", texts_json(notes.tags)},
        {"created", notes.created_s},
        {"modified", notes.modified_s}};
    return broker::PutGlobalParameter{parameter_name(vhost, queue), json::serialize(value)};
}

broker::MetadataCommand delete_notes(ByteView vhost, ByteView queue) {
    return broker::DeleteGlobalParameter{parameter_name(vhost, queue)};
}

std::optional<ApiError> fault_of_change(const Texts& attributes, bool fifo) {
    const auto kind = attributes.find("FifoQueue");
    if (kind != attributes.end() && !fifo)
        return ApiError{ErrorCode::invalid_attribute_name, "Unknown Attribute FifoQueue."};
    if (kind != attributes.end() && kind->second == "false")
        return ApiError{
            ErrorCode::invalid_attribute_value,
            "Invalid value for the parameter FifoQueue. Reason: Modifying queue type is not "
            "supported."};
    return fault_of(attributes, fifo);
}

std::optional<ApiError> fault_of(const Texts& attributes, bool fifo) {
    const auto kind = attributes.find("FifoQueue");
    if (kind != attributes.end() && kind->second == (fifo ? "false" : "true"))
        return ApiError{
            ErrorCode::invalid_parameter_value,
            "The name of a FIFO queue can only include alphanumeric characters, hyphens, or "
            "underscores, must end with .fifo suffix and be 1 to 80 in length"};
    const auto key = attributes.find("KmsMasterKeyId");
    const auto managed = attributes.find("SqsManagedSseEnabled");
    if (key != attributes.end() && !key->second.empty() && managed != attributes.end() &&
        managed->second == "true")
        return ApiError{
            ErrorCode::invalid_attribute_name,
            "You can use one type of server-side encryption (SSE) at one time. You can either "
            "enable KMS SSE or SQS SSE."};
    for (const auto& [name, value] : attributes) {
        const AttributeRule* const rule = find_rule(name);
        if (rule && rule->only_fifo && !fifo && rule->kind == Kind::word)
            return ApiError{
                ErrorCode::invalid_attribute_name,
                fmt::format("You can specify the {} only when FifoQueue is set to true.", name)};
        if (!rule || (rule->only_fifo && !fifo))
            return ApiError{
                ErrorCode::invalid_attribute_name, fmt::format("Unknown Attribute {}.", name)};
        if (rule->kind == Kind::unsupported && !value.empty() && value != rule->fallback)
            return ApiError{
                ErrorCode::unsupported_operation,
                fmt::format("This broker has no {}; see docs/sqs.md.", name)};
        if (!is_valid(*rule, value))
            return ApiError{
                ErrorCode::invalid_attribute_value,
                fmt::format("Invalid value for the parameter {}.", name)};
        if (rule->kind == Kind::redrive) {
            LVT_TRY(read_redrive(value));
        }
    }
    return std::nullopt;
}

std::optional<Bytes> attribute_of(const QueueNotes& notes, ByteView name, bool fifo) {
    const AttributeRule* const rule = find_rule(name);
    if (!rule || (rule->only_fifo && !fifo)) return std::nullopt;
    const auto found = notes.attributes.find(name);
    const bool is_set = found != notes.attributes.end() &&
                        (rule->kind == Kind::policy || is_valid(*rule, found->second));
    Bytes value = is_set ? found->second : Bytes(rule->fallback);
    if (value.empty() || rule->kind == Kind::unsupported) return std::nullopt;
    return value;
}

bool has_attribute(const QueueNotes& notes, ByteView name, const Bytes& value, bool fifo) {
    const AttributeRule* const rule = find_rule(name);
    if (rule && rule->kind == Kind::unsupported) return value.empty() || value == rule->fallback;
    const Bytes present = attribute_of(notes, name, fifo).value_or("");
    if (!rule || rule->kind != Kind::redrive) return present == value;
    const auto ours = read_redrive(present);
    const auto theirs = read_redrive(value);
    return ours.has_value() && theirs.has_value() && *ours == *theirs;
}

std::vector<ByteView> settable_attributes() {
    std::vector<ByteView> out;
    for (const AttributeRule& rule : kAttributeRules) out.push_back(rule.name);
    return out;
}

std::span<const ByteView> made_attributes() { return kMadeAttributes; }

bool is_made_attribute(ByteView name) {
    return std::find(std::begin(kMadeAttributes), std::end(kMadeAttributes), name) !=
           std::end(kMadeAttributes);
}

}  // namespace lvt::sqs
