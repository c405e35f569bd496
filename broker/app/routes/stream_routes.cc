// The routes that show the state of streams, and create and delete super streams.
#include "broker/app/routes/node_operations.h"
#include "broker/management/json/table_json.h"
#include "broker/management/views/stream_facts.h"

#include <boost/json/parse.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

using http::Verb;

namespace json = boost::json;

namespace {

constexpr std::size_t kStreamNameBytesMax = 255;
constexpr ByteView kSuperStreamArgument = "x-super-stream";
constexpr ByteView kPartitionOrderArgument = "x-stream-partition-order";

/// Returns this node's row of stream_status, or no row if it has no replica of the stream.
json::array own_status(const CallPtr& call) {
    const QueueEntry* const entry = named_queue(call);
    if (!entry || !entry->is_stream) return {};
    const Queue* const queue = entry->here.get();
    if (!queue && !(entry->shard && entry->shard->has(call->api.members.self))) return {};
    // A follower has no record before the stream's first message.
    const QueueRecord empty;
    const QueueRecord* const record = entry->record() ? entry->record() : &empty;
    const std::vector<ShardStatus> shards = call->api.core.shard_status();
    const auto shard = std::ranges::find(shards, entry->home, &ShardStatus::shard);
    const StreamRecord* const kept = queue ? &queue->stream->record() : record->stream();
    const auto offset_of = [entry](storage::Seq seq) {
        return static_cast<std::int64_t>(entry->settings.initial_offset.value_or(0) + seq - 1);
    };
    // RabbitMQ shows the offset of the last message, which is -1 for an empty stream.
    const auto last_before = [&](storage::Seq end) { return offset_of(end) - 1; };
    json::array rows;
    rows.push_back(
        json::object{
            {"role", queue ? "writer" : "replica"},
            {"node", call->api.options.node_name},
            {"epoch", shard == shards.end() ? 1 : shard->term.value()},
            {"offset", last_before(queue ? queue->stream->end() : record->next_seq())},
            {"committed_offset", last_before(queue ? queue->committed_end() : record->next_seq())},
            {"first_offset", offset_of(queue ? queue->stream->first() : record->settled().floor())},
            {"readers", queue ? queue->consumers.size() : 0},
            {"segments", kept ? kept->segments().size() : 0}});
    return rows;
}

/// Replies with the rows of all replicas that are online. The leader's comes first.
void collect_status(const CallPtr& call) {
    call->ask_members(std::nullopt, [call](const std::vector<MemberSaid>& replies) {
        json::array rows = own_status(call);
        for (const MemberSaid& reply : replies) {
            if (!reply.told || reply.told->code != 200) continue;
            boost::system::error_code error;
            json::value told = json::parse(reply.told->text, error);
            json::value* const found = told.find_pointer("/0", error);
            json::object* const row = found ? found->if_object() : nullptr;
            if (!row) continue;
            (*row)["node"] = reply.node;
            const bool leads = (*row)["role"] == "writer";
            rows.insert(leads ? rows.begin() : rows.end(), std::move(*row));
        }
        call->value(std::move(rows));
    });
}

/// Fails the request and returns null unless it names a stream.
const QueueEntry* named_stream(const CallPtr& call) {
    const QueueEntry* const queue = named_queue(call);
    if (queue && queue->settings.type == QueueType::stream) return queue;
    if (!queue)
        call->unavailable("Object (queue, stream, exchange, etc) was not found");
    else
        call->unavailable(
            fmt::format(
                "Cannot get stream status of a {} queue", queue_type_name(queue->settings.type)));
    return nullptr;
}

/// Returns the log of the request's stream, or null if it has forwarded or failed the request.
const StreamLog* log_at_leader(const CallPtr& call) {
    const QueueEntry* const queue = named_stream(call);
    if (!queue || forward_to_owner(call)) return nullptr;
    const StreamLog* const log = contents_of(*queue).stream.get();
    if (!log) call->unavailable("the stream's leader is changing: try again");
    return log;
}

void show_stream_status(const CallPtr& call) {
    const QueueEntry* const queue = named_stream(call);
    if (queue && queue->shard)
        return call->for_member ? call->value(own_status(call)) : collect_status(call);
    if (queue && log_at_leader(call)) call->value(own_status(call));
}

void show_stream_tracking(const CallPtr& call) {
    if (const StreamLog* const log = log_at_leader(call)) call->value(stored_offsets(*log));
}

void change_super_stream(const CallPtr& call, ChangeDefinitions change) {
    change.user = kCommandLineUser;
    call->api.administer(std::move(change), [call](const AdminReply& reply) {
        if (reply.outcome != AdminOutcome::done) return call->internal_error(reply.text);
        if (reply.passed_over.empty()) return call->done(204);
        call->internal_error(reply.passed_over.front());
    });
}

void add_super_stream(const CallPtr& call) {
    const Bytes vhost_name = call->names[0];
    const Bytes name = call->names[1];
    const VirtualHost* const vhost = call->topology().find_vhost(vhost_name);
    if (!vhost)
        return call->internal_error(fmt::format("Virtual host '{}' does not exist", vhost_name));
    if (name.empty() || name.starts_with("amq."))
        return call->internal_error(fmt::format("the name '{}' is reserved", name));
    if (vhost->find_exchange(name))
        return call->internal_error("there is already an exchange named " + name);
    const json::value* const keys = call->body.if_contains("keys");
    const json::value* const given = call->body.if_contains("arguments");
    const auto arguments = table_of(given ? *given : json::value());
    if (!keys || !keys->is_array() || arguments.has_error())
        return call->internal_error("the request has no binding keys or no arguments");

    // An import checks all commands before it applies the first.
    ChangeDefinitions change{.commands = {}, .is_import = true};
    PutExchange exchange{vhost_name, name, "direct", true, false, false, {}};
    exchange.arguments.add_bool(kSuperStreamArgument, true);
    change.commands.emplace_back(std::move(exchange));
    std::int64_t order = 0;
    for (const json::value& one : keys->get_array()) {
        const Bytes key(one.is_string() ? ByteView(one.get_string()) : ByteView());
        PutQueue stream;
        stream.vhost = vhost_name;
        stream.name = fmt::format("{}-{}", name, key);
        stream.durable = true;
        stream.arguments = *arguments;
        if (stream.name.size() > kStreamNameBytesMax)
            return call->internal_error("the name of a partition is longer than 255 bytes");
        if (vhost->find_queue(stream.name))
            return call->internal_error("there is already a queue named " + stream.name);
        PutBinding binding{vhost_name, name, true, stream.name, key, {}};
        binding.arguments.add_long(kPartitionOrderArgument, order++);
        change.commands.emplace_back(std::move(stream));
        change.commands.emplace_back(std::move(binding));
    }
    change_super_stream(call, std::move(change));
}

void delete_super_stream(const CallPtr& call) {
    const VirtualHost* const vhost = call->topology().find_vhost(call->names[0]);
    const Exchange* const exchange = vhost ? vhost->find_exchange(call->names[1]) : nullptr;
    if (!exchange || !exchange->arguments.find(kSuperStreamArgument))
        return call->internal_error("stream_not_found");
    ChangeDefinitions change;
    // Other queues that are bound to the exchange are not partitions, and stay.
    for (const auto& [key, destination] : exchange->bindings()) {
        const QueueEntry* const queue = key.to_queue ? vhost->find_queue(key.destination) : nullptr;
        if (queue && queue->settings.type == QueueType::stream &&
            amqp::TableView(key.arguments).find(kPartitionOrderArgument))
            change.commands.emplace_back(DeleteQueue{vhost->name(), queue->name, queue->uid});
    }
    change.commands.emplace_back(DeleteExchange{vhost->name(), exchange->name()});
    change_super_stream(call, std::move(change));
}

constexpr Endpoint kStreamRoutes[] = {
    {Verb::get, "/ctl/streams/{host}/{stream}/status", Access::members, show_stream_status},
    {Verb::get, "/ctl/streams/{host}/{stream}/offsets", Access::members, show_stream_tracking},
    {Verb::post, "/ctl/super-streams/{host}/{name}", Access::socket, add_super_stream},
    {Verb::del, "/ctl/super-streams/{host}/{name}", Access::socket, delete_super_stream},
};

}  // namespace

std::span<const Endpoint> stream_routes() { return kStreamRoutes; }

}  // namespace lvt::broker
