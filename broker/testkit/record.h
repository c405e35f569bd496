// Record: the events of all nodes in one order, within a limit of memory.
#pragma once

#include "broker/testkit/event_filter.h"

#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>
#include <set>
#include <vector>

namespace lvt::testkit {

/// Any thread may use it.
class Record {
public:
    using Events = std::vector<std::shared_ptr<const Event>>;

    explicit Record(std::size_t bytes_max) : bytes_max_(bytes_max) {}

    /// Numbers the events, and makes them visible together. The vector is empty afterwards.
    void append(std::vector<Event>& events);
    /// Returns the matches after the number `after`, as soon as there are `count` of them. Without
    /// a count, it returns those that exist after the timeout.
    Answer find(
        const EventFilter& filter, std::uint64_t after, std::optional<std::uint64_t> count,
        Milliseconds timeout);
    /// Returns false if no event has named this queue or exchange, not even before clear().
    bool has_named(const Bytes& name) const;
    Events newest(std::size_t count) const;
    std::uint64_t last() const;

    /// Notes a consumer that has had a delivery with an automatic ack, until clear().
    void note_auto_ack(Bytes consumer);
    std::set<Bytes> auto_acks() const;

    /// The numbers of later events go on from the last one.
    void clear();
    /// Ends all waits.
    void close();

private:
    void note_names(const Event& event);

    const std::size_t bytes_max_;
    const SystemClock clock_;
    mutable std::mutex mutex_;
    std::condition_variable changed_;
    std::deque<std::shared_ptr<const Event>> events_;
    std::size_t bytes_ = 0;
    std::uint64_t last_ = 0;
    /// This is the newest event that the limit has dropped since clear(), or 0.
    std::uint64_t dropped_ = 0;
    std::set<Bytes> auto_acks_;
    std::set<Bytes> names_;
    bool closed_ = false;
};

boost::json::array events_json(const Record::Events& events);

}  // namespace lvt::testkit
