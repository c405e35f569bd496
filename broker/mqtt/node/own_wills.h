// OwnWills keeps the records of the wills of this node's connections in the session table.
//
// A record names the token of this process (core/definitions/service_list.h). Once that token is
// gone, the table's leader publishes the will. If this process is still alive then, it ends the
// connection, so that the client connects again and does not stay marked as offline.
#pragma once

#include "broker/mqtt/mapping/names.h"
#include "broker/mqtt/node/service_parts.h"

#include <tuple>

namespace lvt::broker::mqtt {

class OwnWills {
public:
    explicit OwnWills(ServiceParts& parts);

    // See Host for these four.
    void store(const ClientName& name, const ClientAddress& client, StoredWill will);
    void cancel(const ClientName& name);
    void check(const ClientAddress& client);
    void finish(const ClientAddress& client, std::optional<StoredWill> waiting);

    /// Replaces the record with this epoch, or erases it if `value` is empty. It tries until the
    /// record has changed.
    void update(const ClientName& name, std::uint64_t epoch, const Bytes& value);
    /// Returns true if the process that wrote the record has ended, or was lost to the cluster.
    bool is_orphan(const StoredWill& will) const;

    void on_tick();
    bool needs_tick() const { return !retries_.empty(); }

private:
    using ClientKey = std::tuple<LaneIndex, std::uint32_t, std::uint32_t>;
    struct Record {
        ClientName name;
        ClientAddress client;
        std::uint64_t epoch = 0;
        /// It is 0 until the record is sent to the table.
        std::uint64_t process = 0;
        /// This table has confirmed the record.
        storage::QueueUid table = {};
        bool is_being_written = false;
        bool is_retained = false;
        /// Until this time, the connection is the newest one, whatever the epoch in the table says.
        Milliseconds newest_until{0};
        /// The check began at this time of the message clock. It is 0 before that.
        std::uint64_t ended_ms = 0;
    };
    struct Update {
        ClientName name;
        std::uint64_t epoch = 0;
        Bytes value;
        /// The table may never have got the record.
        bool creates = false;
    };

    static ClientKey key_of(const ClientAddress& client) {
        return {client.lane, client.session.slot, client.session.epoch};
    }
    MessagePtr entry(ByteView client_id, std::uint64_t epoch, ByteView value, ShortView type = {});
    /// `done` gets the epoch of the record, which is 0 if there is none. It gets nothing after a failure.
    void read_epoch(const ClientName& name, std::function<void(std::optional<std::uint64_t>)> done);
    void write(Record& record, StoredWill will);
    void answer_store(const Record& record, Notice notice);
    /// Writes the record again with a higher epoch, if the table has rejected it for its epoch.
    void overtake(const Record& rejected);
    void write_unstored();
    void retry(const Update& one);
    std::uint64_t token_of(cluster::NodeId node) const;
    void check_token();
    void set_token(std::uint64_t token);

    ServiceParts& parts_;
    std::map<ClientKey, Record> records_;
    /// In a cluster, it is 0 until the others know it.
    std::uint64_t token_ = 0;
    bool is_setting_token_ = false;
    /// The table has not confirmed the wills of these records yet.
    std::map<ClientKey, StoredWill> unstored_;
    std::vector<Update> retries_;
    std::uint64_t last_epoch_ = 0;
    /// This many checks wait for the table.
    std::size_t checks_ = 0;
    /// The table of each virtual host has answered a read after this many changes of its leader.
    std::map<Bytes, std::uint64_t> reading_leaders_;
};

}  // namespace lvt::broker::mqtt
