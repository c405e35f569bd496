// /queues: listing, declaring, deleting, purging, getting.
#include "broker/core/topology/topology.h"
#include "broker/management/api/decided_rights.h"
#include "broker/management/api/row_answer.h"
#include "broker/management/controllers/endpoints.h"
#include "broker/management/json/message_json.h"
#include "broker/management/views/stream_facts.h"

namespace lvt::broker {

namespace json = boost::json;
using http::Verb;

namespace {

/// Null: there is none, and the client has been told.
const QueueEntry* find_queue(const CallPtr& call) {
    const QueueEntry* const queue = call->find_vhost()->find_queue(call->names[1]);
    if (!queue) call->not_found();
    return queue;
}

void list_queues(const CallPtr& call) { answer_rows_of_vhosts<QueueSource>(call); }

/// A queue whose home is down is 404, as with RabbitMQ; listings have it.
void get_from_home(const CallPtr& call, cluster::NodeId home) {
    call->ask_members(home, [call](std::vector<MemberSaid> said) {
        if (said.empty() || !said.front().told) return call->not_found();
        call->pass_on(std::move(*said.front().told));
    });
}

void get_queue(const CallPtr& call) {
    const QueueEntry* const queue = find_queue(call);
    if (!queue) return;
    if (!call->api.members.is_here(*queue) && call->is_of_all())
        return get_from_home(call, queue->server);
    json::object out = row_object(*call, *queue);
    json::array consumers;
    const ColumnContext context = column_context(*call);
    const FieldChoice<ConsumerRow> all{Shape(http::Query())};
    for (const Consumer* const consumer : contents_of(*queue).consumers.all())
        consumers.push_back(all.object(ConsumerRow{*queue, *consumer}, context));
    out["consumer_details"] = std::move(consumers);
    if (const StreamLog* const log = contents_of(*queue).stream.get())
        out["stored_offsets"] = stored_offsets(*log);
    out["deliveries"] = json::array();
    out["incoming"] = json::array();
    call->object(std::move(out));
}

void put_queue(const CallPtr& call) {
    auto arguments = call->table_field("arguments");
    if (!arguments) return;
    amqp::QueueDeclare declare;
    declare.queue = call->names[1];
    declare.durable = call->flag_field("durable").value_or(false);
    declare.auto_delete = call->flag_field("auto_delete").value_or(false);
    declare.arguments = std::move(*arguments);
    const bool existed = call->find_vhost()->find_queue(call->names[1]) != nullptr;
    AmqpJob job;
    job.methods.emplace_back(std::move(declare));
    call->amqp(std::move(job), Call::Tone::plain, [call, existed](const AmqpOutcome&) {
        call->done(existed ? 204 : 201);
    });
}

void delete_queue(const CallPtr& call) {
    if (!find_queue(call)) return;
    amqp::QueueDelete remove;
    remove.queue = call->names[1];
    // Python writes True, and other clients 1. Ignoring these would delete messages.
    const auto is_set = [&call](std::string_view name) {
        return call->query.flag(name) || call->query.find(name) == "True" ||
               call->query.find(name) == "1";
    };
    remove.if_empty = is_set("if-empty");
    remove.if_unused = is_set("if-unused");
    AmqpJob job;
    job.methods.emplace_back(std::move(remove));
    call->amqp(std::move(job), Call::Tone::plain, [call](const AmqpOutcome&) { call->done(204); });
}

void purge_queue(const CallPtr& call) {
    if (!find_queue(call)) return;
    amqp::QueuePurge purge;
    purge.queue = call->names[1];
    AmqpJob job;
    job.methods.emplace_back(std::move(purge));
    call->amqp(
        std::move(job), Call::Tone::with_code, [call](const AmqpOutcome&) { call->done(204); });
}

/// Nothing: there is no such word.
bool read_ack_mode(ByteView mode, AmqpJob& job) {
    job.acks_at_once = mode == "ack_requeue_false";
    job.get_end = mode.ends_with("_false") ? GetEnd::discard : GetEnd::requeue;
    return job.acks_at_once || mode == "ack_requeue_true" || mode == "reject_requeue_true" ||
           mode == "reject_requeue_false";
}

void get_messages(const CallPtr& call) {
    if (!call->may_enter(call->vhost)) return call->refuse("Access refused.");
    if (!find_queue(call) || !call->require({"count", "encoding"})) return;
    Bytes mode = call->text_field("ackmode").value_or("");
    // Clients of old say it so.
    if (const auto requeue = call->flag_field("requeue"); requeue && mode.empty())
        mode = *requeue ? "ack_requeue_true" : "ack_requeue_false";
    if (mode.empty() && !call->require({"ackmode"})) return;
    AmqpJob job;
    const auto count = call->number_field("count");
    const Bytes encoding = call->text_field("encoding").value_or("");
    if (!count || *count < 0) return call->bad_request("{not_integer,count}");
    if (const CountLimit& most = call->api.options.get_messages_max;
        most && std::cmp_greater(*count, *most))
        return call->bad_request(fmt::format(
            "Invalid count value: {}. It must be an integer between 1 and {}", *count, *most));
    if (encoding != "auto" && encoding != "base64")
        return call->bad_request("Unsupported encoding. Please use auto or base64.");
    if (!read_ack_mode(mode, job)) return call->bad_request("Unsupported ackmode");
    job.get_queue = call->names[1];
    job.gets_max = static_cast<std::uint64_t>(*count);
    job.on_got = [memory = call->request.memory,
                  left = call->api.options.get_bytes_max.value_or(UINT64_MAX)](
                     std::uint64_t bytes) mutable {
        left -= std::min(left, bytes);
        if (!memory || memory->add(bytes)) return left > 0;
        memory->add_anyway(bytes);
        return false;
    };
    const auto truncate = call->number_field("truncate");
    const GetForm form{
        encoding == "base64",
        truncate && *truncate >= 0 ? static_cast<std::uint64_t>(*truncate) : ~std::uint64_t{0}};
    call->amqp(std::move(job), Call::Tone::with_code, [call, form](AmqpOutcome outcome) {
        const auto text = std::make_shared<MessageListText>(std::move(outcome.got), form);
        call->respond([call, text] {
            http::Response response{200, {}, "application/json", text->next_part()};
            // Few messages come in one piece, whose length is known.
            std::string second = text->next_part();
            if (second.empty()) return response;
            response.body += second;
            response.more = [call, text](const http::SendPart& give) { give(text->next_part()); };
            return response;
        });
    });
}

/// sync, cancel_sync: there are no mirrors.
void act_on_queue(const CallPtr& call) {
    if (!find_queue(call)) return;
    const Bytes action = call->text_field("action").value_or("");
    if (action == "sync" || action == "cancel_sync") return call->done(204);
    call->bad_request("unknown_action");
}

constexpr Endpoint kQueueEndpoints[] = {
    {Verb::get, "/queues", Access::manager, with_open_vhosts<list_queues>},
    // Before the virtual hosts, as with RabbitMQ, where /queues has fewer fields.
    {Verb::get, "/queues/detailed", Access::manager, with_open_vhosts<list_queues>},
    {Verb::get, "/queues/{vhost}", Access::vhost, list_queues},
    {Verb::get, "/queues/{vhost}/{queue}", Access::vhost, get_queue},
    {Verb::put, "/queues/{vhost}/{queue}", Access::vhost, put_queue},
    {Verb::del, "/queues/{vhost}/{queue}", Access::vhost, delete_queue},
    {Verb::del, "/queues/{vhost}/{queue}/contents", Access::vhost, purge_queue},
    {Verb::post, "/queues/{vhost}/{queue}/get", Access::vhost, get_messages},
    {Verb::post, "/queues/{vhost}/{queue}/actions", Access::administrator, act_on_queue},
};

}  // namespace

std::span<const Endpoint> queue_endpoints() { return kQueueEndpoints; }

}  // namespace lvt::broker
