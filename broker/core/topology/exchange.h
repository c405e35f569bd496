// Exchange and Binding: who gets what was published (spec 3.1).
#pragma once

#include "broker/core/api/stats_history.h"
#include "broker/core/matching/destination.h"
#include "broker/core/matching/topic_trie.h"
#include "broker/core/message/message.h"
#include "broker/core/queue/memory_share.h"
#include "protocol/amqp/table.h"
#include "protocol/base/string_hash.h"

#include <map>
#include <memory>
#include <optional>
#include <span>
#include <unordered_map>

namespace lvt::broker {

class HeaderIndex;
struct QueueEntry;

enum class ExchangeType {
    direct,
    fanout,
    topic,
    headers,
    consistent_hash,
    random,
    // Version 0.2.0 does not have the following types.
    local_random,
    modulus_hash,
    federation_upstream,
};

/// Returns the type that clients declare by this name, such as "direct" or "x-random".
std::optional<ExchangeType> parse_exchange_type(ByteView name);
const char* exchange_type_name(ExchangeType type);
/// Of an exchange that keeps messages with an x-delay header back for so many milliseconds, and then routes them as its argument
/// x-delayed-type says (the community plugin rabbitmq_delayed_message_exchange).
inline constexpr const char* kDelayedMessageType = "x-delayed-message";
/// How an exchange of this type with these arguments routes; nothing where that makes no sense.
std::optional<ExchangeType> routing_type(ByteView type, const amqp::Table& arguments);

class Exchange {
public:
    Exchange(Bytes name, ExchangeType type);
    ~Exchange();

    const Bytes& name() const { return name_; }
    /// How it routes.
    ExchangeType type() const { return type_; }
    /// As it was declared.
    const char* type_name() const {
        return delays ? kDelayedMessageType : exchange_type_name(type_);
    }
    /// It is an x-delayed-message exchange.
    bool delays = false;
    /// The queues in which its messages wait. No client can name them. The first belongs to this
    /// node, and a replicated one is the last. A recovered or restored node may have more.
    std::vector<std::unique_ptr<QueueEntry>> delay_queues;
    /// Returns the queue that gets new delayed messages, or null.
    QueueEntry* delay_queue() const {
        return delay_queues.empty() ? nullptr : delay_queues.back().get();
    }
    bool replicates_delays() const;
    /// Of its definition and its bindings.
    MemoryShare memory;
    /// Counts the waiting messages that this node has, as a leader or as a follower.
    std::uint64_t messages_delayed() const;
    bool durable = false;
    bool auto_delete = false;
    bool internal = false;
    /// See Compatibility.
    bool matches_integers_with_floats = true;
    /// Made by the broker itself, cannot be deleted.
    bool predeclared = false;
    /// Topology::epoch() at its creation. It tells this exchange from an earlier one of its name.
    std::uint64_t created_in = 0;
    amqp::Table arguments;
    /// The merged definition of its policy and operator policy; empty: none.
    amqp::Table policy;
    /// Which ones they are; empty: none.
    Bytes policy_name;
    Bytes operator_policy_name;

    /// False where it existed already.
    bool bind(BindingKey key, Destination destination);
    /// False where there was none.
    bool unbind(const BindingKey& key);
    /// precondition_failed where this exchange's type can make nothing of the binding.
    amqp::AmqpResult<void> check_binding(const BindingKey& key) const;
    /// Returns the memory of the index that the bindings of a topic exchange share.
    std::uint64_t trie_bytes() const { return topic_.memory_bytes(); }
    void clear_cache() { topic_.clear_cache(); }
    /// In the order of their keys.
    const std::map<BindingKey, Destination>& bindings() const { return bindings_; }

    /// Appends where the message goes by this exchange's own bindings; one destination may appear more than once. `more_keys`: routing
    /// keys beside the message's own (CC and BCC). `lot` decides where the exchange chooses at random.
    /// Returns the number of bindings that it has looked at, or 1 if an index has found them.
    std::size_t match(
        const Message& message, std::span<const Bytes> more_keys, std::uint64_t lot,
        std::vector<Destination>& out) const;
    /// The same routing key goes the same way, until the topology changes.
    bool routes_by_key() const;
    /// Who takes what finds no way here (alternate-exchange): the argument, else the policy.
    std::optional<ByteView> alternate() const;

    /// Exchanges with a binding to this one, one entry a binding.
    std::vector<Exchange*> bound_from;
    /// Which routing saw it last: exchange-to-exchange bindings may form cycles.
    std::uint64_t route_mark = 0;

    ExchangeStats stats;
    Sampled sampled;

private:
    /// This is a binding of an exchange that chooses one, with the inputs of its score.
    struct Choice {
        Destination destination;
        std::uint64_t hash = 0;
        double weight = 0;
    };

    const std::vector<Choice>& choices() const;
    void match_direct(ByteView routing_key, std::vector<Destination>& out) const;
    void choose(const Message& message, std::uint64_t lot, std::vector<Destination>& out) const;
    void choose_local(std::uint64_t lot, std::vector<Destination>& out) const;

    Bytes name_;
    ExchangeType type_;
    std::map<BindingKey, Destination> bindings_;
    std::unordered_map<Bytes, DestinationSet, StringHash, std::equal_to<>> direct_;
    TopicTrie topic_;
    std::unique_ptr<HeaderIndex> headers_;
    /// It is emptied when a binding changes, and filled for the next message.
    mutable std::vector<Choice> choices_;
};

/// x-match of a headers binding; precondition_failed where its value is none that RabbitMQ knows.
amqp::AmqpResult<void> check_headers_binding(const amqp::Table& arguments);

}  // namespace lvt::broker
