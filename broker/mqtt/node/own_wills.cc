#include "broker/mqtt/node/own_wills.h"

#include "broker/core/api/tables.h"
#include "broker/core/queue/key_table.h"
#include "protocol/amqp/properties.h"

namespace lvt::broker::mqtt {

OwnWills::OwnWills(ServiceParts& parts) : parts_(parts), own_token_(parts.random.next() | 1U) {}

MessagePtr OwnWills::entry(
    ByteView client_id, std::uint64_t stamp, ByteView value, ShortView type) {
    amqp::PropertiesBuilder builder;
    builder.set_timestamp(stamp);
    if (!ByteView(type).empty()) builder.set_text(amqp::property::kType, type);
    const Bytes properties = builder.build();
    const Bytes key = StoredWill::key_of(client_id);
    return MessageBuilder::build(
        parts_.tables.pool(),
        {kSessionTable, ShortView::asserted(key), properties, value.size()},
        value);
}

std::uint64_t OwnWills::write(
    const ClientName& name, const StoredWill& will, TableClient::Done done) {
    const std::uint64_t noise = parts_.random.next() >> (64 - kWillStampRandomBits);
    last_stamp_ = std::max(last_stamp_ + 1, parts_.message_ms() << kWillStampRandomBits | noise);
    parts_.tables.write(name.vhost, entry(name.id, last_stamp_, will.encode()), std::move(done));
    return last_stamp_;
}

void OwnWills::store(const ClientName& name, const ClientAddress& client, StoredWill will) {
    parts_.tables.hold(name.vhost);
    will.node = parts_.topology().node().value();
    will.process = token_of(parts_.topology().node());
    const std::uint64_t stamp = write(name, will, [this, client](bool is_stored) {
        parts_.notify(client, is_stored ? Notice::will_stored : Notice::will_not_stored);
    });
    records_[key_of(client)] = {name, stamp};
}

void OwnWills::cancel(const ClientName& name, const ClientAddress& client) {
    if (!parts_.session_table(name.vhost)) return;
    const Queue* const table = parts_.led_session_table(name.vhost);
    if (table && !table->table->find(StoredWill::key_of(name.id))) return;
    cancels_[key_of(client)] = nullptr;
    parts_.tables.write(name.vhost, entry(name.id, 0, {}), [this, client](bool /*was_there*/) {
        if (const Done done = std::move(cancels_.extract(key_of(client)).mapped())) done();
    });
}

void OwnWills::finish(const ClientAddress& client, std::optional<StoredWill> waiting, Done done) {
    if (const auto cancel = cancels_.find(key_of(client)); cancel != cancels_.end()) {
        cancel->second = std::move(done);
        return;
    }
    const auto found = records_.extract(key_of(client));
    if (found.empty()) return done();
    const Record& record = found.mapped();
    if (waiting) waiting->due_ms = parts_.message_ms() + std::uint64_t{waiting->delay_s} * 1000;
    update(record.name, record.stamp, waiting ? waiting->encode() : Bytes(), std::move(done));
    parts_.tables.release(record.name.vhost);
}

void OwnWills::update(const ClientName& name, std::uint64_t stamp, const Bytes& value, Done done) {
    auto on_written =
        [this, update = Update{name, stamp, value}, done = std::move(done)](bool is_written) {
            // A rejection does not tell whether the record is another one, or the table was unavailable.
            if (!is_written) retries_.push_back(update);
            done();
        };
    parts_.tables.write(
        name.vhost, entry(name.id, stamp, value, kWillUpdateType), std::move(on_written));
}

void OwnWills::retry(const Update& one) {
    if (!parts_.session_table(one.name.vhost)) return;
    const auto is_there = std::make_shared<bool>(false);
    const auto visit = [is_there, stamp = one.stamp](const Message& record) {
        *is_there = amqp::Properties(record.properties()).timestamp() == stamp;
        return false;
    };
    const auto go_on = [this, one, is_there](bool is_read) {
        if (!is_read)
            retries_.push_back(one);
        else if (*is_there)
            update(one.name, one.stamp, one.value, [] {});
    };
    parts_.tables.read(
        one.name.vhost, kSessionTable, StoredWill::key_of(one.name.id), {}, visit, go_on);
}

void OwnWills::on_tick() {
    if (parts_.tables.is_stopping()) return retries_.clear();
    for (const Update& one : std::exchange(retries_, {})) retry(one);
}

std::uint64_t OwnWills::token_of(cluster::NodeId node) const {
    if (!parts_.is_clustered()) return own_token_;
    const auto found = parts_.in_service.find(node);
    return found == parts_.in_service.end() ? 0 : found->second.token;
}

bool OwnWills::is_orphan(const StoredWill& will) const {
    return will.process == 0 || will.process != token_of(cluster::NodeId(will.node));
}

}  // namespace lvt::broker::mqtt
