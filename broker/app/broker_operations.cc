// The calls of leveret::Broker that look inside it. Each runs an operation that `leveret ctl` has too.
#include "broker/app/running_broker.h"
#include "broker/client/values.h"
#include "broker/core/message/message_preview.h"

#include <boost/json/parse.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <future>

namespace leveret {

namespace {

namespace json = boost::json;
using lvt::broker::AdminOutcome;
using lvt::broker::AdminReply;
using lvt::broker::Application;
using lvt::broker::ControlAnswer;

/// Calls `start` with a function for the reply, and waits for that. A node that stops sends none.
template <class Reply, class Start>
Result<Reply> await_reply(const Application& application, const Start& start) {
    constexpr lvt::Milliseconds kCheckInterval{50};
    const auto promise = std::make_shared<std::promise<Reply>>();
    std::future<Reply> reply = promise->get_future();
    if (application.is_running())
        start([promise](Reply one) { promise->set_value(std::move(one)); });
    while (application.is_running())
        if (reply.wait_for(kCheckInterval) == std::future_status::ready) return reply.get();
    return Error{"the broker has stopped", ErrorCode::closed};
}

Result<json::value> run_verb(Application& application, const char* verb, json::object args) {
    args["vhost"] = application.config().default_user.vhost;
    Result<ControlAnswer> answer = await_reply<ControlAnswer>(
        application, [&](const auto& done) { application.control(verb, std::move(args), done); });
    if (!answer) return answer.error();
    if (answer->error.empty())
        return answer->serialized.empty() ? answer->value : json::parse(answer->serialized);
    const int exit_code = answer->exit_code;
    const bool is_invalid =
        exit_code == lvt::broker::kExitUsage || exit_code == lvt::broker::kExitData;
    if (answer->error.ends_with("does not exist"))
        return Error{answer->error, ErrorCode::not_found};
    return Error{answer->error, is_invalid ? ErrorCode::invalid : ErrorCode::other};
}

Result<AdminReply> administer(Application& application, lvt::broker::AdminRequest request) {
    Result<AdminReply> reply = await_reply<AdminReply>(application, [&](const auto& done) {
        application.core_thread().administer(std::move(request), done);
    });
    if (!reply || reply->outcome == AdminOutcome::done) return reply;
    if (reply->outcome == AdminOutcome::not_found || reply->outcome == AdminOutcome::no_such_vhost)
        return Error{fmt::format("'{}' does not exist", reply->text), ErrorCode::not_found};
    const bool is_invalid = reply->outcome == AdminOutcome::invalid;
    return Error{reply->text, is_invalid ? ErrorCode::invalid : ErrorCode::other};
}

}  // namespace

Result<std::vector<QueueStatus>> Broker::list_queues() {
    if (const Result<void> allowed = running_->check_may_wait(); !allowed) return allowed.error();
    const json::array columns{"name", "messages_ready", "messages_unacknowledged", "consumers"};
    Result<json::value> rows =
        run_verb(*running_->application, "list_queues", {{"columns", columns}});
    if (!rows) return rows.error();
    std::vector<QueueStatus> queues;
    for (const json::value& value : rows->as_array()) {
        const json::object& row = value.as_object();
        queues.push_back(
            {lvt::string_field(row, "name"),
             lvt::count_field(row, "messages_ready", 0),
             lvt::count_field(row, "messages_unacknowledged", 0),
             lvt::count_field(row, "consumers", 0)});
    }
    std::ranges::sort(queues, {}, &QueueStatus::name);
    return queues;
}

Result<std::vector<Message>> Broker::peek(std::string_view queue, std::size_t count) {
    if (const Result<void> allowed = running_->check_may_wait(); !allowed) return allowed.error();
    Application& application = *running_->application;
    const lvt::Bytes& vhost = application.config().default_user.vhost;
    std::vector<Message> messages;
    for (std::optional<lvt::storage::Seq> from = 0; from && messages.size() < count;) {
        Result<AdminReply> reply = administer(
            application,
            lvt::broker::PeekMessages{
                vhost, lvt::Bytes(queue), count - messages.size(), *from, {}});
        if (!reply) return reply.error();
        for (const lvt::broker::MessagePreview& one : reply->seen->messages) {
            const lvt::broker::Message& message = *one.message;
            messages.push_back(
                {std::string(message.exchange()),
                 std::string(message.routing_key()),
                 std::string(message.body()),
                 lvt::api::decode_properties(message.properties())});
        }
        // Damaged messages can keep a request from getting any further.
        from = reply->seen->next > from ? reply->seen->next : std::nullopt;
    }
    return messages;
}

Result<RetryCounts> Broker::retry_messages(std::string_view queue, std::uint64_t count) {
    if (const Result<void> allowed = running_->check_may_wait(); !allowed) return allowed.error();
    if (count == 0) return lvt::api::invalid("the count must not be 0");
    Result<json::value> reply =
        run_verb(*running_->application, "retry_messages", {{"queue", queue}, {"count", count}});
    if (!reply) return reply.error();
    const json::object& counts = reply->as_object();
    return RetryCounts{
        lvt::count_field(counts, "moved", 0),
        lvt::count_field(counts, "left", 0),
        lvt::string_field(counts, "reason")};
}

Result<void> Broker::set_policy(const Policy& policy) {
    if (Result<void> allowed = running_->check_may_wait(); !allowed) return allowed;
    Result<lvt::amqp::Table> definition = lvt::api::encode(policy.definition);
    if (!definition) return definition.error();
    Application& application = *running_->application;
    lvt::broker::ChangeDefinitions change;
    change.commands.emplace_back(lvt::broker::PutPolicy{
        application.config().default_user.vhost,
        policy.name,
        false,
        policy.pattern,
        policy.apply_to,
        policy.priority,
        std::move(*definition)});
    const Result<AdminReply> reply = administer(application, std::move(change));
    return reply ? Result<void>() : reply.error();
}

Result<void> Broker::backup(const std::filesystem::path& directory) {
    if (Result<void> allowed = running_->check_may_wait(); !allowed) return allowed;
    if (!is_durable()) return lvt::api::invalid("this broker runs in memory only");
    std::error_code error;
    const std::filesystem::path target = std::filesystem::absolute(directory, error);
    if (error) return lvt::api::invalid("the backup's directory: " + error.message());
    const Result<json::value> reply =
        run_verb(*running_->application, "backup", {{"directory", target.string()}});
    return reply ? Result<void>() : reply.error();
}

}  // namespace leveret
