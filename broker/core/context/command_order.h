// CommandOrder: keeps a connection's acks and rejects behind the publishes that it sent earlier, on
// any channel. A worker that publishes a result and then acknowledges its job cannot lose both.
//
// A publish that runs at once is in the next commit, and needs no record here. A command that has to
// wait in its channel gets a place in the order of its connection:
//
// - An ack waits while a publish has an earlier place. Every wait points to an earlier command, so
//   waits form no cycle.
// - A publish whose place is destroyed before it has run is lost, whichever component drops it. The
//   acks behind it become requeues.
// - If a channel error discards a publish, later acks become requeues too, until the client has
//   answered that error.
//
// A tx.commit counts as both a publish and an ack. A full queue's refusal is no loss, because a
// worker that ignores it would repeat its job for ever.
#pragma once

#include "broker/core/api/command.h"
#include "broker/core/queue/memory_share.h"
#include "broker/core/queue/queue.h"

#include <map>
#include <optional>
#include <set>
#include <utility>

namespace lvt::broker {

class CommandOrder {
public:
    /// The channel that a command has come from.
    struct Sender {
        /// This is SessionState::number.
        std::uint64_t connection = 0;
        ChannelId channel;
        /// It is false if the connection's commands need no order.
        bool is_ordered = true;
    };
    /// A tx.commit can have both roles.
    struct Roles {
        bool is_publish = false;
        bool is_ack = false;
    };

    /// A waiting command's place. It is empty for a command that is neither a publish nor an ack.
    class Place {
    public:
        Place() = default;
        Place(Place&& other) noexcept { *this = std::move(other); }
        Place& operator=(Place&& other) noexcept;
        ~Place() { leave(); }

        bool is_publish() const { return order_ != nullptr && is_publish_; }

    private:
        friend class CommandOrder;
        void leave();

        CommandOrder* order_ = nullptr;
        std::uint64_t connection_ = 0;
        std::uint64_t number_ = 0;
        ChannelId channel_;
        bool is_publish_ = false;
        bool has_run_ = false;
    };

    enum class Verdict : std::uint8_t { apply, wait, requeue };

    /// Returns false if every ack may be applied, which saves the call of judge().
    bool is_active() const { return !connections_.empty() || running_ != nullptr; }
    /// Decides about the acks of the command that the channel is running.
    Verdict judge(Sender sender) const;

    /// Returns the place of a command that has arrived, before it joins the channel's deferred ones.
    Place append(Sender sender, Roles roles);
    /// Returns the place of the command that the channel is running, and that has to wait again.
    Place keep(Sender sender, Roles roles);
    /// Calls perform(), which executes the command that has this place.
    template <class Perform>
    void run(Place& place, const Perform& perform) {
        place.has_run_ = true;
        Place* const outer = std::exchange(running_, place.order_ != nullptr ? &place : nullptr);
        perform();
        running_ = outer;
    }

    /// Records that the channel waits with the ack of this place, after Verdict::wait.
    void hold(const ChannelKey& channel, const Place& place);
    /// Returns true if take_released() may find a channel.
    bool has_released() const { return !released_.empty(); }
    /// These return a channel whose ack need not wait any longer, of any connection or of this one.
    std::optional<ChannelKey> take_released();
    std::optional<ChannelKey> take_released(std::uint64_t connection);

    /// The publish that the channel is running has failed, so the acks that wait behind it become
    /// requeues.
    void lose_running(Sender sender);
    /// A publish is lost, and the client may acknowledge its job before it learns of that. Its acks
    /// become requeues until end_loss() is called for the same channel.
    void begin_loss(Sender sender);
    void end_loss(Sender sender);
    void forget(std::uint64_t connection) { connections_.erase(connection); }

private:
    struct Connection {
        /// These are the places of the waiting publishes.
        std::set<std::uint64_t> publishes;
        /// These are the places of the waiting acks that no lost publish precedes.
        std::set<std::uint64_t> sound_acks;
        /// The key is the place of the ack that the channel waits with.
        std::map<std::uint64_t, ChannelKey> held;
        /// See begin_loss().
        std::set<ChannelId> losses;

        bool has_publish_before(std::uint64_t place) const {
            return !publishes.empty() && *publishes.begin() < place;
        }
    };
    using Connections = std::map<std::uint64_t, Connection>;

    void remove(const Place& place);
    /// Returns null unless the channel is running a command that has a place.
    Place* running_in(Sender sender) const;
    void erase_if_idle(Connections::iterator connection);

    /// A connection is here only while it has something to record.
    Connections connections_;
    /// These connections have held acks, and one of their publishes has left its place.
    std::set<std::uint64_t> released_;
    Place* running_ = nullptr;
    std::uint64_t last_number_ = 0;
};

/// A command that waits in its channel.
struct DeferredCommand : LaneCommand {
    using LaneCommand::LaneCommand;
    DeferredCommand(LaneCommand command) : LaneCommand(std::move(command)) {}
    /// Counts the message of a publish in `gauge`, which must outlive the command.
    DeferredCommand(LaneCommand command, CommandOrder::Place its_place, std::uint64_t& gauge)
        : LaneCommand(std::move(command)), place(std::move(its_place)) {
        const Publish* const publish = publish_in(*this);
        if (publish && publish->message) memory.add(gauge, publish->message->charge());
    }

    CommandOrder::Place place;
    MemoryShare memory;
};

}  // namespace lvt::broker
