// UnsyncedPublishes: what another node has published to queues here and is not on the disk yet, batch by batch. A message that consumers have
// acknowledged cannot be lost any more. So a batch of such messages is answered without its commit, and mostly is not written at all.
#pragma once

#include "broker/core/topology/topology.h"
#include "protocol/base/clock.h"
#include "protocol/base/ring.h"

#include <boost/container/small_vector.hpp>

#include <cstdint>
#include <optional>
#include <span>

namespace lvt::broker {

class UnsyncedPublishes {
public:
    /// Consumers keep up when they were faster than the disk for so many batches in a row.
    static constexpr int kWinsToKeepUp = 3;
    /// Then the commit waits for them, unless less is unanswered: a publisher with a small window is not tied to its consumer's pace.
    static constexpr std::uint64_t kUnansweredMin = 32;
    /// It waits as long as fast consumers need for all that is unanswered. Slower ones hold nobody back.
    static constexpr Milliseconds kRoundTrip{2};
    static constexpr std::uint64_t kAcksAMillisecond = 100;
    static constexpr Milliseconds kPatienceMax{10};

    // The batch that is being taken.

    /// A message stands there.
    void add(std::span<const storage::Target> targets);
    /// A publish needs its commit, whatever consumers do.
    void insist_on_commit() { open_.needs_commit = true; }
    /// A client waits for a publish that is stored.
    void note_awaited() { open_.is_awaited = true; }
    /// It ends with publish `up_to`. True where its commit is to be asked for at once.
    [[nodiscard]] bool end_batch(std::uint64_t up_to, Milliseconds now);

    /// The commit of the batches up to there is done with. False where they were answered without it.
    bool on_committed(std::uint64_t up_to);
    /// Forgets the first batches, as far as they are consumed. Answers their last publish; 0: there is none.
    std::uint64_t take_consumed(const Topology& topology);

    /// When consumers have been waited for long enough.
    std::optional<Milliseconds> deadline() const;
    /// True where that time has come: a commit is to be asked for.
    bool take_overdue(Milliseconds now);

private:
    struct Batch {
        /// One for each queue, from its first message of the batch to its last.
        boost::container::small_vector<storage::TargetRun, 1> runs;
        bool needs_commit = false;
        bool is_awaited = false;
        std::uint64_t up_to = 0;
    };
    struct Wait {
        std::uint64_t up_to = 0;
        Milliseconds until{0};
    };

    static bool is_consumed(const Batch& batch, const Topology& topology);
    void pop_batch();

    Batch open_;
    Ring<Batch> batches_;
    /// Of those whose commit was not asked for.
    Ring<Wait> waits_;
    std::uint64_t answered_ = 0;
    int wins_ = 0;
};

}  // namespace lvt::broker
