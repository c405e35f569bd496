// PinnedMemory: the one budget for everything that can be neither paged out nor consumed. It lies
// below the memory watermark, so that consuming can always end a memory alarm.
//
// Definitions may take seven eighths of it. Clients and transactions share the rest, and each of
// the two can always have a sixteenth. So consumers can connect however much is defined.
// Keys, which are the entries of tables and the IDs of duplicate filters, may take half of it at
// their leader. The IDs of replicas use what is free, and the caches shrink when nothing is.
//
// Only the node that receives a request checks the budget, before it proposes anything. Recovery
// and committed changes are charged but never refused, so all replicas apply the same changes.
#pragma once

#include "broker/core/queue/memory_share.h"
#include "broker/core/topology/topology.h"
#include "protocol/amqp/amqp_error.h"

#include <algorithm>
#include <cstdint>

namespace lvt::broker {

class PinnedMemory {
public:
    /// `topology` and `keys` must outlive this object, and this object every share that it charges.
    PinnedMemory(const Topology& topology, std::uint64_t limit, const std::uint64_t* keys = nullptr)
        : topology_(topology), limit_(limit), keys_(keys) {}

    /// A limit of 0 means none. What exceeds a new limit stays.
    void set_limit(std::uint64_t bytes) { limit_ = bytes; }

    /// Returns the memory of definitions, including those that are accepted but not yet applied.
    std::uint64_t definition_bytes() const { return topology_.definition_bytes() + reserved_; }
    std::uint64_t client_bytes() const { return clients_; }
    std::uint64_t transaction_bytes() const { return transactions_; }
    std::uint64_t key_bytes() const { return keys_ ? *keys_ : 0; }
    /// Returns 0 if there is no limit.
    std::uint64_t key_bytes_max() const { return limit_ / 2; }
    std::uint64_t total() const {
        return definition_bytes() + clients_ + transactions_ + key_bytes();
    }

    void reserve_for_definitions(MemoryShare& share, std::uint64_t bytes) {
        share.add(reserved_, bytes);
    }
    void charge_client(MemoryShare& share, std::uint64_t bytes) { share.add(clients_, bytes); }
    void charge_transaction(MemoryShare& share, std::uint64_t bytes) {
        share.add(transactions_, bytes);
    }

    /// Returns precondition_failed if `bytes` more of definitions do not fit. 0 bytes always fit.
    amqp::AmqpResult<void> check_definitions(std::uint64_t bytes) const;
    /// The definitions that the configuration names are refused only if they exceed three budgets,
    /// which is about all memory.
    amqp::AmqpResult<void> check_configured_definitions(std::uint64_t bytes) const;
    /// Returns precondition_failed if a connection, channel or consumer of `bytes` does not fit.
    amqp::AmqpResult<void> check_client(std::uint64_t bytes) const;
    bool transactions_fit() const { return fits(transactions_, 0); }
    /// Checks `bytes` in all for the keys of the queues that this node leads.
    bool led_keys_fit(std::uint64_t bytes) const {
        return limit_ == 0 || bytes <= limit_ / 16 ||
               (bytes <= key_bytes_max() && total() - key_bytes() + bytes <= limit_);
    }
    /// Returns true if everything, with the IDs of replicas, takes more than the budget.
    bool is_exceeded() const { return limit_ != 0 && total() > limit_; }

    /// Returns a sentence about the budget and its use, for error messages.
    Bytes describe() const;

private:
    /// Keys beyond their half do not count against the limit. Replicas can have such IDs, which
    /// this node cannot evict, and which must not take the room of definitions and clients.
    std::uint64_t counted() const {
        return total() - key_bytes() + std::min(key_bytes(), key_bytes_max());
    }
    /// Checks `bytes` more for clients or transactions, which have `own` bytes already.
    bool fits(std::uint64_t own, std::uint64_t bytes) const {
        return limit_ == 0 || own + bytes <= limit_ / 16 || counted() + bytes <= limit_;
    }
    amqp::AmqpError refusal(std::uint64_t bytes) const;

    const Topology& topology_;
    std::uint64_t limit_;
    const std::uint64_t* keys_;
    std::uint64_t reserved_ = 0;
    std::uint64_t clients_ = 0;
    std::uint64_t transactions_ = 0;
};

// These functions estimate the memory of clients, in the core and in their lane together.

std::uint64_t connection_size(const amqp::Table& client_properties, bool has_tls);
std::uint64_t channel_size();
std::uint64_t consumer_size(ByteView tag, const amqp::Table& arguments);

}  // namespace lvt::broker
