// The clients of the shard simulation, and the ledger of what they have received. The ledger fails
// the test if the cluster contradicts itself.
#pragma once

#include "tests/broker/core/support/sim_broker.h"

#include <map>
#include <set>

namespace lvt::broker {

/// A message is identified by an ascending number, with which its body begins.
class ShardLedger {
public:
    /// A message in one of its queues.
    using Copy = std::pair<Bytes, std::uint64_t>;

    /// The queue `ordered` has a single active consumer. With several consumers, a message that one
    /// returns unseen could reach another after later messages.
    explicit ShardLedger(Bytes ordered) : ordered_(std::move(ordered)) {}

    /// Returns a logical time, which grows with each call.
    std::uint64_t moment() { return ++last_moment_; }
    /// Returns the new message's number. `channel` is any number that is unique to the channel.
    std::uint64_t publish(std::uint64_t channel, std::vector<Bytes> queues);
    void confirm(std::uint64_t message);
    /// `asked` is the moment of the basic.get or basic.consume that caused the delivery.
    void deliver(const Copy& copy, bool redelivered, std::uint64_t asked);
    void ack(const Copy& copy) { acked_.insert(copy); }
    /// Records that tx.commit-ok or close-ok has followed the ack, or a reject without requeue.
    void answer_ack(const Copy& copy) { answered_.emplace(copy, moment()); }
    /// `rest` is all that basic.get finds in the queue at the end.
    void expect_rest(const Bytes& queue, const std::vector<Received>& rest);
    /// Counts deliveries at each node that they pass, also those that never reach a client, and
    /// checks that x-delivery-count does not exceed that number.
    void count_deliveries(const TurnOutput& output);

private:
    struct Published {
        std::uint64_t channel = 0;
        std::vector<Bytes> queues;
    };

    const Bytes ordered_;
    std::uint64_t last_moment_ = 0;
    std::vector<Published> published_;
    std::set<Copy> confirmed_;
    /// The copies that were delivered without the redelivered flag.
    std::set<Copy> delivered_;
    /// The last delivered message, by the moment of the request and the publishing channel.
    std::map<std::pair<std::uint64_t, std::uint64_t>, std::uint64_t> last_delivered_;
    std::set<Copy> acked_;
    std::map<Copy, std::uint64_t> answered_;
    MessagePool pool_;
    /// The number of deliveries, by body.
    std::map<Bytes, std::int64_t> deliveries_;
};

/// A client with one channel. It never waits for a reply.
class ShardClient {
public:
    /// An `unconfirmed` client relies on close-ok alone.
    enum class Mode : std::uint8_t { confirms, transactions, unconfirmed };

    ShardClient(SimClient& client, ShardLedger& ledger, std::mt19937_64& random, Mode mode);

    /// `exchange` and `key` must route to `queues`.
    void publish(ByteView exchange, ByteView key, std::vector<Bytes> queues);
    void get(const Bytes& queue);
    /// Cancels the client's consumer of the queue, or starts one.
    void toggle_consumer(const Bytes& queue);
    /// Does nothing unless the client uses transactions.
    void commit();
    /// Closes the channel or the whole connection.
    void close();
    void drop() { client_.drop(); }
    /// Handles what the client has received. Returns false if the channel has ended.
    bool poll();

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
    /// The unconfirmed messages, by their publish numbers in the channel.
    std::map<std::uint64_t, std::uint64_t> open_;
    std::deque<Asked> gets_;
    /// All consumers by tag, and the tags of the active ones by queue.
    std::map<Bytes, Asked> consumers_;
    std::map<Bytes, Bytes> tags_;
    std::vector<std::pair<std::uint64_t, ShardLedger::Copy>> held_;
    /// The work since the last tx.commit, and that of the unanswered commits.
    Work work_;
    std::deque<Work> commits_;
};

}  // namespace lvt::broker
