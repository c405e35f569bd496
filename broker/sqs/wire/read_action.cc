#include "broker/sqs/wire/read_action.h"

#include "broker/sqs/wire/fields.h"
#include "broker/sqs/wire/read_message.h"
#include "protocol/base/text.h"
#include "protocol/base/utf8.h"

#include <boost/json/array.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <cctype>

namespace lvt::sqs {

namespace json = boost::json;

namespace {

constexpr std::int64_t kResultsMax = 1000;

Bytes queue_field(Fields& fields) { return queue_of_url(fields.required_text("QueueUrl")); }

/// Reads the field QueueName of CreateQueue and GetQueueUrl.
Bytes name_field(Fields& fields) {
    Bytes name = fields.required_text("QueueName");
    if (!name.empty() && !is_queue_name(name))
        fields.note(
            ErrorCode::invalid_parameter_value,
            "Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length");
    return name;
}

/// Reads tags and checks their sizes against Amazon's quotas, which count characters.
Texts tags_field(Fields& fields, const char* name) {
    constexpr std::size_t key_max = 128;
    constexpr std::size_t value_max = 256;
    const auto fits = [](ByteView text, std::size_t characters_max) {
        std::size_t characters = 0;
        for (; !text.empty() && characters <= characters_max; ++characters)
            text.remove_prefix(std::max<std::size_t>(unicode_sequence_size(text), 1));
        return characters <= characters_max;
    };
    Texts tags = fields.text_map(name);
    for (const auto& [key, value] : tags) {
        if (!key.empty() && fits(key, key_max) && fits(value, value_max)) continue;
        fields.note(
            ErrorCode::invalid_parameter_value,
            fmt::format(
                "A tag's key must have 1 to {} characters, and its value at most {}.",
                key_max,
                value_max));
    }
    return tags;
}

/// Amazon accepts booleans in any case, such as the "True" that Python writes.
Texts attributes_field(Fields& fields) {
    Texts attributes = fields.text_map("Attributes");
    for (auto& [name, value] : attributes) {
        for (const ByteView word : {ByteView("true"), ByteView("false")}) {
            if (equal_ignoring_case(value, word)) value = word;
        }
    }
    return attributes;
}

bool is_entry_id(ByteView id) {
    constexpr std::size_t id_max = 80;
    return !id.empty() && id.size() <= id_max &&
           std::all_of(id.begin(), id.end(), [](unsigned char c) {
               return std::isalnum(c) || c == '-' || c == '_';
           });
}

template <class Entry>
bool has_id(const std::vector<Entry>& entries, const Bytes& id) {
    return std::ranges::find(entries, id, &Entry::id) != entries.end();
}

/// Reads the entries of a batch, and checks their number and IDs. `read(const json::object&)`
/// returns an ApiResult for each entry.
template <class Batch, class Read>
std::optional<ApiError> read_entries(Fields& fields, Batch& batch, Read&& read) {
    batch.is_batch = true;
    const json::array* const values = fields.array("Entries");
    if (fields.fault()) return fields.fault();
    if (!values || values->empty())
        return ApiError{
            ErrorCode::empty_batch_request, "There should be at least one entry in the request."};
    if (values->size() > kBatchMax)
        return ApiError{
            ErrorCode::too_many_entries_in_batch_request,
            fmt::format(
                "Maximum number of entries per request are {}. You have sent {}.",
                kBatchMax,
                values->size())};
    batch.entries.reserve(values->size());
    for (const json::value& value : *values) {
        if (!value.is_object())
            return ApiError{ErrorCode::malformed_request, "An entry is not an object."};
        Bytes id = Fields(value.get_object()).text("Id");
        if (!is_entry_id(id))
            return ApiError{
                ErrorCode::invalid_batch_entry_id,
                "A batch entry id can only contain alphanumeric characters, hyphens and "
                "underscores. It can be at most 80 letters long."};
        if (has_id(batch.entries, id) || has_id(batch.failed, id))
            return ApiError{
                ErrorCode::batch_entry_ids_not_distinct, fmt::format("Id {} repeated.", id)};
        auto entry = read(value.get_object());
        if (entry.has_error())
            batch.failed.push_back({std::move(id), std::move(entry).error()});
        else
            batch.entries.push_back(std::move(*entry));
    }
    return std::nullopt;
}

ApiResult<SettleEntry> read_settle(const json::object& object, bool with_visibility) {
    Fields fields(object);
    SettleEntry out{fields.text("Id"), fields.required_text("ReceiptHandle")};
    if (with_visibility) {
        const auto visibility = fields.number("VisibilityTimeout", 0, kVisibilityMaxS);
        if (!visibility)
            fields.note(
                ErrorCode::missing_parameter,
                "The request must contain the parameter VisibilityTimeout.");
        out.visibility_s = visibility.value_or(0);
    }
    if (fields.fault()) return *fields.fault();
    return out;
}

template <class Settles>
ApiResult<Action> read_settles(Fields& fields, const json::object& object, bool is_batch) {
    constexpr bool with_visibility = std::is_same_v<Settles, ChangeVisibility>;
    Settles out{queue_field(fields)};
    const auto read = [](const json::object& one) { return read_settle(one, with_visibility); };
    if (is_batch) {
        if (auto fault = read_entries(fields, out, read)) return std::move(*fault);
        return Action(std::move(out));
    }
    auto entry = read(object);
    if (entry.has_error()) return std::move(entry).error();
    out.entries.push_back(std::move(*entry));
    return Action(std::move(out));
}

ApiResult<Action> read_send(Fields& fields, const json::object& object) {
    SendMessages out{queue_field(fields)};
    if (fields.fault()) return *fields.fault();
    auto entry = read_message(object, out.queue);
    if (entry.has_error()) return std::move(entry).error();
    out.entries.push_back(std::move(*entry));
    return Action(std::move(out));
}

ApiResult<Action> read_send_batch(Fields& fields, const json::object&) {
    SendMessages out{queue_field(fields)};
    const auto read = [&](const json::object& one) { return read_message(one, out.queue); };
    if (auto fault = read_entries(fields, out, read)) return std::move(*fault);
    // Amazon rejects the whole batch, because its other messages would overtake this one.
    for (const FailedEntry& entry : out.failed)
        if (entry.error == missing_group_id())
            return ApiError{ErrorCode::invalid_parameter_value, entry.error.message};
    std::size_t bytes = 0;
    for (const SendEntry& entry : out.entries) bytes += entry.bytes();
    if (bytes > kMessageBytesMax)
        return ApiError{
            ErrorCode::batch_request_too_long,
            fmt::format(
                "Batch requests cannot be longer than {} bytes. You have sent {} bytes.",
                kMessageBytesMax,
                bytes)};
    return Action(std::move(out));
}

ApiResult<Action> read_receive(Fields& fields, const json::object&) {
    ReceiveMessage out{queue_field(fields)};
    out.messages_max =
        static_cast<std::size_t>(fields.number("MaxNumberOfMessages", 1, kBatchMax).value_or(1));
    out.visibility_s = fields.number("VisibilityTimeout", 0, kVisibilityMaxS);
    out.wait_s = fields.number("WaitTimeSeconds");
    if (out.wait_s && (*out.wait_s < 0 || *out.wait_s > kWaitMaxS))
        fields.note(
            ErrorCode::invalid_parameter_value,
            fmt::format(
                "Value {} for parameter WaitTimeSeconds is invalid. Reason: Must be >= 0 and <= "
                "{}, "
                "if provided.",
                *out.wait_s,
                kWaitMaxS));
    // AttributeNames is the older name of the same field.
    out.system_attribute_names = fields.texts("MessageSystemAttributeNames");
    for (Bytes& name : fields.texts("AttributeNames"))
        out.system_attribute_names.push_back(std::move(name));
    out.attribute_names = fields.texts("MessageAttributeNames");
    out.attempt_id = fields.text("ReceiveRequestAttemptId");
    if (out.attempt_id.empty()) return Action(std::move(out));
    if (!is_fifo(out.queue)) return not_of_this_kind(out.attempt_id, "ReceiveRequestAttemptId");
    if (auto fault = fault_of_name(out.attempt_id, "ReceiveRequestAttemptId"))
        return std::move(*fault);
    return Action(std::move(out));
}

ApiResult<Action> read_create(Fields& fields, const json::object&) {
    CreateQueue out{name_field(fields), attributes_field(fields), tags_field(fields, "tags")};
    for (auto& [key, value] : tags_field(fields, "Tags")) out.tags[key] = value;
    return Action(std::move(out));
}

ApiResult<Action> read_move(Fields& fields, const json::object&) {
    constexpr std::int64_t rate_max = 500;
    return Action(
        StartMessageMoveTask{
            fields.required_text("SourceArn"),
            fields.text("DestinationArn"),
            fields.number("MaxNumberOfMessagesPerSecond", 1, rate_max)});
}

ApiResult<Action> read_moves(Fields& fields, const json::object&) {
    ListMessageMoveTasks out{fields.required_text("SourceArn")};
    out.results_max =
        static_cast<std::size_t>(fields.number("MaxResults", 1, kBatchMax).value_or(1));
    return Action(std::move(out));
}

struct Reader {
    ByteView name;
    ApiResult<Action> (*read)(Fields& fields, const json::object& object);
};

constexpr Reader kReaders[] = {
    {"SendMessage", read_send},
    {"SendMessageBatch", read_send_batch},
    {"ReceiveMessage", read_receive},
    {"DeleteMessage",
     [](Fields& fields, const json::object& object) {
         return read_settles<DeleteMessages>(fields, object, false);
     }},
    {"DeleteMessageBatch",
     [](Fields& fields, const json::object& object) {
         return read_settles<DeleteMessages>(fields, object, true);
     }},
    {"ChangeMessageVisibility",
     [](Fields& fields, const json::object& object) {
         return read_settles<ChangeVisibility>(fields, object, false);
     }},
    {"ChangeMessageVisibilityBatch",
     [](Fields& fields, const json::object& object) {
         return read_settles<ChangeVisibility>(fields, object, true);
     }},
    {"GetQueueUrl",
     [](Fields& fields, const json::object&) -> ApiResult<Action> {
         return Action(GetQueueUrl{name_field(fields)});
     }},
    {"GetQueueAttributes",
     [](Fields& fields, const json::object&) -> ApiResult<Action> {
         return Action(GetQueueAttributes{queue_field(fields), fields.texts("AttributeNames")});
     }},
    {"SetQueueAttributes",
     [](Fields& fields, const json::object&) -> ApiResult<Action> {
         return Action(SetQueueAttributes{queue_field(fields), attributes_field(fields)});
     }},
    {"CreateQueue", read_create},
    {"DeleteQueue",
     [](Fields& fields, const json::object&) -> ApiResult<Action> {
         return Action(DeleteQueue{queue_field(fields)});
     }},
    {"PurgeQueue",
     [](Fields& fields, const json::object&) -> ApiResult<Action> {
         return Action(PurgeQueue{queue_field(fields)});
     }},
    {"ListQueues",
     [](Fields& fields, const json::object&) -> ApiResult<Action> {
         return Action(
             ListQueues{
                 fields.text("QueueNamePrefix"),
                 fields.number("MaxResults", 1, kResultsMax),
                 fields.text("NextToken")});
     }},
    {"TagQueue",
     [](Fields& fields, const json::object&) -> ApiResult<Action> {
         return Action(TagQueue{queue_field(fields), tags_field(fields, "Tags")});
     }},
    {"UntagQueue",
     [](Fields& fields, const json::object&) -> ApiResult<Action> {
         return Action(UntagQueue{queue_field(fields), fields.texts("TagKeys")});
     }},
    {"ListQueueTags",
     [](Fields& fields, const json::object&) -> ApiResult<Action> {
         return Action(ListQueueTags{queue_field(fields)});
     }},
    {"ListDeadLetterSourceQueues",
     [](Fields& fields, const json::object&) -> ApiResult<Action> {
         return Action(
             ListDeadLetterSourceQueues{
                 queue_field(fields),
                 fields.number("MaxResults", 1, kResultsMax),
                 fields.text("NextToken")});
     }},
    {"StartMessageMoveTask", read_move},
    {"ListMessageMoveTasks", read_moves},
    {"CancelMessageMoveTask",
     [](Fields& fields, const json::object&) -> ApiResult<Action> {
         if (auto task = read_task_handle(fields.required_text("TaskHandle")))
             return Action(std::move(*task));
         return ApiError{
             ErrorCode::invalid_parameter_value, "Value for parameter TaskHandle is invalid."};
     }},
    {"AddPermission",
     [](Fields& fields, const json::object&) -> ApiResult<Action> {
         return Action(
             AddPermission{
                 queue_field(fields),
                 fields.required_text("Label"),
                 fields.texts("AWSAccountIds"),
                 fields.texts("Actions")});
     }},
    {"RemovePermission",
     [](Fields& fields, const json::object&) -> ApiResult<Action> {
         return Action(RemovePermission{queue_field(fields), fields.required_text("Label")});
     }},
};

}  // namespace

ApiResult<Action> read_action(ByteView name, const json::object& object) {
    const auto* const reader =
        std::find_if(std::begin(kReaders), std::end(kReaders), [&](const Reader& one) {
            return one.name == name;
        });
    if (reader == std::end(kReaders))
        return ApiError{
            ErrorCode::invalid_action,
            fmt::format("The action {} is not valid for this endpoint.", name)};
    Fields fields(object);
    auto action = reader->read(fields, object);
    if (fields.fault()) return *fields.fault();
    return action;
}

}  // namespace lvt::sqs
