// OutputBuffer: the octets that wait for a connection's socket.
#pragma once

#include "broker/core/message/message.h"
#include "protocol/base/bytes.h"
#include "protocol/base/ring.h"

#include <cstddef>
#include <memory>
#include <span>

namespace lvt::broker {

/// Grows as needed and gives its memory back whenever it has been emptied, so that an idle connection owns none. Large bodies are not
/// copied: they are sent from the memory of their message, which all its receivers share.
class OutputBuffer {
public:
    /// The first octets that wait, as far as they lie together. Valid until the next call that is not const.
    ByteView view() const {
        if (bodies_.empty()) return {octets_.get() + begin_, end_ - begin_};
        const SharedBody& next = bodies_.front();
        return next.own_before > 0 ? ByteView(octets_.get() + begin_, next.own_before)
                                   : next.octets;
    }
    /// Fills `pieces` with the views that follow each other, from view() on. Answers how many there are, at most pieces.size().
    std::size_t gather(std::span<ByteView> pieces) const;
    /// All that waits lies together.
    bool in_one_piece() const { return bodies_.empty(); }
    std::size_t size() const { return end_ - begin_ + body_bytes_; }
    bool empty() const { return begin_ == end_ && bodies_.empty(); }

    /// Memory for `size` more octets; commit() says how many of them were written. Valid until the next call.
    char* reserve(std::size_t size) {
        if (capacity_ - end_ < size) make_room(size);
        return octets_.get() + end_;
    }
    void commit(std::size_t size) { end_ += size; }
    void append(ByteView octets);
    /// Appends octets of the message without copying them.
    void append_shared(const MessagePtr& owner, ByteView octets);

    /// Drops `size` octets from the front.
    void consume(std::size_t size);
    void clear();

private:
    struct SharedBody {
        MessagePtr owner;
        ByteView octets;
        /// So many octets of the buffer's own stand between the one before and this one.
        std::size_t own_before = 0;
    };

    void make_room(std::size_t size);

    std::unique_ptr<char[]> octets_;
    std::size_t capacity_ = 0;
    std::size_t begin_ = 0;
    std::size_t end_ = 0;
    /// What the last fillings needed, and a quarter more: the size to begin with. A filling that outgrows it is moved, with all its
    /// bodies; memory that is not written to costs nothing.
    std::size_t expected_ = 0;

    Ring<SharedBody> bodies_;
    std::size_t body_bytes_ = 0;
    /// Sum of own_before.
    std::size_t own_placed_ = 0;
};

}  // namespace lvt::broker
