// MoveSpace keeps a move from filling its target's volume, which would stop all consumers too. A
// copy takes its space long before its original frees any.
//
// On a full volume, a move works in rounds. A round may copy 8 MiB, or more while the rest of the
// move seems to fit. The move then waits for new measurements of the volume. It gets another round
// if the rest fits then, or as soon as consumers have taken the copies. A target of which this node
// has no replica must also have room for that round.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/delivery/dead_letters.h"

#include <map>
#include <optional>

namespace lvt::broker {

class MoveSpace {
public:
    MoveSpace(const CoreContext& core, const MessageMover& mover) : core_(core), mover_(mover) {}

    void count_copy(QueueEntry& target, const Message& copy);
    // In these two, `rest` is the number of messages that `source` has yet to move.
    /// Returns true if the move must make no copy now.
    bool is_lacking(const Queue& source, std::uint64_t rest) const;
    /// Begins or ends the wait for space.
    void update(const Queue& source, std::uint64_t rest);
    /// Returns the time of the next update, while the move waits.
    std::optional<Milliseconds> awaited_until() const;
    /// Returns true if the move waits, and its targets have passed nearly all copies on to
    /// consumers. No copy may be in transit.
    bool is_relieved() const;
    void begin_round() { round_ = {}; }
    /// Returns true if the wait has brought no space.
    bool has_run_out() const { return deadline_ && *deadline_ <= core_.now.monotonic; }

private:
    struct Copies {
        std::uint64_t count = 0;
        std::uint64_t bytes = 0;
    };
    /// It begins with the first copy to a nearly full volume.
    struct Round {
        /// These are all such copies, by their targets.
        std::map<storage::QueueUid, Copies> copies;
        /// This is the target of the latest one.
        storage::QueueUid target;
        /// Only the bytes of such copies count, but all messages do.
        std::uint64_t bytes = 0;
        std::uint64_t messages = 0;
        /// The round found this room when it first saw that the volume was full. Later measurements
        /// lag behind its copies.
        std::optional<std::uint64_t> room;
        std::uint64_t bytes_before_room = 0;
    };

    /// Returns the size of the copies that fit on the target's volume, if that is full.
    std::optional<std::uint64_t> measure_room() const;
    void note_room();
    void ask_for_backlogs();
    std::uint64_t estimate_bytes(const Queue& source, std::uint64_t rest) const;

    const CoreContext& core_;
    const MessageMover& mover_;
    Round round_;
    std::optional<Milliseconds> deadline_;
    Milliseconds next_question_{0};
};

}  // namespace lvt::broker
