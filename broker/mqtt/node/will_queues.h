// WillQueues converts the delayed wills that versions up to 0.5.0 have stored as messages.
//
// Such a will waits in a queue of its own, which would dead-letter it even if its client came back.
// So the queue's leader claims the client ID, writes the will's record, and deletes the queue. If a
// step fails, the queue stays, and still publishes the will.
#pragma once

#include "broker/mqtt/node/client_registry.h"
#include "broker/mqtt/node/own_wills.h"

namespace lvt::broker::mqtt {

class WillQueues {
public:
    /// Finds the queues in the recovered definitions. Later ones belong to their users.
    WillQueues(ServiceParts& parts, OwnWills& own, ClientRegistry& registry);

    void on_tick();
    /// Returns false if the claim is not for a conversion.
    bool on_claim(const Bytes& key, bool is_admitted);

private:
    struct Found {
        storage::QueueUid uid;
        Bytes queue;
        Bytes routing_key;
        std::uint32_t delay_s = 0;
        /// The conversion has the claim of the client ID.
        bool is_claimed = false;
    };

    void read_will(const Bytes& key, const Found& found);
    void store_unless_replaced(const Bytes& key, const Found& found, const StoredWill& will);
    void finish(const Bytes& key, const Found& found, bool deletes);

    ServiceParts& parts_;
    OwnWills& own_;
    ClientRegistry& registry_;
    // The key of both is that of a ClientName.
    std::map<Bytes, Found> waiting_;
    std::map<Bytes, Found> claiming_;
};

}  // namespace lvt::broker::mqtt
