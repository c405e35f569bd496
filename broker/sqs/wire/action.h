// Action: what a client of SQS asks for, whichever protocol it speaks. Checked against all limits that need no queue.
#pragma once

#include "broker/sqs/wire/api_error.h"

#include <cstdint>
#include <map>
#include <optional>
#include <variant>
#include <vector>

namespace lvt::sqs {

using Texts = std::map<Bytes, Bytes, std::less<>>;

/// Of entries in a batch, and of messages that one ReceiveMessage answers.
inline constexpr std::size_t kBatchMax = 10;
/// Body and attributes of a message, and of a batch.
inline constexpr std::size_t kMessageBytesMax = 1024 * 1024;
inline constexpr std::int64_t kVisibilityMaxS = 43'200;
inline constexpr std::int64_t kDelayMaxS = 900;
inline constexpr std::int64_t kWaitMaxS = 20;
/// What the account is in URLs and names of queues. Clients may name any.
inline constexpr const char* kAccount = "000000000000";
inline constexpr ByteView kFifoEnding = ".fifo";

/// Of a message; `type` is String, Number or Binary, perhaps with a point and a word of the client's.
struct MessageAttribute {
    Bytes name;
    Bytes type;
    Bytes value;

    bool is_binary() const { return type.starts_with("Binary"); }
    bool operator==(const MessageAttribute&) const = default;
};

/// One message that is to be sent.
struct SendEntry {
    /// Of its batch; empty: it is alone.
    Bytes id;
    Bytes body;
    /// By name, ascending.
    std::vector<MessageAttribute> attributes;
    std::optional<std::int64_t> delay_s;
    Bytes group_id;
    Bytes deduplication_id;
    Bytes trace_header;
    /// Hexadecimal; empty where there are none.
    Bytes body_md5;
    Bytes attributes_md5;
    Bytes system_attributes_md5;

    /// As MaximumMessageSize counts.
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
    /// The last name of the page before.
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
    /// Found wrong by themselves. Only a batch has any.
    std::vector<FailedEntry> failed;
    bool is_batch = false;
};

struct ReceiveMessage {
    Bytes queue;
    std::size_t messages_max = 1;
    std::optional<std::int64_t> visibility_s;
    std::optional<std::int64_t> wait_s;
    /// "All" among them stands for all; so do the entries of `attribute_names`, which may end with ".*" too.
    std::vector<Bytes> system_attribute_names;
    std::vector<Bytes> attribute_names;
    Bytes attempt_id;
};

/// DeleteMessage, ChangeMessageVisibility and their batches.
struct SettleEntry {
    Bytes id;
    Bytes receipt_handle;
    /// ChangeMessageVisibility's.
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
    /// Empty: each message goes back to where it came from.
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

/// "orders" of "http://127.0.0.1:9324/000000000000/orders" and of "/queue/orders": what stands behind the last slash.
[[nodiscard]] Bytes queue_of_url(ByteView url);
/// "orders" of "arn:aws:sqs:us-east-1:000000000000:orders"; nothing: it names no queue.
[[nodiscard]] std::optional<Bytes> queue_of_arn(ByteView arn);
/// 1 to 80 letters, digits, hyphens and underscores, with ".fifo" among the 80 at the end of some.
[[nodiscard]] bool is_queue_name(ByteView name);
[[nodiscard]] inline bool is_fifo(ByteView name) { return name.ends_with(kFifoEnding); }

}  // namespace lvt::sqs
