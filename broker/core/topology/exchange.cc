#include "broker/core/topology/exchange.h"

#include "broker/core/matching/argument_text.h"
#include "broker/core/matching/consistent_hash.h"
#include "broker/core/matching/header_index.h"
#include "broker/core/queue/queue.h"
#include "broker/core/topology/definition_size.h"
#include "protocol/amqp/properties.h"

#include <fmt/format.h>

#include <array>

namespace lvt::broker {

namespace {

constexpr std::array<std::pair<const char*, ExchangeType>, 9> kTypes = {{
    {"direct", ExchangeType::direct},
    {"fanout", ExchangeType::fanout},
    {"topic", ExchangeType::topic},
    {"headers", ExchangeType::headers},
    {"x-consistent-hash", ExchangeType::consistent_hash},
    {"x-random", ExchangeType::random},
    {"x-local-random", ExchangeType::local_random},
    {"x-modulus-hash", ExchangeType::modulus_hash},
    {"x-federation-upstream", ExchangeType::federation_upstream},
}};

/// Returns whether a federation link may take the message: it has hops left, and has not been in
/// the downstream broker.
bool may_go_downstream(const amqp::Table& arguments, const Message& message) {
    const ByteView headers = amqp::Properties(message.properties()).headers().value_or(ByteView());
    const auto hops = amqp::TableView(headers).find("x-received-from");
    if (!hops || !hops->array()) return true;
    const auto name = arguments.find("x-downstream-name");
    const auto vhost = arguments.find("x-downstream-vhost");
    std::int64_t count = 0;
    bool seen = false;
    amqp::ArrayView(*hops->array()).for_each([&](const amqp::FieldValue& hop) {
        ++count;
        const auto same = [&](ByteView field, const std::optional<amqp::FieldValue>& ours) {
            const auto theirs = amqp::TableView(hop.table().value_or(ByteView())).find(field);
            return theirs && ours && theirs->raw == ours->raw;
        };
        seen |= same("cluster-name", name) && same("vhost", vhost);
    });
    const auto hops_max = arguments.find("x-max-hops");
    return !seen && count < (hops_max ? hops_max->integer().value_or(1) : 1);
}

}  // namespace

std::optional<ExchangeType> parse_exchange_type(ByteView name) {
    for (const auto& [text, type] : kTypes) {
        if (name == text) return type;
    }
    return std::nullopt;
}

std::optional<ExchangeType> routing_type(ByteView type, const amqp::Table& arguments) {
    if (type != kDelayedMessageType) return parse_exchange_type(type);
    const auto delayed = arguments.find("x-delayed-type");
    return parse_exchange_type(delayed ? delayed->string().value_or("") : "");
}

const char* exchange_type_name(ExchangeType type) {
    return kTypes[static_cast<std::size_t>(type)].first;
}

Exchange::Exchange(Bytes name, ExchangeType type) : name_(std::move(name)), type_(type) {
    if (type == ExchangeType::headers) headers_ = std::make_unique<HeaderIndex>();
}

Exchange::~Exchange() = default;

bool Exchange::bind(BindingKey key, Destination destination) {
    const auto [at, added] = bindings_.try_emplace(std::move(key), destination);
    if (!added) return false;
    if (type_ == ExchangeType::direct) direct_[at->first.routing_key].insert(destination);
    if (type_ == ExchangeType::topic) topic_.insert(at->first.routing_key, destination);
    if (headers_) headers_->insert(*at);
    choices_.clear();
    return true;
}

bool Exchange::unbind(const BindingKey& key) {
    const auto at = bindings_.find(key);
    if (at == bindings_.end()) return false;
    if (type_ == ExchangeType::direct) {
        const auto bucket = direct_.find(key.routing_key);
        bucket->second.erase(at->second);
        if (bucket->second.empty()) direct_.erase(bucket);
    }
    const std::uint64_t held = binding_size(name_, type_, key) + trie_bytes();
    if (type_ == ExchangeType::topic) topic_.erase(key.routing_key, at->second);
    memory.remove(std::min(memory.bytes(), held - trie_bytes()));
    if (headers_) headers_->erase(*at);
    choices_ = std::vector<Choice>();
    bindings_.erase(at);
    return true;
}

amqp::AmqpResult<void> Exchange::check_binding(const BindingKey& key) const {
    if (type_ == ExchangeType::headers) {
        return check_headers_binding(*amqp::Table::decode(key.arguments));
    }
    if (type_ == ExchangeType::consistent_hash) return check_hash_weight(key.routing_key);
    if (type_ == ExchangeType::local_random && !key.routing_key.empty()) {
        return amqp::AmqpError{
            amqp::ReplyCode::precondition_failed,
            fmt::format("Non empty binding '{}' key not permitted", key.routing_key)};
    }
    return {};
}

std::size_t Exchange::match(
    const Message& message, std::span<const Bytes> more_keys, std::uint64_t lot,
    std::vector<Destination>& out) const {
    switch (type_) {
        case ExchangeType::direct:
            match_direct(message.routing_key(), out);
            for (const Bytes& key : more_keys) match_direct(key, out);
            return 1 + more_keys.size();
        case ExchangeType::topic: {
            const std::size_t work = 1 + topic_.match(message.routing_key(), out);
            return more_keys.empty() ? work : work + topic_.match_any(more_keys, out);
        }
        case ExchangeType::federation_upstream:
            if (may_go_downstream(arguments, message))
                for (const auto& [key, destination] : bindings_) out.push_back(destination);
            return 1 + HeaderIndex::work_of(message.properties());
        case ExchangeType::fanout:
            for (const auto& [key, destination] : bindings_) out.push_back(destination);
            break;
        case ExchangeType::headers: {
            const ByteView headers =
                amqp::Properties(message.properties()).headers().value_or(ByteView());
            return 1 + headers_->match(headers, matches_integers_with_floats, out);
        }
        case ExchangeType::random:
        case ExchangeType::modulus_hash:
            choose(message, lot, out);
            break;
        case ExchangeType::consistent_hash:
            choose(message, lot, out);
            return bindings_.size() + HeaderIndex::work_of(message.properties());
        case ExchangeType::local_random:
            choose_local(lot, out);
            return bindings_.size();
    }
    return 1;
}

const std::vector<Exchange::Choice>& Exchange::choices() const {
    if (!choices_.empty()) return choices_;
    choices_.reserve(bindings_.size());
    for (const auto& [key, to] : bindings_) {
        if (type_ == ExchangeType::consistent_hash)
            choices_.push_back({to, hash_of(key.destination), hash_weight(key.routing_key)});
        else
            choices_.push_back({to, 0, 0});
    }
    return choices_;
}

void Exchange::match_direct(ByteView routing_key, std::vector<Destination>& out) const {
    const auto bucket = direct_.find(routing_key);
    if (bucket != direct_.end()) bucket->second.append_to(out);
}

void Exchange::choose(
    const Message& message, std::uint64_t lot, std::vector<Destination>& out) const {
    if (bindings_.empty()) return;
    if (type_ != ExchangeType::consistent_hash) {
        const std::uint64_t number =
            scramble(type_ == ExchangeType::random ? lot : hash_of(message.routing_key()));
        out.push_back(choices()[number % bindings_.size()].destination);
        return;
    }
    const std::uint64_t hash = hash_of_message(arguments, message);
    double best = -1;
    Destination chosen;
    for (const Choice& choice : choices()) {
        const double score = rendezvous_score(hash, choice.hash, choice.weight, best);
        if (score <= best) continue;
        best = score;
        chosen = choice.destination;
    }
    out.push_back(chosen);
}

void Exchange::choose_local(std::uint64_t lot, std::vector<Destination>& out) const {
    const std::size_t first = out.size();
    for (const auto& [key, to] : bindings_)
        if (to.queue && to.queue->here) out.push_back(to);
    // A replicated queue belongs to no single node, so it counts if no queue is led here.
    if (out.size() == first) {
        for (const auto& [key, to] : bindings_)
            if (to.queue && to.queue->replicated) out.push_back(to);
    }
    if (out.size() == first) return;
    out[first] = out[first + scramble(lot) % (out.size() - first)];
    out.resize(first + 1);
}

bool Exchange::replicates_delays() const { return delay_queue() && delay_queue()->replicated; }

std::uint64_t Exchange::messages_delayed() const {
    std::uint64_t count = 0;
    for (const auto& queue : delay_queues) {
        if (queue->here)
            count +=
                queue->here->order.ready() + queue->here->delayed->size() + queue->here->waiting();
        else if (queue->replica)
            count += queue->replica->count();
    }
    return count;
}

bool Exchange::routes_by_key() const {
    if (delays) return false;
    switch (type_) {
        case ExchangeType::headers:
        case ExchangeType::random:
        case ExchangeType::local_random:
        case ExchangeType::federation_upstream:
            return false;
        case ExchangeType::consistent_hash:
            return !arguments.find("hash-header") && !arguments.find("hash-property");
        default:
            return true;
    }
}

std::optional<ByteView> Exchange::alternate() const {
    // Events and traces are only for those who may bind to their exchanges.
    if (internal && predeclared) return std::nullopt;
    if (const auto argument = arguments.find("alternate-exchange")) return argument->string();
    if (const auto key = policy.find("alternate-exchange")) return key->string();
    return std::nullopt;
}

amqp::AmqpResult<void> check_headers_binding(const amqp::Table& arguments) {
    const auto mode = arguments.find("x-match");
    if (!mode) return {};
    const auto text = mode->string();
    if (mode->tag != 'S') {
        return amqp::AmqpError{
            amqp::ReplyCode::precondition_failed,
            fmt::format(
                "Invalid x-match field type {} (value {}); expected longstr",
                mode->type_name(),
                erlang_term(*mode))};
    }
    for (const char* const known : {"all", "any", "all-with-x", "any-with-x"}) {
        if (*text == known) return {};
    }
    return amqp::AmqpError{
        amqp::ReplyCode::precondition_failed,
        fmt::format(
            "Invalid x-match field value {}; expected all, any, all-with-x, or any-with-x",
            erlang_binary(*text))};
}

}  // namespace lvt::broker
