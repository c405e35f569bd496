#include "broker/testkit/record.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::testkit {

namespace {

/// With this many names, any other counts as known too.
constexpr std::size_t kNamesMax = 100'000;

/// A message counts for each of its events, although they may share it.
std::size_t bytes_of(const Event& event) {
    constexpr std::size_t field_bytes = 96;
    const boost::json::value* const queues = event.fields.if_contains("queues");
    const std::size_t fields = event.fields.size() + (queues ? queues->get_array().size() : 0);
    return sizeof event + fields * field_bytes + (event.message ? event.message->charge() : 0);
}

}  // namespace

boost::json::array events_json(const Record::Events& events) {
    boost::json::array out;
    for (const auto& event : events) out.push_back(event->to_json());
    return out;
}

void Record::append(std::vector<Event>& events) {
    if (events.empty()) return;
    const std::lock_guard lock(mutex_);
    for (Event& event : events) {
        event.number = ++last_;
        bytes_ += bytes_of(event);
        note_names(event);
        events_.push_back(std::make_shared<const Event>(std::move(event)));
    }
    events.clear();
    for (; bytes_ > bytes_max_; events_.pop_front()) {
        bytes_ -= bytes_of(*events_.front());
        dropped_ = events_.front()->number;
    }
    changed_.notify_all();
}

void Record::note_names(const Event& event) {
    const auto note = [&](const char* key) {
        const boost::json::value* const name = event.fields.if_contains(key);
        if (name && name->is_string() && names_.size() < kNamesMax)
            names_.emplace(name->get_string());
        return name && *name == "";
    };
    note("queue");
    // The default exchange takes the routing key as a queue's name.
    if (note("exchange")) note("routing_key");
}

bool Record::has_named(const Bytes& name) const {
    const std::lock_guard lock(mutex_);
    return names_.size() == kNamesMax || names_.contains(name);
}

Answer Record::find(
    const EventFilter& filter, std::uint64_t after, std::optional<std::uint64_t> count,
    Milliseconds timeout) {
    const Milliseconds deadline = clock_.now().monotonic + timeout;
    Events found;
    std::unique_lock lock(mutex_);
    for (;;) {
        if (closed_) return Answer::closed();
        if (after < dropped_) {
            return Answer::failure(
                409,
                "dropped",
                fmt::format(
                    "the record has dropped the events up to number {}, because it may take only "
                    "{} bytes; ask for later ones with 'after', reset the broker, or raise the "
                    "limit",
                    dropped_,
                    bytes_max_));
        }
        const std::size_t unseen = std::min(events_.size(), last_ - std::min(after, last_));
        for (std::size_t at = events_.size() - unseen; at < events_.size(); ++at)
            if (filter.matches(*events_[at])) found.push_back(events_[at]);
        after = std::max(after, last_);
        const Milliseconds left = deadline - clock_.now().monotonic;
        if ((count && found.size() >= *count) || left <= Milliseconds(0)) break;
        changed_.wait_for(lock, left);
    }
    const std::uint64_t last = last_;
    lock.unlock();
    Answer answer;
    if (count && found.size() < *count) {
        answer = Answer::timeout(
            fmt::format(
                "{} of {} expected events came within {} ms:{}",
                found.size(),
                *count,
                timeout.count(),
                filter.to_text()));
    }
    answer.body["events"] = events_json(found);
    answer.body["last"] = last;
    return answer;
}

Record::Events Record::newest(std::size_t count) const {
    const std::lock_guard lock(mutex_);
    return {events_.end() - std::min(count, events_.size()), events_.end()};
}

std::uint64_t Record::last() const {
    const std::lock_guard lock(mutex_);
    return last_;
}

void Record::note_auto_ack(Bytes consumer) {
    constexpr std::size_t named_max = 20;
    const std::lock_guard lock(mutex_);
    if (auto_acks_.size() < named_max) auto_acks_.insert(std::move(consumer));
}

std::set<Bytes> Record::auto_acks() const {
    const std::lock_guard lock(mutex_);
    return auto_acks_;
}

void Record::clear() {
    const std::lock_guard lock(mutex_);
    events_.clear();
    auto_acks_.clear();
    bytes_ = dropped_ = 0;
}

void Record::close() {
    const std::lock_guard lock(mutex_);
    closed_ = true;
    changed_.notify_all();
}

}  // namespace lvt::testkit
