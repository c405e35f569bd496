// The endpoint's actions that create, list, change and delete queues.
#include "broker/core/topology/delay_placement.h"
#include "broker/core/topology/queue_attributes.h"
#include "broker/core/topology/topology_errors.h"
#include "broker/core/topology/virtual_host.h"
#include "broker/session/amqp_call.h"
#include "broker/sqs/auth/access_policy.h"
#include "broker/sqs/endpoint.h"
#include "broker/sqs/wire/message_form.h"

#include <boost/json/array.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace lvt::sqs {

namespace json = boost::json;

namespace {

constexpr std::size_t kTagsMax = 50;
constexpr std::int64_t kListedMax = 1000;

Bytes policy_name(ByteView queue) { return Bytes(broker::kRedrivePolicyPrefix).append(queue); }

/// The queue's own dead-letter exchange wins over the policy's, and may have no binding for the key.
bool routes_dead_letters_by(const broker::QueueEntry& queue, const Bytes& key) {
    const auto own = queue.arguments.find("x-dead-letter-exchange");
    const ByteView name = own ? own->string().value_or("") : "";
    broker::Exchange* const exchange = name.empty() ? nullptr : queue.vhost->find_exchange(name);
    if (!exchange) return true;
    broker::MessagePool pool;
    const broker::MessageParts parts{"", ShortView::cut(key), ByteView("\0\0", 2), 0};
    broker::Route route;
    queue.vhost->route(exchange, *broker::MessageBuilder::build(pool, parts, {}), route);
    return !route.empty();
}

/// The endpoint moves what SQS clients have received too often. This policy applies the same
/// dead-letter queue to AMQP consumers. `entry` is null if the queue was deleted meanwhile.
broker::MetadataCommand redrive_policy(
    const Bytes& vhost, const Bytes& queue, const Redrive& redrive,
    const broker::QueueEntry* entry) {
    broker::PutPolicy out;
    out.vhost = vhost;
    out.name = policy_name(queue);
    for (const char c : queue) out.pattern += c == '.' ? Bytes("\\.") : Bytes(1, c);
    out.pattern = '^' + out.pattern + '$';
    out.apply_to = "queues";
    out.priority = broker::kRedrivePolicyPriority;
    out.definition.add_string("dead-letter-exchange", "");
    if (!entry || routes_dead_letters_by(*entry, redrive.dead_letter_queue))
        out.definition.add_string("dead-letter-routing-key", redrive.dead_letter_queue);
    // A FIFO queue delivers more messages to the endpoint than clients receive.
    if (!entry || entry->settings.type != broker::QueueType::quorum || is_fifo(queue)) return out;
    // The message returns to the queue after its last receive, so that a late delete finds it.
    out.definition.add_long("delivery-limit", redrive.receives_max);
    out.definition.add_string("dead-letter-strategy", "at-least-once");
    return out;
}

json::object url_json(const Caller& caller, ByteView queue) {
    return {{"QueueUrl", fmt::format("{}/{}/{}", caller.base_url, kAccount, queue)}};
}

ApiError error_of_call(const amqp::AmqpError& error) {
    if (error.code == amqp::ReplyCode::access_refused)
        return {ErrorCode::access_denied, error.text};
    // AMQP has one code for a limit and for a cluster without a majority.
    const bool is_limit =
        error.code == amqp::ReplyCode::precondition_failed && !broker::lacks_majority(error);
    if (is_limit || error.code == amqp::ReplyCode::resource_locked)
        return {ErrorCode::over_limit, error.text};
    return {ErrorCode::service_unavailable, error.text};
}

Answer done_or_error(const broker::AdminReply& reply, Answer done) {
    if (reply.outcome == broker::AdminOutcome::done) return done;
    return ApiError{ErrorCode::service_unavailable, reply.text};
}

std::optional<ApiError> fault_of_tag_count(const Texts& tags) {
    if (tags.size() <= kTagsMax) return std::nullopt;
    return ApiError{
        ErrorCode::invalid_parameter_value,
        fmt::format("Too many tags added for queue. Maximum allowed: {}", kTagsMax)};
}

std::size_t bytes_of(const QueueNotes& notes) {
    std::size_t bytes = 0;
    for (const Texts* const texts : {&notes.attributes, &notes.tags})
        for (const auto& [key, value] : *texts) bytes += key.size() + value.size();
    return bytes;
}

}  // namespace

void Endpoint::carry_out(const Caller& caller, CreateQueue& action, const Done& done) {
    const bool fifo = is_fifo(action.queue);
    if (auto fault = fault_of(action.attributes, fifo)) return answer(done, std::move(*fault));
    if (auto fault = fault_of_tag_count(action.tags)) return answer(done, std::move(*fault));
    if (auto fault = fault_of_relations(caller, action.queue, action.attributes))
        return answer(done, std::move(*fault));
    if (!find(action.queue)) return declare(caller, action, done);
    if (!may(caller.user, Right::configure, action.queue))
        return answer(done, ApiError{ErrorCode::access_denied, "Access to the queue is denied."});
    const auto notes = find_notes(parts_.core.topology(), parts_.vhost, action.queue);
    if (!notes) {
        // An AMQP client has declared the queue, and could not set any SQS attributes.
        const QueueNotes made{action.attributes, action.tags, wall_s(), wall_s()};
        return write(action.queue, made, url_json(caller, action.queue), done);
    }
    for (const auto& [name, value] : action.attributes) {
        if (has_attribute(*notes, name, value, fifo)) continue;
        return answer(
            done,
            ApiError{
                ErrorCode::queue_name_exists,
                fmt::format(
                    "A queue already exists with the same name and a different value for "
                    "attribute {}",
                    name)});
    }
    answer(done, url_json(caller, action.queue));
}

void Endpoint::declare(const Caller& caller, const CreateQueue& action, const Done& done) {
    if (!may(caller.user, Right::configure, action.queue))
        return answer(done, ApiError{ErrorCode::access_denied, "Access to the queue is denied."});
    if (is_fifo(action.queue) && !action.attributes.contains("FifoQueue"))
        return answer(
            done,
            ApiError{
                ErrorCode::invalid_parameter_value,
                "A queue whose name ends with .fifo needs the attribute FifoQueue."});
    amqp::QueueDeclare method;
    method.queue = action.queue;
    method.durable = true;
    const Bytes& type = parts_.core.topology().definitions(parts_.vhost).default_queue_type;
    const auto& features = parts_.core.features();
    // A quorum queue would requeue messages at its tail, which breaks the FIFO order. A stream
    // cannot delete a message.
    if ((is_fifo(action.queue) && (!type.empty() || features.quorum_by_default)) ||
        (type.empty() ? features.stream_by_default : type == "stream"))
        method.arguments.add_string("x-queue-type", "classic");
    std::vector<amqp::Method> methods;
    methods.emplace_back(std::move(method));
    call_amqp(
        session_,
        std::move(methods),
        [this, caller, action, done](const std::optional<amqp::AmqpError>& error) {
            if (error) return answer(done, error_of_call(*error));
            write(
                action.queue,
                {action.attributes, action.tags, wall_s(), wall_s()},
                url_json(caller, action.queue),
                done);
        });
}

std::optional<ApiError> Endpoint::fault_of_relations(
    const Caller& caller, const Bytes& queue, const Texts& attributes) const {
    if (const auto policy = attributes.find("RedrivePolicy"); policy != attributes.end())
        if (auto fault = fault_of_redrive(caller, queue, policy->second)) return fault;
    const auto policy = attributes.find("Policy");
    return policy == attributes.end() ? std::nullopt : fault_of_policy(queue, policy->second);
}

std::optional<ApiError> Endpoint::fault_of_redrive(
    const Caller& caller, ByteView queue, const Bytes& policy) const {
    LVT_TRY_ASSIGN(const auto redrive, read_redrive(policy));
    if (!redrive) return std::nullopt;
    const Bytes& target = redrive->dead_letter_queue;
    // Otherwise a sender that is limited to one queue could send to any other through it.
    if (may(caller.user, Right::write, queue) && !may(caller.user, Right::write, target))
        return ApiError{ErrorCode::access_denied, "Access to the dead letter target is denied."};
    // Likewise, a receiver could read the failed messages of any queue.
    if (may(caller.user, Right::read, target) && !may(caller.user, Right::read, queue))
        return ApiError{ErrorCode::access_denied, "Access to the queue's messages is denied."};
    const char* reason = nullptr;
    if (!find(target))
        reason = "Dead letter target does not exist.";
    else if (is_fifo(target) != is_fifo(queue))
        reason = "Dead-letter queue must be same type of queue as the source.";
    else if (!lets_redrive(notes_of(target), queue))
        reason = "The RedriveAllowPolicy of the dead letter target does not allow this queue.";
    if (!reason) return std::nullopt;
    return ApiError{
        ErrorCode::invalid_parameter_value,
        fmt::format("Value {} for parameter RedrivePolicy is invalid. Reason: {}", policy, reason)};
}

/// A Policy grants nothing by itself, so the users must already have the permissions that it names.
std::optional<ApiError> Endpoint::fault_of_policy(const Bytes& queue, const Bytes& policy) const {
    LVT_TRY_ASSIGN(const auto grants, read_policy(policy, queue));
    for (const Grant& one : grants) {
        if (may(one.user, one.right, queue)) continue;
        return ApiError{
            ErrorCode::unsupported_operation,
            fmt::format(
                "Policy: user '{}' has no right to {} on queue '{}'. Give it by leveret ctl "
                "set_permissions first.",
                one.user,
                one.action,
                queue)};
    }
    return std::nullopt;
}

void Endpoint::carry_out(const Caller& caller, AddPermission& action, const Done& done) {
    if (!find(caller, action.queue, Right::configure, done)) return;
    const QueueNotes notes = notes_of(action.queue);
    set_policy(
        action.queue,
        with_statement(notes.text("Policy"), action, arn_of(action.queue, caller.region)),
        done);
}

void Endpoint::carry_out(const Caller& caller, RemovePermission& action, const Done& done) {
    if (!find(caller, action.queue, Right::configure, done)) return;
    const QueueNotes notes = notes_of(action.queue);
    set_policy(action.queue, without_statement(notes.text("Policy"), action.label), done);
}

void Endpoint::set_policy(const Bytes& queue, ApiResult<Bytes> policy, const Done& done) {
    if (policy.has_error()) return answer(done, std::move(policy).error());
    QueueNotes notes = notes_of(queue);
    if (policy->size() > std::max(kAttributeBytesMax, notes.text("Policy").size()))
        return answer(
            done,
            ApiError{
                ErrorCode::over_limit,
                fmt::format("A Policy can have at most {} bytes.", kAttributeBytesMax)});
    notes.attributes["Policy"] = std::move(*policy);
    notes.modified_s = wall_s();
    write(queue, notes, json::object(), done);
}

/// Returns the RedrivePolicy, or else the equivalent of the queue's AMQP arguments and policies.
std::optional<Redrive> Endpoint::redrive_of(const broker::QueueEntry& queue) const {
    if (auto redrive = settings_of(queue.name).redrive) return redrive;
    const broker::QueueSettings& settings = queue.settings;
    if (settings.dead_letter_exchange != "" || !settings.dead_letter_routing_key ||
        !settings.delivery_limit)
        return std::nullopt;
    return Redrive{
        *settings.dead_letter_routing_key, static_cast<std::int64_t>(*settings.delivery_limit) + 1};
}

void Endpoint::write(
    const Bytes& queue, const QueueNotes& notes, Answer answer_then, const Done& done) {
    // Attributes and tags stay in memory, and no other limit counts them.
    constexpr std::size_t small_bytes = 1024;
    if (parts_.core.alarm().memory &&
        bytes_of(notes) > std::max(small_bytes, bytes_of(notes_of(queue))))
        return answer(
            done, ApiError{ErrorCode::service_unavailable, "The broker is out of memory."});
    broker::ChangeDefinitions change;
    change.commands.push_back(put_notes(parts_.vhost, queue, notes));
    const auto policy = notes.attributes.find("RedrivePolicy");
    const auto redrive =
        read_redrive(policy == notes.attributes.end() ? ByteView() : ByteView(policy->second));
    if (redrive.has_value() && *redrive)
        change.commands.push_back(redrive_policy(parts_.vhost, queue, **redrive, find(queue)));
    else
        change.commands.emplace_back(broker::DeletePolicy{parts_.vhost, policy_name(queue)});
    parts_.administer(
        std::move(change),
        [done, answer_then = std::move(answer_then)](const broker::AdminReply& reply) {
            answer(done, done_or_error(reply, answer_then));
        });
}

void Endpoint::carry_out(const Caller& caller, DeleteQueue& action, const Done& done) {
    if (!find(caller, action.queue, Right::configure, done)) return;
    amqp::QueueDelete queue;
    queue.queue = action.queue;
    amqp::ExchangeDelete delayed;
    delayed.exchange = broker::delay_exchange(action.queue);
    std::vector<amqp::Method> methods;
    methods.emplace_back(std::move(queue));
    methods.emplace_back(std::move(delayed));
    call_amqp(
        session_,
        std::move(methods),
        [this, name = action.queue, done](const std::optional<amqp::AmqpError>& error) {
            if (error) return answer(done, error_of_call(*error));
            broker::ChangeDefinitions change;
            change.commands.push_back(delete_notes(parts_.vhost, name));
            change.commands.emplace_back(broker::DeletePolicy{parts_.vhost, policy_name(name)});
            parts_.administer(std::move(change), [done](const broker::AdminReply& reply) {
                answer(done, done_or_error(reply, json::object()));
            });
        });
}

void Endpoint::carry_out(const Caller& caller, PurgeQueue& action, const Done& done) {
    const broker::QueueEntry* const entry = find(caller, action.queue, Right::read, done);
    if (!entry) return;
    LeasedQueue& leases = leased(action.queue);
    if (!leases.is_complete())
        return leases.when_complete([this, caller, action, done](const auto& error) mutable {
            if (!error) return carry_out(caller, action, done);
            answer(done, *error);
        });
    leases.remove_all();
    forget_sends(*entry);
    amqp::QueuePurge queue;
    queue.queue = action.queue;
    // Deleting the exchange drops the delayed messages. The next delayed send declares it again.
    amqp::ExchangeDelete delayed;
    delayed.exchange = broker::delay_exchange(action.queue);
    std::vector<amqp::Method> methods;
    methods.emplace_back(std::move(queue));
    methods.emplace_back(std::move(delayed));
    call_amqp(session_, std::move(methods), [done](const std::optional<amqp::AmqpError>& error) {
        answer(done, error ? Answer(error_of_call(*error)) : Answer(json::object()));
    });
}

void Endpoint::carry_out(const Caller& caller, GetQueueUrl& action, const Done& done) {
    answer(
        done,
        find(action.queue) ? Answer(url_json(caller, action.queue)) : Answer(no_such_queue()));
}

template <class Visit>
void Endpoint::for_each_queue(ByteView from, Visit&& visit) const {
    const broker::VirtualHost* const vhost = parts_.core.topology().find_vhost(parts_.vhost);
    if (!vhost) return;
    const auto& queues = vhost->queues();
    for (auto one = queues.lower_bound(from); one != queues.end(); ++one) {
        const broker::QueueEntry& queue = *one->second;
        if (is_visible(queue) && is_queue_name(queue.name) && !visit(queue)) return;
    }
}

/// A queue also counts if AMQP arguments or policies route dead letters to it.
bool Endpoint::is_dead_letter_queue(const broker::QueueEntry& queue) const {
    return std::ranges::any_of(queue.vhost->queues(), [&](const auto& one) {
        const broker::QueueEntry& source = *one.second;
        const auto& exchange = source.settings.dead_letter_exchange;
        if (exchange == "" && source.settings.dead_letter_routing_key == queue.name) return true;
        for (const broker::Exchange* const bound : queue.bound_from)
            if (exchange && *exchange == bound->name()) return true;
        const auto redrive = redrive_of(source);
        return redrive && redrive->dead_letter_queue == queue.name;
    });
}

void Endpoint::carry_out(const Caller& caller, ListQueues& action, const Done& done) {
    const auto most = static_cast<std::size_t>(action.results_max.value_or(kListedMax));
    json::array urls;
    Bytes last;
    bool more = false;
    for_each_queue(std::max(action.prefix, action.after), [&](const broker::QueueEntry& queue) {
        if (!queue.name.starts_with(action.prefix)) return false;
        if (queue.name == action.after) return true;
        more = urls.size() == most;
        if (more) return false;
        last = queue.name;
        urls.push_back(url_json(caller, queue.name)["QueueUrl"]);
        return true;
    });
    json::object out;
    if (!urls.empty()) out["QueueUrls"] = std::move(urls);
    // Without MaxResults there are no pages.
    if (more && action.results_max) out["NextToken"] = last;
    answer(done, std::move(out));
}

void Endpoint::carry_out(
    const Caller& caller, ListDeadLetterSourceQueues& action, const Done& done) {
    if (!find(caller, action.queue, Right::read, done)) return;
    const auto most = static_cast<std::size_t>(action.results_max.value_or(kListedMax));
    json::array urls;
    Bytes last;
    bool more = false;
    for_each_queue(action.after, [&](const broker::QueueEntry& queue) {
        const auto redrive = redrive_of(queue);
        if (!redrive || redrive->dead_letter_queue != action.queue || queue.name == action.after)
            return true;
        more = urls.size() == most;
        if (more) return false;
        last = queue.name;
        urls.push_back(url_json(caller, queue.name)["QueueUrl"]);
        return true;
    });
    // This is the only list that is sent when empty, and whose name starts in lower case.
    json::object out{{"queueUrls", std::move(urls)}};
    if (more && action.results_max) out["NextToken"] = last;
    answer(done, std::move(out));
}

Bytes Endpoint::made_attribute(
    const Caller& caller, const broker::QueueEntry& queue, ByteView name) const {
    const auto known = leased_.find(queue.name);
    const std::uint64_t held = known == leased_.end() ? 0 : known->second->held();
    const broker::Queue& contents = contents_of(queue);
    const std::uint64_t unacked = contents.unacked;
    const QueueNotes notes = notes_of(queue.name);
    if (name == "ApproximateNumberOfMessages") return std::to_string(contents.order.ready() + held);
    if (name == "ApproximateNumberOfMessagesNotVisible")
        return std::to_string(unacked - std::min(unacked, held));
    if (name == "CreatedTimestamp") return std::to_string(notes.created_s);
    if (name == "LastModifiedTimestamp") return std::to_string(notes.modified_s);
    if (name == "QueueArn") return arn_of(queue.name, caller.region);
    const auto* const delay = queue.vhost->find_exchange(broker::delay_exchange(queue.name));
    return std::to_string(delay ? delay->messages_delayed() : 0);
}

void Endpoint::carry_out(const Caller& caller, GetQueueAttributes& action, const Done& done) {
    const broker::QueueEntry* const queue = find(caller, action.queue, Right::read, done);
    if (!queue) return;
    if (const auto known = leased_.find(action.queue); known != leased_.end())
        (void)known->second->check_leadership();
    const QueueNotes notes = notes_of(action.queue);
    const bool fifo = is_fifo(action.queue);
    json::object attributes;
    const auto add = [&](ByteView name) {
        if (is_made_attribute(name)) {
            attributes[name] = made_attribute(caller, *queue, name);
        } else if (name == "RedrivePolicy") {
            if (const auto redrive = redrive_of(*queue))
                attributes[name] = fmt::format(
                    R"({{"deadLetterTargetArn":"{}","maxReceiveCount":{}}})",
                    arn_of(redrive->dead_letter_queue, caller.region),
                    redrive->receives_max);
        } else if (const auto value = attribute_of(notes, name, fifo)) {
            attributes[name] = *value;
        }
    };
    const std::vector<ByteView> settable = settable_attributes();
    for (const Bytes& name : action.names) {
        if (name == "All") {
            for (const ByteView one : settable) add(one);
            for (const ByteView one : made_attributes()) add(one);
        } else if (
            is_made_attribute(name) ||
            std::find(settable.begin(), settable.end(), name) != settable.end()) {
            add(name);
        } else {
            return answer(
                done,
                ApiError{
                    ErrorCode::invalid_attribute_name, fmt::format("Unknown Attribute {}.", name)});
        }
    }
    json::object out;
    if (!attributes.empty()) out["Attributes"] = std::move(attributes);
    answer(done, std::move(out));
}

void Endpoint::carry_out(const Caller& caller, SetQueueAttributes& action, const Done& done) {
    if (!find(caller, action.queue, Right::configure, done)) return;
    if (auto fault = fault_of_change(action.attributes, is_fifo(action.queue)))
        return answer(done, std::move(*fault));
    if (auto fault = fault_of_relations(caller, action.queue, action.attributes))
        return answer(done, std::move(*fault));
    QueueNotes notes = notes_of(action.queue);
    for (auto& [name, value] : action.attributes) notes.attributes[name] = std::move(value);
    notes.modified_s = wall_s();
    write(action.queue, notes, json::object(), done);
}

void Endpoint::carry_out(const Caller& caller, TagQueue& action, const Done& done) {
    if (!find(caller, action.queue, Right::configure, done)) return;
    QueueNotes notes = notes_of(action.queue);
    for (auto& [key, value] : action.tags) notes.tags[key] = std::move(value);
    if (auto fault = fault_of_tag_count(notes.tags)) return answer(done, std::move(*fault));
    write(action.queue, notes, json::object(), done);
}

void Endpoint::carry_out(const Caller& caller, UntagQueue& action, const Done& done) {
    if (!find(caller, action.queue, Right::configure, done)) return;
    QueueNotes notes = notes_of(action.queue);
    for (const Bytes& key : action.keys) notes.tags.erase(key);
    write(action.queue, notes, json::object(), done);
}

void Endpoint::carry_out(const Caller& caller, ListQueueTags& action, const Done& done) {
    if (!find(caller, action.queue, Right::read, done)) return;
    json::object out;
    const QueueNotes notes = notes_of(action.queue);
    if (!notes.tags.empty()) {
        json::object& tags = out["Tags"].emplace_object();
        for (const auto& [key, value] : notes.tags) tags[key] = value;
    }
    answer(done, std::move(out));
}

}  // namespace lvt::sqs
