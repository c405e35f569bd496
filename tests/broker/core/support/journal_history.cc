#include "tests/broker/core/support/journal_history.h"

#include "broker/core/message/message_codec.h"

#include <gtest/gtest.h>

namespace lvt::broker {

using storage::Lsn;
using storage::Seq;

namespace {

/// Converts any entry of a queue except a message.
std::optional<QueueLogEntry> entry_of_queue(const storage::RecordEntry& entry) {
    return std::visit(
        [](const auto& one) -> std::optional<QueueLogEntry> {
            if constexpr (std::is_constructible_v<QueueLogEntry, decltype(one)>)
                return QueueLogEntry(one);
            else
                return std::nullopt;
        },
        entry);
}

}  // namespace

void JournalHistory::on_append(Lsn lsn, ByteView record) {
    Commit& commit = commits_.emplace_back();
    commit.lsn = lsn;
    const auto bodies = pieces_.take_in(record);
    ASSERT(bodies.has_value());
    MessagePool pool;
    const auto take = [&](const storage::RecordEntry& entry) -> Result<void> {
        if (const auto* const message = std::get_if<storage::MessageEntry>(&entry)) {
            const auto decoded = decode_message(
                pool, message->body_id ? ByteView(bodies->at(message->body_id)) : message->content);
            ASSERT(decoded.has_value());
            for (const storage::Target& target : message->targets) {
                commit.entries.emplace_back(
                    MessagesEntry{
                        target.queue,
                        {target.seq, 1},
                        (*decoded)->body().size(),
                        (*decoded)->expires()});
            }
            commit.messages.push_back(
                {message->targets, {Bytes((*decoded)->body()), message->header.published_at_ms}});
        } else if (const auto* const settled = std::get_if<storage::SettledEntry>(&entry)) {
            commit.settled.push_back(*settled);
        }
        if (auto one = entry_of_queue(entry)) commit.entries.push_back(std::move(*one));
        return {};
    };
    ASSERT(storage::for_each_entry(record, take).has_value());
}

void JournalHistory::forget_after(Lsn last) {
    while (!commits_.empty() && commits_.back().lsn > last) commits_.pop_back();
}

std::map<storage::QueueUid, QueueRecord> JournalHistory::records(Lsn last) const {
    std::map<storage::QueueUid, QueueRecord> records;
    for (const Commit& commit : commits_) {
        if (commit.lsn > last) break;
        for (const QueueLogEntry& entry : commit.entries) {
            const auto queue = std::visit([](const auto& one) { return one.queue; }, entry);
            records[queue].apply(commit.lsn, entry);
        }
    }
    return records;
}

JournalHistory::Live JournalHistory::live() const {
    Live live;
    for (const Commit& commit : commits_) {
        for (const auto& [targets, stored] : commit.messages) {
            for (const storage::Target& target : targets) live[target.queue][target.seq] = stored;
        }
        for (const storage::SettledEntry& settled : commit.settled) {
            auto& messages = live[settled.queue];
            for (const storage::SeqRun& run : settled.runs) {
                messages.erase(messages.lower_bound(run.first), messages.lower_bound(run.end()));
            }
        }
    }
    return live;
}

namespace {

/// Returns the seqs that are assigned and not settled.
std::vector<Seq> live_seqs(const Queue& queue) {
    std::vector<Seq> out;
    for (Seq seq = 1; seq < queue.order.next_seq(); ++seq) {
        if (!queue.is_settled(seq)) out.push_back(seq);
    }
    return out;
}

}  // namespace

void expect_records(const Core& core, const JournalHistory& history) {
    const auto records = history.records(Lsn(core.status().durable_lsn));
    core.topology().for_each_queue([&](const Queue& queue) {
        if (!queue.persistent) return;
        SCOPED_TRACE("queue " + queue.entry.name);
        const auto found = records.find(queue.uid);
        const QueueRecord record = found == records.end() ? QueueRecord() : found->second;
        const storage::QueueState expected = record.state(queue.uid);
        const storage::QueueState actual = queue.record.state(queue.uid);
        EXPECT_EQ(actual.next_seq, expected.next_seq);
        EXPECT_EQ(actual.floor, expected.floor);
        EXPECT_EQ(actual.settled, expected.settled);
        EXPECT_EQ(actual.live_messages, expected.live_messages);
        EXPECT_EQ(actual.live_body_bytes, expected.live_body_bytes);
        EXPECT_EQ(actual.counts, expected.counts);
        EXPECT_TRUE(actual == expected);
    });
}

void expect_as_written(const Core& core, const JournalHistory& history) {
    expect_records(core, history);
    JournalHistory::Live all = history.live();
    core.topology().for_each_queue([&](const Queue& queue) {
        if (!queue.persistent) return;
        SCOPED_TRACE("queue " + queue.entry.name);
        const auto& expected = all[queue.uid];
        std::vector<Seq> seqs;
        std::uint64_t body_bytes = 0;
        for (const auto& [seq, stored] : expected) {
            seqs.push_back(seq);
            body_bytes += stored.body.size();
        }
        EXPECT_EQ(live_seqs(queue), seqs);
        EXPECT_EQ(queue.persistents.count, seqs.size());
        EXPECT_EQ(queue.persistents.body_bytes, body_bytes);
        queue.order.for_each_resident([&](const QueuedMessage& entry) {
            if (!entry.message->persistent()) return;
            const auto found = expected.find(entry.seq);
            if (found == expected.end()) return;  // The comparison of the seqs has reported this.
            EXPECT_TRUE(entry.message->body() == found->second.body) << "of message " << entry.seq;
            EXPECT_EQ(entry.message->published_at_ms(), found->second.published_at_ms);
        });
    });
}

}  // namespace lvt::broker
