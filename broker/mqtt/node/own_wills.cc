#include "broker/mqtt/node/own_wills.h"

#include "broker/core/api/tables.h"
#include "broker/core/definitions/service_list.h"
#include "broker/core/queue/key_table.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/parse_number.h"

namespace lvt::broker::mqtt {
namespace {

/// This is less than the time for which another node waits for the answer to its claim.
constexpr Milliseconds kNewestTime{2'500};

/// This is less than the time for which a new connection waits until its will is stored.
constexpr std::uint64_t kPromptCheckMaxMs = 2'500;

std::uint64_t new_token(Random& random) { return random.next() >> 1 | 1; }

}  // namespace

OwnWills::OwnWills(ServiceParts& parts) : parts_(parts) {
    if (!parts.is_clustered()) token_ = new_token(parts.random);
}

MessagePtr OwnWills::entry(
    ByteView client_id, std::uint64_t epoch, ByteView value, ShortView type) {
    amqp::PropertiesBuilder builder;
    builder.set_timestamp(epoch);
    if (!ByteView(type).empty()) builder.set_text(amqp::property::kType, type);
    const Bytes properties = builder.build();
    const Bytes key = StoredWill::key_of(client_id);
    return MessageBuilder::build(
        parts_.tables.pool(),
        {kSessionTable, ShortView::asserted(key), properties, value.size()},
        value);
}

void OwnWills::store(const ClientName& name, const ClientAddress& client, StoredWill will) {
    check_token();
    parts_.tables.hold(name.vhost);
    const std::uint64_t noise = parts_.random.next() >> (64 - kWillEpochRandomBits);
    last_epoch_ = std::max(last_epoch_ + 1, parts_.message_ms() << kWillEpochRandomBits | noise);
    Record& record = records_[key_of(client)] = {name, client, last_epoch_};
    record.newest_until = parts_.now.monotonic + kNewestTime;
    record.is_retained = will.retain;
    write(record, unstored_[key_of(client)] = std::move(will));
}

void OwnWills::write(Record& record, StoredWill will) {
    if (token_ == 0) {
        if (!is_setting_token_) set_token(new_token(parts_.random));
        return;
    }
    will.node = parts_.topology().node().value();
    will.process = record.process = token_;
    record.is_being_written = true;
    const auto on_written = [this, client = record.client](bool is_stored) {
        const auto found = records_.find(key_of(client));
        if (found == records_.end()) return;
        found->second.is_being_written = false;
        const QueueEntry* const table = parts_.session_table(found->second.name.vhost);
        if (table) found->second.table = table->uid;
        if (is_stored) unstored_.erase(found->first);
        if (!is_stored && parts_.now.monotonic < found->second.newest_until)
            return overtake(found->second);
        answer_store(found->second, is_stored ? Notice::will_stored : Notice::will_not_stored);
    };
    parts_.tables.write(
        record.name.vhost, entry(record.name.id, record.epoch, will.encode()), on_written);
}

void OwnWills::answer_store(const Record& record, Notice notice) {
    const QueueEntry* const table = parts_.session_table(record.name.vhost);
    if (!table || !table->shard) return parts_.notify(record.client, notice);
    const std::uint64_t leader = table->shard->leader_changes;
    if (checks_ == 0 && reading_leaders_[record.name.vhost] == leader)
        return parts_.notify(record.client, notice);
    // The will of the client's earlier ID may await its check, and a new leader answers reads later
    // than writes. This read keeps the client's new status behind that will.
    read_epoch(record.name, [this, record, notice, leader](std::optional<std::uint64_t> epoch) {
        if (epoch) reading_leaders_[record.name.vhost] = leader;
        parts_.notify(record.client, notice);
    });
}

void OwnWills::overtake(const Record& rejected) {
    read_epoch(rejected.name, [this, client = rejected.client](std::optional<std::uint64_t> epoch) {
        const auto found = records_.find(key_of(client));
        if (found == records_.end() || !unstored_.contains(found->first)) return;
        Record& record = found->second;
        if (record.is_being_written) return;
        const bool is_newest = parts_.now.monotonic < std::exchange(record.newest_until, {});
        if (!is_newest || epoch <= record.epoch)
            return parts_.notify(client, Notice::will_not_stored);
        // The clock of the client's previous node was ahead.
        record.epoch = epoch.value_or(0) + 1;
        write(record, unstored_.at(found->first));
    });
}

void OwnWills::write_unstored() {
    for (const auto& [key, will] : unstored_)
        if (Record& record = records_.at(key); !record.is_being_written) write(record, will);
}

void OwnWills::cancel(const ClientName& name) {
    if (!parts_.session_table(name.vhost)) return;
    const Queue* const table = parts_.led_session_table(name.vhost);
    if (table && !table->table->find(StoredWill::key_of(name.id))) return;
    const std::uint64_t epoch =
        std::max(last_epoch_, (parts_.message_ms() + 1) << kWillEpochRandomBits);
    parts_.tables.write(name.vhost, entry(name.id, epoch, {}), nullptr);
}

void OwnWills::read_epoch(
    const ClientName& name, std::function<void(std::optional<std::uint64_t>)> done) {
    const auto epoch = std::make_shared<std::uint64_t>(0);
    const auto visit = [epoch](const Message& entry) {
        *epoch = amqp::Properties(entry.properties()).timestamp().value_or(0);
        return false;
    };
    parts_.tables.read(
        name.vhost,
        kSessionTable,
        StoredWill::key_of(name.id),
        {},
        visit,
        [epoch, done = std::move(done)](bool is_read) {
            done(is_read ? std::optional(*epoch) : std::nullopt);
        });
}

void OwnWills::check(const ClientAddress& client) {
    const auto found = records_.find(key_of(client));
    if (found == records_.end()) return parts_.notify(client, Notice::will_confirmed);
    const bool is_stored = !unstored_.contains(found->first);
    found->second.ended_ms = parts_.message_ms();
    const auto decide = [this, record = found->second, is_stored](
                            std::optional<std::uint64_t> epoch) {
        const QueueEntry* const table = parts_.session_table(record.name.vhost);
        // Nobody else can publish the will if its table was deleted, or is down with its only node.
        if (!table || (is_stored && table->uid != record.table) || (!epoch && !table->replicated))
            return true;
        // The client may be back under another ID by now, which only the table's leader can see.
        const bool is_late = parts_.message_ms() > record.ended_ms + kPromptCheckMaxMs;
        if (epoch == record.epoch && record.is_retained && is_late) return false;
        if (epoch == record.epoch) return record.process == token_of(parts_.topology().node());
        return !is_stored && epoch && *epoch < record.epoch;
    };
    ++checks_;
    read_epoch(found->second.name, [this, client, decide](std::optional<std::uint64_t> epoch) {
        --checks_;
        parts_.notify(client, decide(epoch) ? Notice::will_confirmed : Notice::will_in_doubt);
    });
}

void OwnWills::finish(const ClientAddress& client, std::optional<StoredWill> waiting) {
    const auto found = records_.extract(key_of(client));
    if (found.empty()) return;
    const Record& record = found.mapped();
    const bool is_stored = unstored_.erase(found.key()) == 0;
    const std::uint64_t ended_ms = record.ended_ms != 0 ? record.ended_ms : parts_.message_ms();
    if (waiting) waiting->due_ms = ended_ms + std::uint64_t{waiting->delay_s} * 1000;
    if (waiting && !is_stored)
        retry({record.name, record.epoch, waiting->encode(), true});
    else if (record.process != 0)
        update(record.name, record.epoch, waiting ? waiting->encode() : Bytes());
    parts_.tables.release(record.name.vhost);
}

void OwnWills::update(const ClientName& name, std::uint64_t epoch, const Bytes& value) {
    const auto on_written = [this, update = Update{name, epoch, value}](bool is_written) {
        // A rejection does not tell whether the record is another one, or the table was unavailable.
        if (!is_written) retries_.push_back(update);
    };
    parts_.tables.write(name.vhost, entry(name.id, epoch, value, kWillUpdateType), on_written);
}

void OwnWills::retry(const Update& one) {
    if (!parts_.session_table(one.name.vhost)) return;
    read_epoch(one.name, [this, one](std::optional<std::uint64_t> epoch) {
        if (!epoch)
            retries_.push_back(one);
        else if (epoch == one.epoch)
            update(one.name, one.epoch, one.value);
        else if (one.creates && epoch < one.epoch)
            parts_.tables.write(
                one.name.vhost, entry(one.name.id, one.epoch, one.value, kEndedWillType), nullptr);
    });
}

void OwnWills::on_tick() {
    if (parts_.tables.is_stopping()) return retries_.clear();
    check_token();
    std::erase_if(reading_leaders_, [this](auto& one) { return !parts_.session_table(one.first); });
    for (const Update& one : std::exchange(retries_, {})) retry(one);
}

std::uint64_t OwnWills::token_of(cluster::NodeId node) const {
    if (!parts_.is_clustered()) return node.value() == 0 ? token_ : 0;
    const auto& all = parts_.topology().global_parameters();
    const auto found = all.find(process_token_name(node));
    return found == all.end() ? 0 : parse_number<std::uint64_t>(found->second).value_or(0);
}

bool OwnWills::is_orphan(const StoredWill& will) const {
    return will.process != token_of(cluster::NodeId(will.node));
}

void OwnWills::check_token() {
    const std::uint64_t known = token_of(parts_.topology().node());
    if (known == token_ || is_setting_token_) return;
    for (const auto& [key, record] : records_)
        if (record.process != 0) parts_.notify(record.client, Notice::node_was_lost);
    token_ = 0;
    // An earlier process of this node has left the token.
    if (known != 0) set_token(0);
}

void OwnWills::set_token(std::uint64_t token) {
    Bytes name = process_token_name(parts_.topology().node());
    ChangeDefinitions change;
    if (token == 0)
        change.commands.emplace_back(DeleteGlobalParameter{std::move(name)});
    else
        change.commands.emplace_back(PutGlobalParameter{std::move(name), std::to_string(token)});
    is_setting_token_ = true;
    parts_.change(std::move(change), [this, token](bool is_done) {
        is_setting_token_ = false;
        if (is_done) {
            token_ = token;
            return write_unstored();
        }
        for (const auto& [key, will] : unstored_)
            parts_.notify(records_.at(key).client, Notice::will_not_stored);
    });
}

}  // namespace lvt::broker::mqtt
