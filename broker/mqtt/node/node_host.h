// NodeHost is the Host of a node's MQTT sessions. It does no I/O: all of its work runs on the core's
// thread, as turns of the core.
#pragma once

#include "broker/mqtt/node/due_wills.h"
#include "broker/mqtt/node/exchange_watch.h"
#include "broker/mqtt/node/will_queues.h"

#include <atomic>
#include <mutex>

namespace lvt::broker::mqtt {

class NodeHost final : public Host {
public:
    struct Hooks {
        /// Runs the function as a later turn of the core. Any thread may call it.
        std::function<void(std::function<void(Core&, Time)>)> call;
        std::function<void(LaneIndex, LaneEffect)> give;
        /// Passes commands of the host's own lane to a later turn.
        std::function<void(CommandBatch)> submit;
        std::function<void(AdminRequest, std::function<void(AdminReply)>)> administer;
        /// Asks for on_timer() at this monotonic time or earlier.
        std::function<void(Milliseconds)> arm;
    };

    /// The core must have recovered. The host's sessions take their lane's slots from `first_slot` on.
    NodeHost(
        Core& core, const MqttConfig& config, Random& random, LogSink& log, Hooks hooks,
        std::uint32_t first_slot = 0);
    virtual ~NodeHost() = default;

    void check_user(Bytes key, ClientAddress client, Bytes user) override;
    void claim(Bytes key, ClientAddress client, Bytes user, bool is_generated) override;
    void release(Bytes key, ClientAddress client, std::optional<StoredWill> waiting) override;
    void store_will(Bytes key, ClientAddress client, StoredWill will) override;
    void cancel_will(Bytes key, ClientAddress client) override;
    void check_group(Bytes key, ClientAddress client, Bytes filter) override;
    bool has_paused(Milliseconds since, Milliseconds now) const override;
    std::optional<Bytes> mapped_vhost(ByteView parameter, ByteView name) const override;
    bool is_clustered() const override { return is_clustered_; }

    // The core's thread may call the following functions within a turn.

    /// Takes the effects of the host's own lane.
    void on_effects(EffectBatch& effects);
    void on_relayed(const Relayed& relayed);
    /// It must be called after each change of the topology, and once at the start.
    void on_change();
    void on_timer();
    /// Lets `work` use the tables in a later turn.
    void with_tables(std::function<void(ServiceParts&)> work);

private:
    struct Mapping {
        /// Only the core's thread uses this copy of the parameter.
        Bytes json;
        std::map<Bytes, Bytes, std::less<>> vhosts;
    };

    void run(std::function<void()> work);
    void follow_service();
    void tick();
    void arm(Milliseconds time);
    void notify(const ClientAddress& client, Notice notice) const;
    void read_mapping(ByteView parameter, Mapping& mapping);

    Core& core_;
    const Hooks hooks_;
    ServiceParts parts_;
    const bool is_clustered_ = parts_.is_clustered();
    ClientRegistry registry_;
    std::size_t group_searches_ = 0;
    OwnWills own_wills_{parts_};
    WillRights will_rights_{parts_};
    DueWills due_wills_{parts_, own_wills_, will_rights_, registry_};
    WillQueues will_queues_{parts_, own_wills_, registry_};
    ExchangeWatch exchange_watch_{parts_, registry_};
    /// ServiceParts::in_service is from the definitions up to this index.
    std::uint64_t followed_index_ = 0;
    std::optional<Milliseconds> next_tick_;
    /// These are the monotonic times of the last tick, and of the first tick after the last pause.
    std::atomic<Milliseconds> last_tick_{Milliseconds::max()};
    std::atomic<Milliseconds> resumed_at_{Milliseconds::min()};
    /// It guards Mapping::vhosts.
    mutable std::mutex mutex_;
    Mapping by_port_;
    Mapping by_certificate_;
};

}  // namespace lvt::broker::mqtt
