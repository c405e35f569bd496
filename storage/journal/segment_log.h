// The journal's files: a row of segments that commits are appended to, and that are used again once their commits are
// needed no more. No thread of its own: Journal gives it one.
#pragma once

#include "storage/bad_blocks.h"
#include "storage/journal/cache_choice.h"
#include "storage/journal/journal_place.h"
#include "storage/journal/segment.h"

#include <deque>
#include <functional>
#include <mutex>
#include <span>

namespace lvt::storage {

struct SegmentLogOptions {
    Path dir;
    /// Size of one file; a record that is larger gets a larger file.
    std::uint64_t segment_bytes = 64ull << 20;
    /// What all files together should have; above it target_of_retirement() answers.
    std::uint64_t bytes_max = 512ull << 20;
    /// Called when the disk is full: frees some space, or waits for it. False where the write is not worth another try.
    std::function<bool()> make_room;
    /// A new segment is as large as all that are in use, but between this and `segment_bytes`.
    std::uint64_t first_segment_bytes = segment_bytes;
    /// If this is set, write() computes the checksum of each commit with it.
    PayloadChecksum checksum = {};
};

/// Returns true if `name` is "without-A-B", and A to B includes the commits `first` to `last`.
[[nodiscard]] bool permits_loss(std::string_view name, Lsn first, Lsn last);

class SegmentLog {
public:
    struct Commit {
        Lsn lsn;
        Spread record;
        /// It is read again only if one of its messages lives long.
        bool seldom_read = false;
    };
    using Visit = std::function<Result<void>(Lsn lsn, ByteView record)>;
    /// It may refuse the journal's end before anything is cut, deleted or reused, because a disk
    /// may recover. A bad block is no sign of a torn write, so it may hide confirmed commits.
    using AcceptEnd = std::function<Result<void>(Lsn last, bool is_at_bad_block)>;

    SegmentLog(Fs& fs, SegmentLogOptions options) : fs_(fs), options_(std::move(options)) {}

    /// Finds the segments and visits every commit after `applied` in order. Answers the last one (`applied` where there is
    /// none); all of them are durable then. `corrupt`, with file, offset and a way out, where a commit cannot be read that was durable.
    Result<Lsn> open(Lsn applied, const Visit& visit, const AcceptEnd& accept_end = {});

    // The writer's thread.

    /// Writes, without a sync at the end. `synced` is what was durable before. After an error nothing may be written any more.
    Result<void> write(std::span<const Commit> commits, Lsn synced);
    /// Everything written is durable when it answers.
    Result<void> sync();
    /// Tells a later open() that all up to `last`, which is durable, has to be there. Nothing is written behind it.
    Result<void> write_mark(Lsn last);

    // Any thread but the writer's; no read() while commits that it visits are given back.

    /// Visits the commits in (after, last], which must be durable. Costs what they hold, wherever they stand.
    Result<void> read(Lsn after, Lsn last, const Visit& visit);
    Result<void> read(Lsn after, Lsn last, const CommitVisitor& visit);
    /// Visits slices of durable commits, and reads little else. Neighbours share one buffer.
    Result<void> read(std::span<const JournalSlice> slices, const SliceVisitor& visit);
    /// Commits up to `last` are needed no more.
    void recycle(Lsn last);
    /// Removes the segments that wait to be used again.
    void drop_spares();

    // Any thread.

    /// How far commits should be retired to come back below the budget; nothing while below it.
    std::optional<Lsn> target_of_retirement() const;
    /// Returns the last commit of the first sealed segment that has a commit after this one.
    std::optional<Lsn> next_segment_end(Lsn after) const;
    /// Octets of all segments in use.
    std::uint64_t bytes() const;
    /// Returns the size of the segments that wait to be used again.
    std::uint64_t spare_bytes() const;

private:
    /// Where a record begins.
    struct Place {
        Lsn lsn;
        std::uint64_t offset = 0;
    };
    struct Segment {
        Path path;
        std::unique_ptr<File> file;
        /// Of the file.
        std::uint64_t size = 0;
        SegmentHeader header;
        /// Where it is sealed.
        Lsn last_lsn;
        bool sealed = false;
        /// One of its records in every kPlaceBytes, ascending. Guarded by mutex_.
        std::vector<Place> places;
    };
    /// A part of a segment to read: from a record on, up to where another one begins or the segment ends.
    struct Extent {
        std::shared_ptr<Segment> segment;
        Place begin;
        std::uint64_t end = 0;
        Lsn last;
    };
    using SegmentPtr = std::shared_ptr<Segment>;

    // segment_log_open.cc

    /// How the records of a segment end.
    struct SegmentEnd {
        struct Start {
            Lsn lsn;
            std::uint64_t offset = 0;
        };
        /// Behind the last one, where a mark may stand.
        std::uint64_t offset = 0;
        Lsn next;
        /// Those that no later commit proves to be on the disk.
        std::deque<Start> doubtful;
        /// A mark tells that nothing follows.
        bool closed = false;
    };
    struct Found {
        /// By generation.
        std::vector<SegmentPtr> segments;
        /// Those whose header makes no sense: new ones that were never written to, or damaged ones.
        std::vector<SegmentPtr> headless;
        /// Of the last segment that was replayed.
        SegmentEnd end;
        bool has_unreadable_header = false;
    };
    static bool ends_at_bad_block(const Found& found);
    /// A commit that was durable, and cannot be read.
    struct Gap {
        /// Where it should be; null where no segment is there for it.
        SegmentPtr segment;
        std::uint64_t offset = 0;
        Lsn missing;
        /// What tells that it was durable.
        SegmentPtr proof;
        std::uint64_t proof_offset = 0;
    };

    Result<Found> find_segments();
    Result<SegmentPtr> open_segment(const Path& path, const DamageObserver& on_damage);
    Result<std::optional<Gap>> replay(Found& found, Lsn applied, Lsn& expected, const Visit& visit);
    Result<SegmentEnd> replay_segment(
        Segment& segment, Lsn limit, Lsn& expected, const Visit& visit);
    Result<bool> prove(Gap& gap, const SegmentPtr& segment, std::uint64_t offset, bool headless);
    void use(const SegmentPtr& segment, Lsn last);
    Result<void> go_on(const Found& found, Lsn expected);
    Result<std::vector<Commit>> read_doubtful(const Segment& segment, const SegmentEnd& end);
    Result<void> move_on(const SegmentPtr& last, SegmentPtr next, std::span<const Commit> doubtful);
    Result<void> write_anew(
        const Segment& segment, const SegmentEnd& end, std::span<const Commit> doubtful);
    Result<void> clear(const Segment& segment, std::uint64_t offset);

    // segment_log_repair.cc

    struct Behind;

    /// Closes the gap, or answers what would be lost.
    Result<void> repair(const Found& found, const Gap& gap, Lsn applied);
    Result<Behind> scan_after_gap(const Found& found, const Gap& gap) const;
    Error describe(
        const Found& found, const Gap& gap, const Behind& behind, Lsn first, Lsn last) const;
    Result<void> close_gap(const Found& found, const Gap& gap, const Behind& behind);
    Result<void> fill(
        const Segment& segment, std::uint64_t offset, std::uint64_t end_offset, Lsn first, Lsn end);

    std::uint64_t next_segment_bytes() const;
    Result<void> roll(Lsn first_lsn, std::uint64_t room);
    SegmentPtr take_free(std::uint64_t size);
    Result<SegmentPtr> create(std::uint64_t size);
    Result<void> append(
        const RecordHeader& header, const Spread& payload, const PayloadChecksum& checksum = {});
    /// Where the next octet goes.
    std::uint64_t end_offset() const { return stage_offset_ + stage_.size() + stage_lent_bytes_; }
    Result<void> flush_stage();
    /// Durable when it answers.
    Result<void> write_header(const Segment& segment);
    Result<void> write_to(const Segment& segment, std::uint64_t offset, ByteView bytes) {
        return write_to(segment, offset, std::span(&bytes, 1));
    }
    Result<void> write_to(
        const Segment& segment, std::uint64_t offset, std::span<const ByteView> parts);
    bool can_try_again(const Error& error) const;
    void give_back(SegmentPtr segment);
    void note_place(Segment& segment, Place place, std::uint64_t room = 0);

    // segment_log_read.cc

    std::vector<Extent> find_extents(Lsn after, Lsn last) const;
    /// Returns the segment with this commit, or null, and the last commit that it may hold.
    std::pair<SegmentPtr, Lsn> find_segment(Lsn lsn) const;
    Error unreadable(Lsn lsn) const;

    Fs& fs_;
    SegmentLogOptions options_;

    // The writer's.
    SegmentPtr active_;
    std::uint32_t generation_ = 0;
    std::uint64_t next_file_ = 1;
    /// What one write is to have: its own octets, and large payloads between them.
    Bytes stage_;
    std::vector<Lent> stage_lent_;
    std::size_t stage_lent_bytes_ = 0;
    std::uint64_t stage_offset_ = 0;
    Lsn last_written_;
    CacheChoice cache_;

    mutable std::mutex mutex_;
    /// Ascending; the last may be active. Guarded by mutex_, as is what follows.
    std::deque<SegmentPtr> in_use_;
    std::deque<SegmentPtr> free_;
    std::uint64_t bytes_in_use_ = 0;
    std::uint64_t bytes_free_ = 0;
};

}  // namespace lvt::storage
