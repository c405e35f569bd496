// TransferPosition: where a transfer stands in its source, and where it ends. Only a stream has
// offsets, and a source shows that it is one only by its deliveries and errors.
#pragma once

#include "broker/links/transfer/held_messages.h"
#include "broker/links/transfer/transfer_options.h"
#include "broker/links/transfer/transfer_progress.h"

namespace lvt::broker {

class TransferPosition {
public:
    /// `on_end_set` runs when the transfer's end has changed.
    TransferPosition(
        const TransferOptions& options, TransferProgress progress, HeldMessages& held,
        std::function<void()> on_end_set)
        : options_(options), progress_(progress), held_(held), on_end_set_(std::move(on_end_set)) {}

    const TransferProgress& progress() const { return progress_; }
    /// Ends the transfer after `count` more messages. Later deliveries stay at the source.
    void set_remaining(std::uint64_t count);
    /// Ends the transfer with this offset of a stream.
    void set_last_offset(std::int64_t offset);
    /// Returns whether the held messages reach the transfer's end.
    bool has_enough() const { return progress_.remaining && held_.size() >= *progress_.remaining; }

    /// The source is not the stream that was read, so the transfer continues with its oldest
    /// message. The source must be detached.
    void rewind();
    /// The source is a queue, whose messages merely have the header of a stream.
    void forget_stream();
    /// The source may have been replaced. If it was a queue and is a stream now, all messages of
    /// that stream are new, so the transfer starts with the oldest.
    void doubt_queue();
    /// Undoes forget_stream(), which holds for one connection.
    void expect_stream() { is_queue_ = false; }

    /// Returns the arguments with which a new consumer continues, or nothing if it has no position.
    std::optional<amqp::Table> resume_arguments(const amqp::Table& given, Milliseconds wall_time);
    /// Gives a new delivery its offset. Returns false if it lies beyond the transfer's end.
    bool on_delivery(HeldMessage& one);
    void on_moved(const HeldMessage& one);

private:
    const TransferOptions& options_;
    TransferProgress progress_;
    HeldMessages& held_;
    const std::function<void()> on_end_set_;
    /// The source has rejected an offset.
    bool is_queue_ = false;
};

}  // namespace lvt::broker
