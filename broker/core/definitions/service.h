// Service: a node of a cluster handles its clients' input and runs its queues only while it has a
// lease from the leader of the definitions (cluster/node/leases.h).
//
// Without a lease the node pauses: it keeps the input that it has read, and reads no more. If the
// pause lasts, it leaves service: it closes all its connections and drops their commands. By then
// no other node accepts what it has sent, so no command takes effect after its client has learned
// of the failure. With its next lease, it enters service again. An expelled node takes no lease
// until it has left service.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/definitions/service_list.h"

#include <deque>
#include <optional>

namespace lvt::broker {

class ClusterChanges;
class FlowControl;
class Peers;
class Sessions;

inline constexpr const char* kOutOfService = "this node does not reach a majority of its cluster";

class ServiceListener {
public:
    /// The node has closed its connections, and must drop what it still has to send for them.
    virtual void on_left_service() = 0;

protected:
    ~ServiceListener() = default;
};

class Service {
public:
    /// A node without a lease pauses for this long before it leaves service.
    static constexpr Milliseconds kPauseMax{7000};

    Service(
        CoreContext& core, Sessions& sessions, Peers& peers, FlowControl& flow_control,
        ClusterChanges& changes, ServiceListener& listener)
        : core_(core),
          sessions_(sessions),
          peers_(peers),
          flow_control_(flow_control),
          changes_(changes),
          listener_(listener) {}

    /// Leaves service if that is due. It must precede any input, because the node may have hung.
    void check();
    /// Returns true, and takes the commands, if the node pauses.
    bool hold(LaneIndex lane, CommandBatch& batch);
    void on_joined();
    /// See Core::on_lease().
    bool on_lease(Milliseconds until);
    /// Acts on the expulsions and entries that the definitions have got.
    void on_definitions();
    void expel(ClusterNode lost);
    bool is_listed() const { return token_ != 0 && is_listed_; }
    std::optional<Milliseconds> next_deadline() const;

private:
    bool has_lost_lease() const { return core_.now.monotonic - kPauseMax >= lease_until_; }
    void enter();
    void leave();
    void run_held_commands();

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    FlowControl& flow_control_;
    ClusterChanges& changes_;
    ServiceListener& listener_;
    Milliseconds lease_until_ = Milliseconds::max();
    bool has_joined_ = false;
    /// This is ServiceEntry::token, or 0 until the node asks to enter service.
    std::uint64_t token_ = 0;
    /// The entry with that token has been applied.
    bool is_listed_ = false;
    /// That entry has been removed again.
    bool is_expelled_ = false;
    /// This is the number of its proposal.
    std::uint64_t entry_proposal_ = 0;
    ServiceList list_;
    std::deque<std::pair<LaneIndex, LaneCommand>> held_;
};

}  // namespace lvt::broker
