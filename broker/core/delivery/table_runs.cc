#include "broker/core/delivery/table_runs.h"

#include "broker/core/api/dotted_topic.h"
#include "broker/core/api/tables.h"
#include "broker/core/context/session_state.h"
#include "broker/core/delivery/deduplication.h"
#include "broker/core/message/message_copy.h"
#include "broker/core/queue/key_table.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/parse_number.h"

#include <algorithm>

namespace lvt::broker {

using storage::Seq;

namespace {

using TableEntry = KeyTable::Entry;

/// The store and the replicas work through all seqs above a queue's oldest message. So that entry
/// is written again when they are more than this many per entry, and kTableSpanMin.
constexpr std::uint64_t kTableSpanPerEntry = 8;
constexpr std::uint64_t kTableSpanMin = 4096;
constexpr std::uint64_t kTableSweepIntervalMs = 1000;
/// This suffices for a client that uses its packet IDs in order.
constexpr std::size_t kShortIdentitiesBytes = 64;

/// Returns the word at `at`, and moves `at` past its dot.
ByteView next_word(ByteView text, std::size_t& at) {
    const std::size_t end = std::min(text.find('.', at), text.size());
    const ByteView word = text.substr(at, end - at);
    at = end + 1;
    return word;
}

/// Matches as a binding to a topic exchange does.
bool key_matches(ByteView pattern, ByteView key) {
    // A position above the size means that no word is left. An empty text has no words.
    std::size_t in_pattern = pattern.empty() ? 1 : 0;
    std::size_t in_key = key.empty() ? 1 : 0;
    // These are the positions after the last "#", and after the words that it has taken so far.
    std::optional<std::pair<std::size_t, std::size_t>> retry;
    while (in_pattern <= pattern.size() || in_key <= key.size()) {
        if (in_pattern <= pattern.size()) {
            const ByteView word = next_word(pattern, in_pattern);
            if (word == "#") {
                retry = {in_pattern, in_key};
                continue;
            }
            if (in_key > key.size()) return false;
            if (next_word(key, in_key) == word || word == "*") continue;
        }
        if (!retry || retry->second > key.size()) return false;
        next_word(key, retry->second);
        std::tie(in_pattern, in_key) = *retry;
    }
    return true;
}

/// Returns a text with which all matching keys begin. It omits the dot, since "a.#" matches "a".
ByteView common_key_prefix(ByteView pattern) {
    const std::size_t wildcard = pattern.find_first_of("*#");
    if (wildcard == ByteView::npos) return pattern;
    return pattern.substr(0, wildcard == 0 ? 0 : wildcard - 1);
}

/// Returns a higher key such that none between the two matches the pattern. It is empty if no higher
/// key matches, and nothing if the next key may.
std::optional<Bytes> next_candidate(ByteView pattern, ByteView key) {
    std::size_t in_pattern = 0;
    for (std::size_t in_key = 0; in_key <= key.size();) {
        const Bytes before(key.substr(0, in_key));
        // The slash is the character after the dot.
        Bytes behind = before.empty() ? "" : before.substr(0, in_key - 1) + '/';
        if (in_pattern > pattern.size()) return behind;
        const ByteView word = next_word(pattern, in_pattern);
        if (word == "#") break;
        if (next_word(key, in_key) == word || word == "*") continue;
        Bytes wanted = before + Bytes(word);
        if (key < wanted) return wanted;
        wanted += '.';
        return key < wanted ? wanted : behind;
    }
    return std::nullopt;
}

bool is_session_table(const Queue& queue) { return queue.entry.name == ByteView(kSessionTable); }

bool is_will(const Queue& queue, ByteView key) {
    return is_session_table(queue) && key.starts_with(kWillKeyPrefix);
}

/// Applies the rules for wills in api/tables.h.
bool misses_its_will(const Queue& queue, const Message& message) {
    if (!is_will(queue, message.routing_key())) return false;
    const TableEntry* const entry = queue.table->find(message.routing_key());
    // The entry may be outdated while the table has not taken all earlier writes.
    const bool is_current = queue.order.ready() == 0;
    const amqp::Properties properties(message.properties());
    if (properties.type() == ByteView(kWillUpdateType))
        return !is_current || !entry || entry->stamp() != properties.timestamp();
    return message.body().empty() && !entry && is_current;
}

/// Returns true if the entry has expired, or if its owner has been deleted.
bool is_dead_entry(const CoreContext& core, const Queue& queue, const TableEntry& entry) {
    if (entry.has_expired(core.wall_ms())) return true;
    const ByteView key = entry.key();
    if (!is_session_table(queue) || is_will(queue, key)) return false;
    const storage::QueueUid owner(
        parse_number<std::uint64_t>(key.substr(0, key.find('.'))).value_or(0));
    return owner < core.topology.next_queue_uid() && !core.topology.find_entry(owner);
}

MessagePtr message_of(
    MessagePool& pool, const Queue& queue, const TableEntry& entry, std::size_t key_from = 0) {
    const MessageParts parts{
        ShortView::asserted(queue.entry.name),
        ShortView::asserted(ByteView(entry.key()).substr(key_from)),
        entry.properties(),
        entry.body().size(),
        0,
        true,
        entry.expiration_ms};
    MessagePtr message = MessageBuilder::build(pool, parts, entry.body());
    message.mutable_get()->set_published_at_ms(entry.published_at_ms);
    return message;
}

/// `after` is the message that replaces the entry, or 0.
void erase_entry(Queue& queue, const TableEntry& entry, Seq after) {
    const std::uint64_t charge = sizeof(Message) + queue.entry.name.size() + entry.bytes.size();
    queue.table->obsolete.push_back({entry.seq, after, charge, entry.body().size()});
    queue.table->erase(entry);
}

void apply_write(CoreContext& core, Queue& queue, Seq seq, const Message& message) {
    // Version 0.5.0 has stored retained messages under their routing keys.
    if (const std::optional<Bytes> key = exact_key_of(message)) {
        MessageParts parts = parts_of(message);
        parts.routing_key = ShortView::asserted(*key);
        MessagePtr copy = MessageBuilder::build(core.pool, parts, message.body());
        copy.mutable_get()->set_published_at_ms(message.published_at_ms());
        return apply_write(core, queue, seq, *copy);
    }
    KeyTable& table = *queue.table;
    if (const TableEntry* const old = table.find(message.routing_key()))
        erase_entry(queue, *old, seq);
    if (message.body().empty())
        table.obsolete.push_back({seq, seq, message.charge(), 0});
    else
        table.add(seq, message);
    core.work.add_message(0, message.charge(), 1);
}

/// A shard may commit only a part of a commit. So an old value stays until the new one is safe.
void settle_obsolete(CoreContext& core, Queue& queue) {
    std::deque<KeyTable::Obsolete>& obsolete = queue.table->obsolete;
    if (!core.commits.keeps(queue)) return obsolete.clear();
    for (; !obsolete.empty(); obsolete.pop_front()) {
        const KeyTable::Obsolete& one = obsolete.front();
        if (queue.entry.replicated && one.after >= queue.raft_committed_end) return;
        queue.persistents.remove(1, one.charge, one.body_bytes);
        core.commits.settle_lost(
            queue, {one.seq, 1}, core.now.monotonic + core.options.state_interval);
    }
}

/// Requires that no message is ready, so that a copy cannot overtake a newer value.
void renew_oldest(CoreContext& core, Queue& queue) {
    const KeyTable::Entries& entries = queue.table->entries();
    while (!entries.empty() && !core.work.is_over()) {
        const TableEntry& oldest = entries.front();
        if (is_dead_entry(core, queue, oldest)) {
            erase_entry(queue, oldest, 0);
            core.work.add_discard();
            continue;
        }
        const std::uint64_t span_max = kTableSpanMin + kTableSpanPerEntry * entries.size();
        if (!core.commits.keeps(queue) || queue.order.next_seq() - oldest.seq <= span_max) return;
        queue.order.enqueue(message_of(core.pool, queue, oldest));
        const QueuedMessage copy = queue.order.take_next();
        queue.persistents.add(*copy.message);
        core.commits.add_moved(copy, queue.uid, core.now.monotonic + core.options.publish_interval);
        apply_write(core, queue, copy.seq, *copy.message);
    }
}

void send_entry(CoreContext& core, Consumer& consumer, MessagePtr message) {
    const ChannelState& channel = *consumer.channel;
    ConsumerRound::charge(consumer, *message);
    core.work.add_message(0, message->charge(), 1);
    core.effects(channel.session->lane)
        .emplace_back(
            Deliver{
                channel.session->id,
                channel.id,
                false,
                true,
                consumer.slot,
                0,
                std::move(message)});
}

ByteView text_argument(const Consumer& consumer, ByteView name) {
    const auto value = consumer.arguments.find(name);
    return value ? value->string().value_or("") : "";
}

std::uint64_t read_until_ms(const Consumer& consumer) {
    const auto value = consumer.arguments.find(kTableUntilArgument);
    return value ? static_cast<std::uint64_t>(value->integer().value_or(0)) : UINT64_MAX;
}

void end_read(CoreContext& core, Queue& queue, Consumer& consumer) {
    queue.table->reads[consumer.id].has_ended = true;
    send_entry(core, consumer, end_of_table(core.pool, ShortView::asserted(queue.entry.name)));
}

void read_any_subscription(CoreContext& core, Queue& queue, Consumer& consumer) {
    const TableEntry* const entry = queue.table->find_subscription(
        text_argument(consumer, kTableFilterArgument),
        [&](const TableEntry& one) { return !is_dead_entry(core, queue, one); });
    if (entry) send_entry(core, consumer, message_of(core.pool, queue, *entry));
    end_read(core, queue, consumer);
}

/// Continues the consumer's read as far as its credit and the turn allow.
void continue_read(CoreContext& core, Queue& queue, Consumer& consumer) {
    KeyTable::Read& read = queue.table->reads[consumer.id];
    if (read.has_ended) return;
    const ByteView name = text_argument(consumer, kTableOwnerArgument);
    if (name == kAnyOwner) return read_any_subscription(core, queue, consumer);
    Bytes prefix;
    if (!name.empty()) {
        const QueueEntry* const owner = queue.entry.vhost->find_queue(name);
        prefix = owner_prefix(owner ? owner->uid : storage::QueueUid());
    }
    const std::size_t key_from = prefix.size();
    const ByteView filter = text_argument(consumer, kTableFilterArgument);
    const std::uint64_t until_ms = read_until_ms(consumer);
    prefix += common_key_prefix(filter);
    const bool is_exact = prefix.size() - key_from == filter.size();
    const KeyTable::Index& index = queue.table->index();
    auto at = read.last_key ? index.upper_bound(*read.last_key) : index.lower_bound(prefix);
    const auto first = at;
    const auto is_in_range = [&] {
        return at != index.end() &&
               (is_exact ? at->first == prefix : at->first.starts_with(prefix));
    };
    while (is_in_range() && !core.work.is_over() && queue.consumers.has_credit(consumer)) {
        core.work.add_discard();
        const TableEntry& entry = *at->second;
        const ByteView key = at->first.substr(key_from);
        ++at;
        if (key_matches(filter, key)) {
            if (entry.published_at_ms <= until_ms && !is_dead_entry(core, queue, entry))
                send_entry(core, consumer, message_of(core.pool, queue, entry, key_from));
        } else if (const std::optional<Bytes> next = next_candidate(filter, key)) {
            at =
                next->empty() ? index.end() : index.lower_bound(prefix.substr(0, key_from) + *next);
        }
    }
    if (at != first) read.last_key = Bytes(std::prev(at)->first);
    if (!is_in_range()) end_read(core, queue, consumer);
}

void serve_reads(CoreContext& core, Queue& queue) {
    auto& reads = queue.table->reads;
    if (reads.size() > 2 * queue.consumers.size()) {
        auto all = std::exchange(reads, {});
        for (const Consumer* const consumer : queue.consumers.all())
            reads.insert(all.extract(consumer->id));
    }
    queue.consumers.visit_active([&](Consumer& consumer) {
        continue_read(core, queue, consumer);
        return !core.work.is_over();
    });
}

/// Returns true for the small lasting additions without which a stored session cannot go on.
bool lets_session_go_on(const KeyTable& table, const Message& message, ByteView name) {
    if (name == kIdentitiesKey) return message.body().size() <= kShortIdentitiesBytes;
    // The record of a session gains its salt and user only once.
    return name == kSessionRecordKey && table.find(message.routing_key());
}

bool write_fits(const CoreContext& core, const Queue& queue, const Message& message) {
    const std::uint64_t growth = queue.table->growth_by(message);
    if (growth == 0 || amqp::Properties(message.properties()).type() == ByteView(kEndedWillType))
        return true;
    const std::uint64_t bytes = fixed_key_bytes(core) + growth;
    const ByteView key = message.routing_key();
    // Retained messages and wills leave an eighth of the keys' budget, and the last of the disk, to
    // sessions, which cannot consume without them.
    if (!is_session_table(queue) || is_will(queue, key))
        return core.pinned.led_keys_fit(bytes + bytes / 7) && core.disk.fits(queue.entry, message);
    // The lasting entries can exceed the budget, and must not leave the open packets without room.
    const ByteView name = key.substr(key.find('.') + 1);
    if (name.starts_with(kIncomingKeyPrefix) || name.starts_with(kOutgoingKeyPrefix))
        return core.pinned.led_keys_fit(bytes - std::min(bytes, core.pinned.key_bytes_max() / 4));
    return core.pinned.led_keys_fit(bytes) || lets_session_go_on(*queue.table, message, name);
}

}  // namespace

void run_table(CoreContext& core, Paging& paging, Queue& queue, bool may_deliver) {
    while (queue.order.has_first() && !core.work.is_over()) {
        const QueuedMessage next = queue.order.take_next();
        apply_write(core, queue, next.seq, *next.message);
    }
    if (!queue.order.all_in_memory()) {
        paging.read_ahead(queue);
    } else if (!queue.order.has_first()) {
        if (may_deliver && !queue.paused) serve_reads(core, queue);
        renew_oldest(core, queue);
    }
    settle_obsolete(core, queue);
    if (core.work.is_over()) core.list_to_run(queue);
}

bool table_refuses(CoreContext& core, Queue& queue, const Message& message) {
    if (message.exchange() != ByteView(queue.entry.name) || misses_its_will(queue, message))
        return true;
    KeyTable& table = *queue.table;
    if (write_fits(core, queue, message)) return false;
    if (core.monotonic_ms() < table.next_sweep_ms) return true;
    table.next_sweep_ms = core.monotonic_ms() + kTableSweepIntervalMs;
    for (auto at = table.entries().begin(); at != table.entries().end();) {
        const TableEntry& entry = *at++;
        if (is_dead_entry(core, queue, entry)) erase_entry(queue, entry, 0);
    }
    core.list_to_run(queue);
    if (write_fits(core, queue, message)) return false;
    if (std::exchange(table.has_warned, true)) return true;
    core.log.log(
        LogLevel::warning,
        "'{}' in vhost '{}' rejects new entries: {}",
        queue.entry.name,
        queue.entry.vhost->name(),
        core.disk.fits(queue.entry, message) ? core.pinned.describe() : "a node is low on disk");
    return true;
}

std::uint64_t clear_table(CoreContext& core, Queue& queue) {
    KeyTable& table = *queue.table;
    std::uint64_t count = 0;
    for (auto at = table.entries().begin(); at != table.entries().end();) {
        const TableEntry& entry = *at++;
        if (is_will(queue, entry.key())) continue;
        erase_entry(queue, entry, 0);
        ++count;
    }
    for (KeyTable::Obsolete& one : table.obsolete) one.after = 0;
    settle_obsolete(core, queue);
    return count;
}

MessagePtr end_of_table(MessagePool& pool, ShortView table) {
    return MessageBuilder::build(pool, {table, {}, ByteView("\0\0", 2)}, {});
}

Bytes owner_prefix(storage::QueueUid owner) { return std::to_string(owner.value()) + '.'; }

}  // namespace lvt::broker
