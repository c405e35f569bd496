// DeathHeaders: what the headers of a dead letter tell of its way (RabbitMQ 3.10's x-death), and whether it goes round.
#pragma once

#include "broker/config/compatibility.h"
#include "broker/core/message/message.h"
#include "protocol/amqp/table.h"
#include "protocol/base/clock.h"

#include <optional>
#include <vector>

namespace lvt::broker {

/// For one message that is about to leave a queue. Valid as long as message, queue name and reason.
class DeathHeaders {
public:
    DeathHeaders(
        const Message& message, ByteView queue, ByteView reason, Milliseconds wall,
        const Compatibility& compatibility);

    /// All headers of the dead letter. `drop_copies`: it goes by another key, and CC and BCC are no more.
    amqp::Table build(bool drop_copies) const;
    /// They hold what clients are not to see (see kDiedIn), whatever the message hid itself.
    bool hide_deaths() const { return died_in_.has_value(); }
    /// The message shows a CC header, but an earlier death has replaced those routing keys.
    bool has_spent_cc() const { return spent_cc_; }
    /// The message has been in that queue before, and no client has rejected it since: it would go round for ever.
    bool goes_round(ByteView queue) const;

private:
    /// An entry of x-death.
    struct Death {
        ByteView table;
        ByteView queue;
        ByteView reason;
        bool counted = false;
        /// Where it has no count and is to get one.
        std::int64_t entries = 0;
    };
    static Death read(ByteView table);
    static std::vector<Death> group(const std::vector<Death>& deaths);
    void set_apart_known();

    amqp::Table first_death() const;
    amqp::Table counted_up(const Death& death) const;

    const Message& message_;
    ByteView queue_;
    ByteView reason_;
    Milliseconds wall_;
    const Compatibility& compatibility_;
    bool spent_cc_ = false;
    amqp::TableView before_{ByteView()};
    /// Of this queue and reason; nothing: it is the first.
    std::optional<Death> known_;
    /// All others, in their new order.
    std::vector<Death> others_;
    bool first_ = true;
    /// The value of kDiedIn as it was.
    std::optional<ByteView> died_in_;
};

/// The queue that gave the message up last; nothing: it is no dead letter.
std::optional<Bytes> last_death_queue(const Message& message);
/// A dead letter as it was published to the queue that gave it up last: with exchange and routing key of then. It may die there again.
MessagePtr as_before_death(MessagePool& pool, const Message& message);

/// The same headers for a message that a client publishes with an x-death of old: those deaths do not count for goes_round().
amqp::Table with_deaths_behind_it(amqp::TableView headers);

}  // namespace lvt::broker
