// The endpoints for a queue's messages: peek, move, pause, tail and a stream's remembered offsets.
// The delayed messages of an exchange have the first two. Requests are forwarded to the node that
// has the messages.
#include "broker/core/context/permission_check.h"
#include "broker/core/message/delay.h"
#include "broker/core/message/message_copy.h"
#include "broker/core/message/message_preview.h"
#include "broker/core/topology/topology.h"
#include "broker/core/topology/topology_errors.h"
#include "broker/management/api/decided_rights.h"
#include "broker/management/controllers/endpoints.h"
#include "broker/management/json/message_json.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>

namespace lvt::broker {

namespace json = boost::json;
using http::Verb;

namespace {

constexpr std::uint64_t kPeekedByDefault = 50;
constexpr std::uint64_t kPeekedMax = 1000;
constexpr std::size_t kPositionsMax = 10'000;

/// The second name of a path is that of a queue, or that of an exchange with delayed messages.
enum class Holder : std::uint8_t { queue, exchange };

const QueueEntry* find_messages(const Call& call, Holder holder) {
    if (holder == Holder::queue) return call.find_vhost()->find_queue(call.names[1]);
    const Exchange* const exchange = call.find_vhost()->find_exchange(call.names[1]);
    return exchange ? exchange->delay_queue() : nullptr;
}

/// A queue's seqs are reused after a restart, a failover or a new declaration, so a position is the
/// seq plus a number that each of these events changes. Every position fits into a double. The
/// positions of a stream are its offsets.
std::uint64_t position_base(const CallPtr& call, const QueueEntry& queue) {
    constexpr std::uint64_t kOddMultiplier = 0x9e37'79b9'7f4a'7c15;
    constexpr int kUnusedBits = 12;
    if (queue.is_stream) return 0;
    std::uint64_t hash = call->api.position_salt;
    for (const std::uint64_t part : {queue.uid.value(), contents_of(queue).served_since})
        hash = (std::rotl(hash, kUnusedBits) ^ part) * kOddMultiplier;
    return hash >> kUnusedBits;
}

/// Returns the seq at which a listing continues. An outdated position gives the queue's start.
storage::Seq seq_of(const CallPtr& call, const QueueEntry& queue, std::uint64_t position) {
    const std::uint64_t base = position_base(call, queue);
    const storage::Seq end = contents_of(queue).order.next_seq();
    return base == 0 || position - base <= end ? position - base : 0;
}

/// Returns the call's queue, or null if the request was rejected or forwarded to the queue's node.
const QueueEntry* queue_here(
    const CallPtr& call, Right right, Holder holder = Holder::queue, bool may_take_long = false) {
    const QueueEntry* const queue = find_messages(*call, holder);
    if (!queue && holder == Holder::exchange && call->find_vhost()->find_exchange(call->names[1]))
        return call->bad_request("the exchange does not delay messages"), nullptr;
    if (!queue) return call->not_found(), nullptr;
    const bool hides_events = right == Right::read && !call->visitor.monitor &&
                              queue->rules().has_events &&
                              !call->api.core.features().events_for_all_readers;
    if (hides_events || !call->may(*call->find_vhost(), right, queue->name)) {
        call->refuse(
            fmt::format(
                "access to {} '{}' in vhost '{}' refused for user '{}'",
                holder == Holder::queue ? "queue" : "exchange",
                queue->name,
                call->vhost,
                call->visitor.name));
        return nullptr;
    }
    // An exclusive queue belongs to one AMQP connection, so the reply is that of /get.
    if (queue->exclusive && !call->visitor.owner) {
        const amqp::AmqpError error = locked(*queue);
        call->bad_request(
            fmt::format("{} {}", static_cast<unsigned>(error.code), error.reply_text()));
        return nullptr;
    }
    if (call->api.members.is_here(*queue) || !call->is_of_all()) return queue;
    const auto pass_on = [call](std::vector<MemberSaid> replies) {
        if (replies.empty() || !replies.front().told)
            return call->fail(503, "service_unavailable", "the queue's node is down");
        call->pass_on(std::move(*replies.front().told));
    };
    call->ask_members(queue->server, pass_on, may_take_long);
    return nullptr;
}

/// This describes the queue at the time when a listing of its messages was requested.
struct Listed {
    std::uint64_t base = 0;
    /// The next message that arrives gets this seq.
    storage::Seq end = 0;
    std::uint64_t total = 0;
    bool are_delayed = false;
};

Listed listed_now(const CallPtr& call, const QueueEntry& entry) {
    const Queue& queue = contents_of(entry);
    return {
        position_base(call, entry),
        queue.stream ? queue.stream->offset_of(queue.order.next_seq()) : queue.order.next_seq(),
        listed_ready(queue) + (queue.delayed ? queue.delayed->size() : 0),
        entry.delays_for != nullptr};
}

/// Writes {"next":..., "messages":[...]} part by part.
class PreviewListText {
public:
    PreviewListText(
        const std::shared_ptr<const MessagePreviews>& seen, std::uint64_t payload_max,
        const Listed& queue)
        : list_(
              as_got(*seen), GetForm{false, payload_max},
              [seen, queue](std::size_t at, json::object& out) {
                  const MessagePreview& one = seen->messages[at];
                  out["position"] = queue.base + one.position;
                  out["sequence"] = one.position;
                  out["payload_bytes"] = one.body_bytes;
                  out["delivery_count"] = one.delivery_count;
                  out["published_at"] = one.message->published_at_ms();
                  if (queue.are_delayed) out["due_at"] = due_at_ms(*one.message);
              }) {
        json::object head{
            {"scanned", seen->scanned}, {"total", queue.total}, {"end", queue.base + queue.end}};
        head["next"] = seen->next ? json::value(queue.base + *seen->next) : json::value(nullptr);
        head_ = json::serialize(head);
        head_.back() = ',';
        head_ += R"("messages":)";
    }

    std::string next_part() {
        if (ended_) return {};
        std::string out = std::exchange(head_, {}) + list_.next_part();
        if (!out.empty()) return out;
        ended_ = true;
        return "}";
    }

private:
    static std::vector<GotMessage> as_got(const MessagePreviews& seen) {
        MessagePool pool;
        std::vector<GotMessage> out;
        for (const MessagePreview& one : seen.messages) {
            GotMessage& got = out.emplace_back();
            got.redelivered = one.redelivered;
            got.message = as_seen(pool, one.message);
        }
        return out;
    }

    std::string head_;
    MessageListText list_;
    bool ended_ = false;
};

/// Returns the first previews that fit into one answer to another member, which both nodes hold in
/// memory several times. The client continues at `next`.
std::shared_ptr<const MessagePreviews> cut_for_member(
    MessagePreviews seen, std::uint64_t payload_max) {
    constexpr std::uint64_t kBytesMax = std::uint64_t{2} * 1024 * 1024;
    std::uint64_t bytes = 0;
    auto end = seen.messages.begin();
    for (; end != seen.messages.end() && bytes < kBytesMax; ++end)
        bytes += end->message->properties().size() + std::min(end->body_bytes, payload_max);
    if (end != seen.messages.end()) seen.next = end->position;
    seen.messages.erase(end, seen.messages.end());
    return std::make_shared<const MessagePreviews>(std::move(seen));
}

void respond_with_previews(
    const CallPtr& call, const std::shared_ptr<const MessagePreviews>& seen,
    std::uint64_t payload_max, const Listed& queue) {
    const auto text = std::make_shared<PreviewListText>(seen, payload_max, queue);
    // Another member takes its answer in one piece.
    call->respond([text, is_whole = call->for_member.has_value()] {
        http::Response response{200, {}, "application/json", text->next_part()};
        for (int part = 0; is_whole || part < 2; ++part) {
            const std::string more = text->next_part();
            response.body += more;
            if (more.empty()) return response;
        }
        response.more = [text](const http::SendPart& give) { give(text->next_part()); };
        return response;
    });
}

/// Returns nothing, and rejects the request, if the field is not a non-negative number.
std::optional<std::uint64_t> number_or(
    const CallPtr& call, std::string_view key, std::uint64_t otherwise) {
    if (const json::value* const value = call->body.if_contains(key); !value || value->is_null())
        return otherwise;
    const auto number = call->number_field(key);
    if (number && *number >= 0) return static_cast<std::uint64_t>(*number);
    call->bad_request(fmt::format("{} is not a number from 0 on", key));
    return std::nullopt;
}

void peek(const CallPtr& call, Holder holder) {
    const QueueEntry* const queue = queue_here(call, Right::read, holder);
    if (!queue) return;
    const auto count = number_or(call, "count", kPeekedByDefault);
    const auto from = count ? number_or(call, "from", 0) : std::nullopt;
    const auto truncate = from ? number_or(call, "truncate", ~std::uint64_t{0}) : std::nullopt;
    const auto time = truncate ? number_or(call, "from_time", 0) : std::nullopt;
    if (!time) return;
    if (*time > 0 && queue->settings.type != QueueType::stream)
        return call->bad_request("only streams can be read from a time");
    PeekMessages request{
        call->vhost,
        call->names[1],
        std::min(*count, kPeekedMax),
        seq_of(call, *queue, *from),
        call->text_field("search").value_or("")};
    request.from_time_ms = *time;
    request.of_exchange = holder == Holder::exchange;
    const std::uint64_t most = *truncate;
    const Listed listed = listed_now(call, *queue);
    call->administer(std::move(request), [call, most, listed](const AdminReply& reply) {
        respond_with_previews(
            call, call->for_member ? cut_for_member(*reply.seen, most) : reply.seen, most, listed);
    });
}

/// Returns false, and rejects the request, if the positions are invalid.
bool read_positions(const CallPtr& call, std::uint64_t base, MoveMessages& out) {
    const json::value* const positions = call->body.if_contains("positions");
    if (!positions) return true;
    const json::array* const array = positions->if_array();
    if (array && !array->empty() && array->size() <= kPositionsMax) {
        for (const json::value& one : *array) {
            boost::system::error_code error;
            out.positions.push_back(one.to_number<std::uint64_t>(error) - base);
            if (error) return call->bad_request("positions are numbers"), false;
        }
        return true;
    }
    call->bad_request(fmt::format("positions is an array of 1 to {} numbers", kPositionsMax));
    return false;
}

/// Returns false, and rejects the request, if it has a field that a move would ignore. Such a field
/// may be meant to narrow the selection. Positions are exact, so peek's fields may accompany them.
bool check_move_fields(const CallPtr& call) {
    constexpr std::array<std::string_view, 7> kKnown{
        "positions", "count", "all", "before", "to", "where_it_died", "drop"};
    for (const auto& [key, value] : call->body) {
        const bool selects_nothing = value.is_null() || value == "" || value == 0;
        const bool is_of_peek = key == "search" || key == "from";
        if (std::ranges::contains(kKnown, std::string_view(key)) ||
            (is_of_peek && (selects_nothing || call->body.contains("positions"))))
            continue;
        call->bad_request(
            fmt::format(
                "a move cannot {}; select the messages by their positions",
                key == "search" ? "search" : fmt::format("use '{}'", std::string_view(key))));
        return false;
    }
    return true;
}

void move(const CallPtr& call, Holder holder) {
    const QueueEntry* const queue = queue_here(call, Right::read, holder, /*may_take_long=*/true);
    if (!queue) return;
    MoveMessages request;
    request.of_exchange = holder == Holder::exchange;
    request.vhost = call->vhost;
    request.queue = call->names[1];
    if (!call->visitor.owner) request.principal = call->visitor.principal();
    const bool all = call->flag_field("all").value_or(false);
    const bool counted = call->body.contains("count");
    if (all + counted + call->body.contains("positions") != 1)
        return call->bad_request(
            "exactly one of positions, count and all must select the messages");
    if (!check_move_fields(call)) return;
    if (!read_positions(call, position_base(call, *queue), request)) return;
    const auto count = number_or(call, "count", ~std::uint64_t{0});
    if (!count) return;
    request.count = *count;
    if (call->body.contains("before")) {
        const auto before = call->number_field("before");
        if (!before || !request.positions.empty())
            return call->bad_request("before is a position, and limits count or all");
        request.before = seq_of(call, *queue, static_cast<std::uint64_t>(*before));
    }
    const auto to = call->text_field("to");
    const bool back = call->flag_field("where_it_died").value_or(false);
    const bool drop = call->flag_field("drop").value_or(false);
    if (to.has_value() + back + drop != 1)
        return call->bad_request(
            "exactly one of to, where_it_died and drop must name the destination");
    request.target = to.value_or("");
    request.to = back   ? MoveMessages::To::where_it_died
                 : drop ? MoveMessages::To::nowhere
                        : MoveMessages::To::queue;
    call->administer(std::move(request), [call](const AdminReply& reply) {
        json::object out{{"moved", reply.count}, {"left", reply.left}};
        out["reason"] = reply.text.empty() ? json::value(nullptr) : json::value(reply.text);
        call->object(std::move(out));
    });
}

void set_paused(const CallPtr& call, bool paused) {
    if (!queue_here(call, Right::configure)) return;
    call->administer(PauseQueue{call->vhost, call->names[1], paused}, [call](const AdminReply&) {
        call->done(204);
    });
}

void pause(const CallPtr& call) { set_paused(call, true); }

void resume(const CallPtr& call) { set_paused(call, false); }

void tail(const CallPtr& call) {
    const QueueEntry* const queue = queue_here(call, Right::read);
    if (!queue) return;
    std::uint64_t after = 0;
    if (const auto text = call->query.find("after")) {
        const char* const end = text->data() + text->size();
        const auto [read, error] = std::from_chars(text->data(), end, after);
        if (error != std::errc{} || read != end) return call->bad_request("after is a position");
    }
    call->administer(
        TailQueue{call->vhost, call->names[1], seq_of(call, *queue, after)},
        [call, listed = listed_now(call, *queue)](const AdminReply& reply) {
            respond_with_previews(call, reply.seen, ~std::uint64_t{0}, listed);
        });
}

void forget_offset(const CallPtr& call) {
    if (!queue_here(call, Right::read)) return;
    call->administer(
        ForgetStreamOffset{call->vhost, call->names[1], call->names[2]},
        [call](const AdminReply&) { call->done(204); });
}

/// Returns the questions about the call's queue, and about the queues that a move may reach.
std::vector<AccessQuestion> questions_about(const Call& call, Right right) {
    const auto about = [&call](ByteView queue, Right wanted) {
        return AccessQuestion{AccessQuestion::Kind::queue, call.vhost, Bytes(queue), wanted};
    };
    std::vector<AccessQuestion> questions{about(call.names[1], right)};
    if (const auto to = call.text_field("to"); to && call.find_vhost()->find_queue(*to))
        questions.push_back(about(*to, Right::write));
    if (!call.flag_field("where_it_died").value_or(false)) return questions;
    for (const auto& [name, queue] : call.find_vhost()->queues())
        if (queue->settings.dead_letter_exchange) questions.push_back(about(name, Right::write));
    return questions;
}

/// Runs the controller when an external backend, if there is one, has decided the permissions.
template <Right kRight, void (*kController)(const CallPtr&)>
void decided(const CallPtr& call) {
    // An administrator gets here without access to the virtual host, and is then granted nothing.
    if (!call->visitor.decider || !call->may_enter(call->vhost) ||
        !call->find_vhost()->find_queue(call->names[1]))
        return kController(call);
    ask_decider(call, questions_about(*call, kRight), [call] {
        call->find_vhost() ? kController(call) : call->not_found();
    });
}

template <void (*kController)(const CallPtr&, Holder)>
void of_queue(const CallPtr& call) {
    kController(call, Holder::queue);
}

/// Like a binding, a request for an exchange's messages needs the permission to read from it.
template <void (*kController)(const CallPtr&, Holder)>
void of_exchange(const CallPtr& call) {
    std::vector<AccessQuestion> questions;
    if (call->may_enter(call->vhost) && find_messages(*call, Holder::exchange))
        questions.push_back({AccessQuestion::Kind::exchange, call->vhost, call->names[1]});
    ask_decider(call, questions, [call] {
        call->find_vhost() ? kController(call, Holder::exchange) : call->not_found();
    });
}

constexpr Endpoint kMessageEndpoints[] = {
    {Verb::post,
     "/queues/{vhost}/{queue}/peek",
     Access::vhost,
     decided<Right::read, of_queue<peek>>},
    {Verb::post,
     "/queues/{vhost}/{queue}/move",
     Access::vhost,
     decided<Right::read, of_queue<move>>},
    {Verb::post, "/exchanges/{vhost}/{exchange}/delayed/peek", Access::vhost, of_exchange<peek>},
    {Verb::post, "/exchanges/{vhost}/{exchange}/delayed/move", Access::vhost, of_exchange<move>},
    {Verb::put, "/queues/{vhost}/{queue}/pause", Access::vhost, decided<Right::configure, pause>},
    {Verb::del, "/queues/{vhost}/{queue}/pause", Access::vhost, decided<Right::configure, resume>},
    {Verb::get, "/queues/{vhost}/{queue}/tail", Access::vhost, decided<Right::read, tail>},
    {Verb::del,
     "/queues/{vhost}/{queue}/offsets/{name}",
     Access::vhost,
     decided<Right::read, forget_offset>},
};

}  // namespace

std::span<const Endpoint> message_endpoints() { return kMessageEndpoints; }

}  // namespace lvt::broker
