#include "broker/app/control/stream_control.h"

#include "broker/app/control/owner_request.h"
#include "broker/app/control/queue_operand.h"
#include "broker/management/json/table_json.h"
#include "broker/management/views/stream_facts.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

namespace json = boost::json;

namespace {

// These are the exit codes of rabbitmq-streams.
constexpr int kStreamRefused = 69;
constexpr int kStreamFailed = 70;
constexpr std::size_t kStreamNameBytesMax = 255;
constexpr ByteView kSuperStreamArgument = "x-super-stream";
constexpr ByteView kPartitionOrderArgument = "x-stream-partition-order";

ControlAnswer stream_failure(std::string text) {
    return ControlAnswer::refusal(std::move(text), kStreamFailed);
}

}  // namespace

bool StreamControl::operate(
    const std::string& verb, const json::object& args, ControlHandler::Done& done) {
    if (verb == "stream_status" || verb == "list_stream_tracking" || verb == "reset_offset")
        ask_stream(verb, args, done);
    else if (verb == "stream_replica_status")
        done({own_status(args), {}, 0});
    else if (verb == "add_super_stream")
        add_super_stream(args, done);
    else if (verb == "delete_super_stream")
        delete_super_stream(args, done);
    else
        return false;
    return true;
}

void StreamControl::ask_stream(
    const std::string& verb, const json::object& args, const ControlHandler::Done& done) {
    const auto refuse = [done](std::string text) {
        done(ControlAnswer::refusal(std::move(text), kStreamRefused));
    };
    const QueueEntry* const queue = queue_argument(core_.topology(), args);
    if (!queue) return refuse("Object (queue, stream, exchange, etc) was not found");
    if (queue->settings.type != QueueType::stream)
        return refuse(fmt::format(
            "Cannot get stream status of a {} queue", queue_type_name(queue->settings.type)));
    if (verb == "stream_status" && queue->shard) return collect_status(args, done);
    if (ask_home(core_.topology(), members_, {verb, args}, done, nullptr)) return;
    const StreamLog* const log = contents_of(*queue).stream.get();
    if (!log) return refuse("the stream's leader is changing: try again");
    if (verb == "stream_status") return done({own_status(args), {}, 0});
    if (verb == "list_stream_tracking") return done({stored_offsets(*log), {}, 0});
    thread_.administer(
        ForgetStreamOffset{queue->vhost->name(), queue->name, text_argument(args, "reference")},
        [done, refuse](const AdminReply& reply) {
            if (reply.outcome == AdminOutcome::done) return done({true, {}, 0});
            if (reply.outcome != AdminOutcome::not_found) return refuse(reply.text);
            refuse("There is no stored offset for this reference, no need to reset");
        });
}

json::array StreamControl::own_status(const json::object& args) const {
    const QueueEntry* const entry = queue_argument(core_.topology(), args);
    if (!entry || !entry->is_stream) return {};
    const Queue* const queue = entry->here.get();
    const QueueRecord* const record = entry->record();
    if (!queue && !(record && entry->shard && entry->shard->has(members_.self))) return {};
    const std::vector<ShardStatus> shards = core_.shard_status();
    const auto shard = std::ranges::find(shards, entry->home, &ShardStatus::shard);
    const StreamRecord* const kept = queue ? &queue->stream->record() : record->stream();
    // RabbitMQ shows the offset of the last message, which is -1 for an empty stream.
    const auto last_before = [](storage::Seq end) { return static_cast<std::int64_t>(end) - 2; };
    json::array rows;
    rows.push_back(json::object{
        {"role", queue ? "writer" : "replica"},
        {"node", node_},
        {"epoch", shard == shards.end() ? 1 : shard->term.value()},
        {"offset", last_before(queue ? queue->stream->end() : record->next_seq())},
        {"committed_offset", last_before(queue ? queue->committed_end() : record->next_seq())},
        {"first_offset", (queue ? queue->stream->first() : record->settled().floor()) - 1},
        {"readers", queue ? queue->consumers.size() : 0},
        {"segments", kept ? kept->segments().size() : 0}});
    return rows;
}

void StreamControl::collect_status(const json::object& args, const ControlHandler::Done& done) {
    const json::object question{{"verb", "stream_replica_status"}, {"args", args}};
    members_.ask(
        InquiryKind::control,
        json::serialize(question),
        std::nullopt,
        [this, args, done](const std::vector<MemberSaid>& replies) {
            json::array rows = own_status(args);
            for (const MemberSaid& reply : replies) {
                if (!reply.told || reply.told->code != 0) continue;
                boost::system::error_code error;
                json::value told = json::parse(reply.told->text, error);
                json::value* const found = told.find_pointer("/0", error);
                json::object* const row = found ? found->if_object() : nullptr;
                if (!row) continue;
                (*row)["node"] = reply.node;
                const bool leads = (*row)["role"] == "writer";
                rows.insert(leads ? rows.begin() : rows.end(), std::move(*row));
            }
            done({std::move(rows), {}, 0});
        });
}

void StreamControl::add_super_stream(const json::object& args, const ControlHandler::Done& done) {
    const Bytes vhost_name = text_argument(args, "vhost");
    const Bytes name = text_argument(args, "name");
    const VirtualHost* const vhost = core_.topology().find_vhost(vhost_name);
    if (!vhost)
        return done(stream_failure(fmt::format("Virtual host '{}' does not exist", vhost_name)));
    if (!core_.topology().supports(FeatureLevel::v0_3))
        return done(stream_failure("streams need version 0.3.0 or later on every node"));
    if (name.empty() || name.starts_with("amq."))
        return done(stream_failure(fmt::format("the name '{}' is reserved", name)));
    if (vhost->find_exchange(name))
        return done(stream_failure("there is already an exchange named " + name));
    const json::value* const keys = args.if_contains("keys");
    const json::value* const given = args.if_contains("arguments");
    const auto arguments = table_of(given ? *given : json::value());
    if (!keys || !keys->is_array() || arguments.has_error())
        return done(stream_failure("the request has no binding keys or no arguments"));

    // An import checks all commands before it applies the first.
    ChangeDefinitions request{.commands = {}, .is_import = true};
    PutExchange exchange{vhost_name, name, "direct", true, false, false, {}};
    exchange.arguments.add_bool(kSuperStreamArgument, true);
    request.commands.emplace_back(std::move(exchange));
    std::int64_t order = 0;
    for (const json::value& one : keys->get_array()) {
        const Bytes key(one.is_string() ? ByteView(one.get_string()) : ByteView());
        PutQueue stream;
        stream.vhost = vhost_name;
        stream.name = fmt::format("{}-{}", name, key);
        stream.durable = true;
        stream.arguments = *arguments;
        if (stream.name.size() > kStreamNameBytesMax)
            return done(stream_failure("the name of a partition is longer than 255 bytes"));
        if (vhost->find_queue(stream.name))
            return done(stream_failure("there is already a queue named " + stream.name));
        PutBinding binding{vhost_name, name, true, stream.name, key, {}};
        binding.arguments.add_long(kPartitionOrderArgument, order++);
        request.commands.emplace_back(std::move(stream));
        request.commands.emplace_back(std::move(binding));
    }
    change(std::move(request), done);
}

void StreamControl::delete_super_stream(
    const json::object& args, const ControlHandler::Done& done) {
    const VirtualHost* const vhost = core_.topology().find_vhost(text_argument(args, "vhost"));
    const Exchange* const exchange =
        vhost ? vhost->find_exchange(text_argument(args, "name")) : nullptr;
    if (!exchange || !exchange->arguments.find(kSuperStreamArgument))
        return done(stream_failure("stream_not_found"));
    ChangeDefinitions request;
    // Other queues that are bound to the exchange are not partitions, and stay.
    for (const auto& [key, destination] : exchange->bindings()) {
        const QueueEntry* const queue = key.to_queue ? vhost->find_queue(key.destination) : nullptr;
        if (queue && queue->settings.type == QueueType::stream &&
            amqp::TableView(key.arguments).find(kPartitionOrderArgument))
            request.commands.emplace_back(DeleteQueue{vhost->name(), queue->name, queue->uid});
    }
    request.commands.emplace_back(DeleteExchange{vhost->name(), exchange->name()});
    change(std::move(request), done);
}

void StreamControl::change(ChangeDefinitions request, const ControlHandler::Done& done) {
    request.user = "rmq-cli";
    thread_.administer(std::move(request), [done](const AdminReply& reply) {
        if (reply.outcome != AdminOutcome::done) return done(stream_failure(reply.text));
        if (!reply.passed_over.empty()) return done(stream_failure(reply.passed_over.front()));
        done({true, {}, 0});
    });
}

}  // namespace lvt::broker
