// DeathHeaders builds the x-death headers of a dead letter as RabbitMQ does, and detects
// dead-letter cycles.
#pragma once

#include "broker/config/compatibility.h"
#include "broker/core/message/message.h"
#include "protocol/amqp/table.h"
#include "protocol/base/clock.h"

#include <optional>
#include <vector>

namespace lvt::broker {

/// Describes one message that is about to leave a queue. The constructor's arguments must outlive
/// it.
class DeathHeaders {
public:
    DeathHeaders(
        const Message& message, ByteView queue, ByteView reason, Milliseconds wall,
        const Compatibility& compatibility);

    /// Returns all headers of the dead letter. `drop_copies` says that it gets another routing key,
    /// which removes BCC and, depending on the compatibility, CC.
    amqp::Table build(bool drop_copies) const;
    /// Returns true if the new headers contain kDiedIn, which clients must not see.
    bool hide_deaths() const { return died_in_.has_value(); }
    /// The message shows a CC header, but an earlier death has replaced those routing keys.
    bool has_spent_cc() const { return spent_cc_; }
    /// Returns true if routing to `queue` would form a cycle: the message has been there before,
    /// and no client has rejected it since.
    bool forms_cycle(ByteView queue) const;

private:
    /// Describes one entry of x-death.
    struct Death {
        ByteView table;
        ByteView queue;
        ByteView reason;
        bool counted = false;
        /// If the entry has no count, it gets this number of merged entries as its count.
        std::int64_t entries = 0;
    };
    static Death read(ByteView table);
    static std::vector<Death> group(const std::vector<Death>& deaths);
    void extract_known();
    void list_visited();

    amqp::Table first_death() const;
    amqp::Table counted_up(const Death& death) const;

    const Message& message_;
    ByteView queue_;
    ByteView reason_;
    Milliseconds wall_;
    const Compatibility& compatibility_;
    bool spent_cc_ = false;
    amqp::TableView before_{ByteView()};
    /// This is the earlier entry with the same queue and reason, if there is one.
    std::optional<Death> known_;
    /// These are all other entries, in their new order.
    std::vector<Death> others_;
    bool first_ = true;
    /// This is the previous value of kDiedIn.
    std::optional<ByteView> died_in_;
    /// The message has been in these queues since a client last rejected it. They are sorted.
    std::vector<ByteView> visited_;
};

/// Returns the queue that dead-lettered the message last, or nothing if it is not a dead letter.
std::optional<Bytes> last_death_queue(const Message& message);
/// Returns a dead letter with the exchange and routing key that it had in the queue that
/// dead-lettered it last. It may be dead-lettered there again.
MessagePtr as_before_death(MessagePool& pool, const Message& message);
/// Returns the copy of a message that an operator moves. Its deaths so far form no cycle.
MessagePtr moved_copy(MessagePool& pool, const Message& message);

/// Returns the headers for a message that a client publishes with an existing x-death. They are
/// marked so that forms_cycle() ignores those deaths.
amqp::Table with_cycle_check_reset(amqp::TableView headers);

}  // namespace lvt::broker
