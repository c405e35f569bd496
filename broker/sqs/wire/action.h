// Action is a request of an SQS client, independent of its protocol. It has been checked against
// all limits that do not depend on the queue.
#pragma once

#include "broker/sqs/wire/api_error.h"

#include <cstdint>
#include <map>
#include <optional>
#include <variant>
#include <vector>

namespace lvt::sqs {

using Texts = std::map<Bytes, Bytes, std::less<>>;

/// Limits the entries of a batch, and the messages that one ReceiveMessage returns.
inline constexpr std::size_t kBatchMax = 10;
/// Limits the body and attributes of a message, and of a whole batch.
inline constexpr std::size_t kMessageBytesMax = 1024 * 1024;
inline constexpr std::int64_t kVisibilityMaxS = 43'200;
inline constexpr std::int64_t kDelayMaxS = 900;
inline constexpr std::int64_t kWaitMaxS = 20;
/// The broker puts this account into queue URLs and ARNs. Clients may name any account.
inline constexpr const char* kAccount = "000000000000";
inline constexpr ByteView kFifoEnding = ".fifo";

/// `type` is String, Number or Binary, optionally followed by a period and a custom label.
struct MessageAttribute {
    Bytes name;
    Bytes type;
    Bytes value;

    bool is_binary() const { return type.starts_with("Binary"); }
    bool operator==(const MessageAttribute&) const = default;
};

/// One message that is to be sent.
struct SendEntry {
    /// This is the entry's ID in its batch. It is empty for a single message.
    Bytes id;
    Bytes body;
    /// The attributes are sorted by name.
    std::vector<MessageAttribute> attributes;
    std::optional<std::int64_t> delay_s;
    Bytes group_id;
    Bytes deduplication_id;
    Bytes trace_header;
    /// The digests are hexadecimal. Those of attributes are empty if there are no attributes.
    Bytes body_md5;
    Bytes attributes_md5;
    Bytes system_attributes_md5;

    /// Returns the size that counts against MaximumMessageSize.
    std::size_t bytes() const;
};

struct FailedEntry {
    Bytes id;
    ApiError error;
};

struct CreateQueue {
    Bytes queue;
    Texts attributes;
    Texts tags;
};
struct DeleteQueue {
    Bytes queue;
};
struct GetQueueUrl {
    Bytes queue;
};
struct ListQueues {
    Bytes prefix;
    std::optional<std::int64_t> results_max;
    /// This is the last name of the previous page.
    Bytes after;
};
struct PurgeQueue {
    Bytes queue;
};
struct GetQueueAttributes {
    Bytes queue;
    std::vector<Bytes> names;
};
struct SetQueueAttributes {
    Bytes queue;
    Texts attributes;
};

struct SendMessages {
    Bytes queue;
    std::vector<SendEntry> entries;
    /// These entries were rejected while parsing. Only a batch has any.
    std::vector<FailedEntry> failed;
    bool is_batch = false;
};

struct ReceiveMessage {
    Bytes queue;
    std::size_t messages_max = 1;
    std::optional<std::int64_t> visibility_s;
    std::optional<std::int64_t> wait_s;
    /// In both lists, "All" selects every attribute, and a name that ends with ".*" is a prefix.
    std::vector<Bytes> system_attribute_names;
    std::vector<Bytes> attribute_names;
    Bytes attempt_id;
};

/// One entry of DeleteMessage, ChangeMessageVisibility or their batches.
struct SettleEntry {
    Bytes id;
    Bytes receipt_handle;
    /// Only ChangeMessageVisibility uses it.
    std::int64_t visibility_s = 0;
};
struct DeleteMessages {
    Bytes queue;
    std::vector<SettleEntry> entries;
    std::vector<FailedEntry> failed;
    bool is_batch = false;
};
struct ChangeVisibility {
    Bytes queue;
    std::vector<SettleEntry> entries;
    std::vector<FailedEntry> failed;
    bool is_batch = false;
};

struct TagQueue {
    Bytes queue;
    Texts tags;
};
struct UntagQueue {
    Bytes queue;
    std::vector<Bytes> keys;
};
struct ListQueueTags {
    Bytes queue;
};
struct ListDeadLetterSourceQueues {
    Bytes queue;
    std::optional<std::int64_t> results_max;
    Bytes after;
};

struct StartMessageMoveTask {
    Bytes source_arn;
    /// If it is empty, each message returns to its own source queue.
    Bytes destination_arn;
    std::optional<std::int64_t> messages_per_second;
};
struct ListMessageMoveTasks {
    Bytes source_arn;
    std::size_t results_max = 1;
};
struct CancelMessageMoveTask {
    Bytes source_arn;
    Bytes task_id;
};
/// A TaskHandle names the task's source, so that any node can find the task. Its form is Amazon's.
[[nodiscard]] Bytes task_handle_of(const CancelMessageMoveTask& task);
[[nodiscard]] std::optional<CancelMessageMoveTask> read_task_handle(ByteView handle);

struct AddPermission {
    Bytes queue;
    Bytes label;
    std::vector<Bytes> accounts;
    std::vector<Bytes> actions;
};
struct RemovePermission {
    Bytes queue;
    Bytes label;
};

using Action = std::variant<
    SendMessages, ReceiveMessage, DeleteMessages, ChangeVisibility, CreateQueue, DeleteQueue,
    GetQueueUrl, ListQueues, PurgeQueue, GetQueueAttributes, SetQueueAttributes, TagQueue,
    UntagQueue, ListQueueTags, ListDeadLetterSourceQueues, StartMessageMoveTask,
    ListMessageMoveTasks, CancelMessageMoveTask, AddPermission, RemovePermission>;

/// Returns the part after the last slash: "orders" for "http://127.0.0.1:9324/000000000000/orders"
/// and for "/queue/orders".
[[nodiscard]] Bytes queue_of_url(ByteView url);
/// Returns "orders" for "arn:aws:sqs:us-east-1:000000000000:orders", or nothing for an invalid ARN.
[[nodiscard]] std::optional<Bytes> queue_of_arn(ByteView arn);
/// A name has 1 to 80 letters, digits, hyphens and underscores. The 80 may include a final ".fifo".
[[nodiscard]] bool is_queue_name(ByteView name);
[[nodiscard]] inline bool is_fifo(ByteView name) { return name.ends_with(kFifoEnding); }

}  // namespace lvt::sqs
