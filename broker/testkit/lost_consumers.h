// LostConsumers: the queues whose consumer a fault has taken away. Settle waits for such a client to
// return, because the redelivery that the fault has caused is part of the work.
#pragma once

#include "broker/core/message/message.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/bytes.h"

#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <utility>

namespace lvt::testkit {

/// Any thread may use it.
class LostConsumers {
public:
    struct Consumer {
        Bytes description;
        /// It is a shovel or a federation link.
        bool is_link = false;
    };

    /// A client that polls is invisible between two polls. So it counts as lost until each message
    /// that is given as `due` has been delivered again.
    void add(
        const Bytes& vhost, const Bytes& queue, Consumer consumer,
        const broker::Message* due = nullptr) {
        const std::lock_guard lock(mutex_);
        Loss& loss = lost_[{vhost, queue}];
        loss.consumer = std::move(consumer);
        if (due) loss.due.insert(hash_of(*due));
    }
    /// Must be called when the queue gets a consumer, delivers to one, or is deleted.
    void remove(const Bytes& vhost, const Bytes& queue) {
        const std::lock_guard lock(mutex_);
        lost_.erase({vhost, queue});
    }
    /// Must be called when a client that polls gets a message.
    void note_poll(const Bytes& vhost, const Bytes& queue, const broker::Message& message) {
        const std::lock_guard lock(mutex_);
        const auto found = lost_.find({vhost, queue});
        if (found == lost_.end()) return;
        found->second.due.extract(hash_of(message));
        if (found->second.due.empty()) lost_.erase(found);
    }
    /// Must be called when a message leaves the queue without a delivery. Null stands for all.
    void note_gone(const Bytes& vhost, const Bytes& queue, const broker::Message* message) {
        const std::lock_guard lock(mutex_);
        const auto found = lost_.find({vhost, queue});
        if (found == lost_.end() || found->second.due.empty()) return;
        if (message) found->second.due.extract(hash_of(*message));
        if (!message || found->second.due.empty()) lost_.erase(found);
    }
    std::optional<Consumer> find(const Bytes& vhost, const Bytes& queue) const {
        const std::lock_guard lock(mutex_);
        const auto found = lost_.find({vhost, queue});
        return found == lost_.end() ? std::nullopt : std::optional(found->second.consumer);
    }
    void clear() {
        const std::lock_guard lock(mutex_);
        lost_.clear();
    }

private:
    struct Loss {
        Consumer consumer;
        /// These are hashes of the messages, because each delivery may get another copy.
        std::multiset<std::size_t> due;
    };

    /// The headers are left out, because a redelivery may change them.
    static std::size_t hash_of(const broker::Message& message) {
        const std::hash<ByteView> hash;
        const ByteView id = amqp::Properties(message.properties()).message_id().value_or("");
        return hash(message.body()) - 2 * hash(id);
    }

    mutable std::mutex mutex_;
    std::map<std::pair<Bytes, Bytes>, Loss> lost_;
};

}  // namespace lvt::testkit
