// FaultRules: the rules of all nodes. They count matches and never use chance.
#pragma once

#include "broker/testkit/answer.h"
#include "broker/testkit/words.h"
#include "protocol/amqp/amqp_error.h"

#include <boost/json/array.hpp>

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

namespace lvt::testkit {

enum class FaultAction : std::uint8_t {
    nack,
    lose_confirm,
    lose_ack,
    close,
    cut,
    silence,
    refuse,
    hold,
    block,
    cancel,
    // The following actions apply to SQS.
    throttle,
    fail,
    lose_reply,
    fail_entry,
    duplicate
};

/// An SQS request passes several stages. Each action belongs to one, and counts only its triggers.
enum class FaultStage : std::uint8_t { amqp, sqs_request, sqs_entry, sqs_delete, sqs_reply };

/// The names are in the order of FaultAction.
WordList action_names();
std::string_view action_name(FaultAction action);

/// This is what a rule does when it fires.
struct Fault {
    std::uint64_t id = 0;
    FaultAction action = FaultAction::cut;
    /// A nacked message is stored nevertheless.
    bool stores = false;
    /// This is the error of `close`. It says whether the channel or the connection is closed.
    amqp::AmqpError error;
    /// An SQS failure has the status 503 instead of 500.
    bool is_unavailable = false;
};

/// This is something that happens, and that a rule may match.
struct Trigger {
    std::string_view on;
    unsigned node = 0;
    ByteView connection = {};
    ByteView vhost = {};
    std::optional<Bytes> exchange = {};
    std::optional<Bytes> routing_key = {};
    std::vector<Bytes> queues = {};
    /// It is a publish in confirm mode.
    bool is_confirmed = false;
    /// For `now`, this is the rule that has just been added. 0 stands for a new connection.
    std::uint64_t rule = 0;
    FaultStage stage = FaultStage::amqp;
};

/// This is what rules and events know of an SQS request.
struct SqsSubject {
    Bytes trigger;
    Bytes vhost;
    /// It is empty if the action names no queue.
    Bytes queue;
    /// The client has sent the request to this node.
    unsigned node = 0;
};

/// These deletes of SQS clients have no reply yet. A rule matches the request, which only the
/// client's node sees, but fires at the queue's leader, which alone knows whether a handle is valid.
/// Any thread may use it.
class OpenDeletes {
public:
    void add(const Bytes& handle, const SqsSubject& subject) {
        const std::lock_guard lock(mutex_);
        open_[handle] = subject;
    }
    std::optional<SqsSubject> take(ByteView handle) {
        const std::lock_guard lock(mutex_);
        auto entry = open_.extract(Bytes(handle));
        return entry ? std::optional(std::move(entry.mapped())) : std::nullopt;
    }

private:
    std::mutex mutex_;
    std::map<Bytes, SqsSubject> open_;
};

/// Any thread may use it.
class FaultRules {
public:
    /// Returns an error if the request is invalid. Otherwise it sets `added`, and `is_for_now` if
    /// the nodes must apply the rule at once.
    std::optional<Answer> add(
        const boost::json::object& request, std::size_t nodes, Fault& added, bool& is_for_now);
    /// Returns true if an active rule has this trigger.
    bool wants(std::string_view on) const;
    /// Counts the match in every rule, and returns the first one that fires.
    std::optional<Fault> fire(const Trigger& trigger);
    /// Ends the rule. Returns false if it does not exist.
    bool release(std::uint64_t id);
    /// Forgets all rules, and returns their IDs.
    std::vector<std::uint64_t> clear();

    /// Returns the rule, or `not_found`.
    Answer describe(std::uint64_t id) const;
    /// An unfired rule has never fired, or fewer times than it asks for.
    boost::json::array list(bool only_unfired) const;

private:
    struct Rule {
        Fault fault;
        Bytes on;
        std::optional<std::uint64_t> node;
        std::optional<Bytes> connection;
        std::optional<Bytes> vhost;
        std::optional<Bytes> exchange;
        std::optional<Bytes> routing_key;
        std::optional<Bytes> queue;
        std::uint64_t skip = 0;
        /// 0 means no limit.
        std::uint64_t times = 0;
        /// This is the request, with its trigger filled in.
        boost::json::object given;
        std::uint64_t matched = 0;
        std::uint64_t fired = 0;
        bool released = false;

        bool is_active() const { return !released && (times == 0 || fired < times); }
        bool is_unfired() const { return fired == 0 || fired < times; }
        bool matches(const Trigger& trigger) const;
        /// Returns why the rule could never fire, or nothing.
        Bytes contradiction() const;
        boost::json::object to_json() const;
    };

    mutable std::mutex mutex_;
    std::map<std::uint64_t, Rule> rules_;
    std::uint64_t last_id_ = 0;
};

}  // namespace lvt::testkit
