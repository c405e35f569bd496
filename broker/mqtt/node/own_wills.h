// OwnWills keeps the records of the wills of this node's connections in the session table.
//
// Only the holder of a client ID's claim writes its record, and it keeps the claim until the table
// has answered. A change that has failed is tried again later, but only on the very same record.
//
// A record names the token with which its node is in service (core/definitions/service_list.h).
// Once that token is gone, so is the connection, and the table's leader publishes the will.
#pragma once

#include "broker/mqtt/mapping/names.h"
#include "broker/mqtt/node/service_parts.h"

#include <tuple>

namespace lvt::broker::mqtt {

/// A record's stamp is the message clock at its CONNECT, followed by this many random bits.
inline constexpr int kWillStampRandomBits = 20;

class OwnWills {
public:
    using Done = std::function<void()>;

    explicit OwnWills(ServiceParts& parts);

    // See Host for these three.
    void store(const ClientName& name, const ClientAddress& client, StoredWill will);
    void cancel(const ClientName& name, const ClientAddress& client);
    /// Calls `done`, perhaps at once, when the table has answered the connection's writes.
    void finish(const ClientAddress& client, std::optional<StoredWill> waiting, Done done);

    /// Writes a new record, and returns its stamp. `done` learns whether it is stored.
    std::uint64_t write(const ClientName& name, const StoredWill& will, TableClient::Done done);
    /// Replaces the record with this stamp, or erases it if `value` is empty. It tries until the
    /// record has changed, and calls `done` after the first try.
    void update(const ClientName& name, std::uint64_t stamp, const Bytes& value, Done done);
    /// Returns true if the node that wrote the record has left service since.
    bool is_orphan(const StoredWill& will) const;

    void on_tick();
    bool needs_tick() const { return !retries_.empty(); }

private:
    using ClientKey = std::tuple<LaneIndex, std::uint32_t, std::uint32_t>;
    struct Record {
        ClientName name;
        std::uint64_t stamp = 0;
    };
    struct Update {
        ClientName name;
        std::uint64_t stamp = 0;
        Bytes value;
    };

    static ClientKey key_of(const ClientAddress& client) {
        return {client.lane, client.session.slot, client.session.epoch};
    }
    MessagePtr entry(ByteView client_id, std::uint64_t stamp, ByteView value, ShortView type = {});
    void retry(const Update& one);
    std::uint64_t token_of(cluster::NodeId node) const;

    ServiceParts& parts_;
    /// A single broker has this token until its process ends.
    const std::uint64_t own_token_;
    std::map<ClientKey, Record> records_;
    /// The erasures of these connections have no answer yet. The function is null before finish().
    std::map<ClientKey, Done> cancels_;
    std::vector<Update> retries_;
    std::uint64_t last_stamp_ = 0;
};

}  // namespace lvt::broker::mqtt
