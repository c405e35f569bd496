// The clients of the shard simulation, and the ledger of what they were told. The ledger fails the test where the cluster contradicts itself.
#pragma once

#include "tests/broker/core/support/sim_broker.h"

#include <map>
#include <set>

namespace lvt::broker {

/// A message is a number, which its body begins with. Numbers rise.
class ShardLedger {
public:
    /// A message in one of its queues.
    using Copy = std::pair<Bytes, std::uint64_t>;

    /// `ordered` has one active consumer. Among several, a message that one gives back unseen reaches another one behind later ones.
    explicit ShardLedger(Bytes ordered) : ordered_(std::move(ordered)) {}

    /// Grows with each call.
    std::uint64_t moment() { return ++last_moment_; }
    /// Answers the new message. `channel`: any number that no other channel has.
    std::uint64_t publish(std::uint64_t channel, std::vector<Bytes> queues);
    void confirm(std::uint64_t message);
    /// `asked`: the moment of the basic.get or basic.consume that brought it.
    void deliver(const Copy& copy, bool redelivered, std::uint64_t asked);
    void ack(const Copy& copy) { acked_.insert(copy); }
    /// tx.commit-ok or close-ok has come behind the ack, or behind a reject without requeue.
    void answer_ack(const Copy& copy) { answered_.emplace(copy, moment()); }
    /// `rest`: all that basic.get finds in the queue at the end.
    void expect_rest(const Bytes& queue, const std::vector<Received>& rest);
    /// Counts deliveries at each node that they pass, also those that never reach a client, and
    /// checks that x-delivery-count does not exceed that number.
    void count_hand_outs(const TurnOutput& output);

private:
    struct Published {
        std::uint64_t channel = 0;
        std::vector<Bytes> queues;
    };

    const Bytes ordered_;
    std::uint64_t last_moment_ = 0;
    std::vector<Published> published_;
    std::set<Copy> confirmed_;
    /// Without the flag redelivered.
    std::set<Copy> delivered_;
    /// By who asked and who published.
    std::map<std::pair<std::uint64_t, std::uint64_t>, std::uint64_t> last_delivered_;
    std::set<Copy> acked_;
    std::map<Copy, std::uint64_t> answered_;
    MessagePool pool_;
    /// By body.
    std::map<Bytes, std::int64_t> hand_outs_;
};

/// One channel. It never waits for an answer.
class ShardClient {
public:
    /// An `unconfirmed` client relies on close-ok alone.
    enum class Mode : std::uint8_t { confirms, transactions, unconfirmed };

    ShardClient(SimClient& client, ShardLedger& ledger, std::mt19937_64& random, Mode mode);

    /// `exchange` and `key` lead to `queues`.
    void publish(ByteView exchange, ByteView key, std::vector<Bytes> queues);
    void get(const Bytes& queue);
    /// Cancels its consumer of the queue, or begins one.
    void toggle_consumer(const Bytes& queue);
    /// Nothing where it has no transactions.
    void commit();
    /// Closes the channel or the whole connection.
    void close();
    void drop() { client_.drop(); }
    /// Reads what has come. False: the channel has ended.
    bool look();

    bool is_closing() const { return closing_; }
    bool has_all_answers() const {
        return open_.empty() && gets_.empty() && commits_.empty() && !closing_;
    }
    std::uint64_t nacks() const { return nacks_; }

private:
    struct Work {
        std::vector<std::uint64_t> published;
        std::vector<ShardLedger::Copy> acked;
    };
    struct Asked {
        Bytes queue;
        std::uint64_t moment = 0;
    };

    void on_confirm(std::uint64_t tag, bool multiple, bool acked);
    void on_message(const Asked& asked, const Bytes& body, std::uint64_t tag, bool redelivered);
    void on_done(const Work& work);

    SimClient& client_;
    ShardLedger& ledger_;
    std::mt19937_64& random_;
    const Mode mode_;
    const std::uint64_t id_;
    bool closing_ = false;
    bool closes_connection_ = false;
    std::uint64_t published_ = 0;
    std::uint64_t nacks_ = 0;
    /// Messages without a confirm, by their numbers in the channel.
    std::map<std::uint64_t, std::uint64_t> open_;
    std::deque<Asked> gets_;
    /// By consumer tag, and the tags of those that are not cancelled by queue.
    std::map<Bytes, Asked> consumers_;
    std::map<Bytes, Bytes> tags_;
    std::vector<std::pair<std::uint64_t, ShardLedger::Copy>> held_;
    /// Since the last tx.commit, and of those that have no answer.
    Work work_;
    std::deque<Work> commits_;
};

}  // namespace lvt::broker
