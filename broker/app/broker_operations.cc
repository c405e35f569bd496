// The calls of leveret::Broker that look inside it. Each runs an operation that `leveret ctl` has too.
#include "broker/app/running_broker.h"
#include "broker/client/values.h"
#include "broker/core/message/message_preview.h"
#include "protocol/base/text.h"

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

/// Sends a POST. In `path`, {} stands for the default virtual host.
Result<json::value> post(
    Application& application, const std::string& path, const json::object& body) {
    const std::string vhost = lvt::percent_encoded(application.config().default_user.vhost);
    Result<lvt::http::Response> response =
        await_reply<lvt::http::Response>(application, [&](const auto& done) {
            application.call_route(
                lvt::http::Verb::post, fmt::format(fmt::runtime(path), vhost), body, done);
        });
    if (!response) return response.error();
    const json::value value = json::parse(response->body);
    if (response->status == 200) return value;
    if (response->status == 404)
        return Error{"the queue or its virtual host does not exist", ErrorCode::not_found};
    const bool is_invalid = response->status == 400 || response->status == 409;
    return Error{
        lvt::string_field(value, "reason"), is_invalid ? ErrorCode::invalid : ErrorCode::other};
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
        post(*running_->application, "/ctl/list/queues/{}", {{"columns", columns}});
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
        for (const lvt::broker::MessagePreview& one : reply->seen->messages)
            messages.push_back(lvt::api::decode(*one.message));
        // Damaged messages can keep a request from getting any further.
        from = reply->seen->next > from ? reply->seen->next : std::nullopt;
    }
    return messages;
}

Result<RetryCounts> Broker::retry_messages(std::string_view queue, std::uint64_t count) {
    if (const Result<void> allowed = running_->check_may_wait(); !allowed) return allowed.error();
    if (count == 0) return lvt::api::invalid("the count must not be 0");
    Result<json::value> reply = post(
        *running_->application,
        "/queues/{}/" + lvt::percent_encoded(queue) + "/move",
        {{"where_it_died", true}, {"count", std::min<std::uint64_t>(count, INT64_MAX)}});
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
    change.commands.emplace_back(
        lvt::broker::PutPolicy{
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
        post(*running_->application, "/ctl/backup", {{"directory", target.string()}});
    return reply ? Result<void>() : reply.error();
}

}  // namespace leveret
