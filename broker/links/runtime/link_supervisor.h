// LinkSupervisor starts and stops the links that the topology asks for. In a cluster, the leader
// of the metadata group gives each link an owner, and a node runs the links that it owns.
//
// Links run on one thread, which exists only while this node runs a link.
#pragma once

#include "broker/config/host/machine.h"
#include "broker/core/api/admin_request.h"
#include "broker/links/runtime/link_status.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/owned_fd.h"

#include <functional>
#include <memory>

namespace lvt::broker {

class Core;
class CoreThread;
struct LinkPlan;

/// This is what a node knows of its cluster at one moment.
struct LinkMembers {
    struct Member {
        cluster::NodeId id;
        std::string name;
        /// It is reachable and accepts clients.
        bool available = false;
    };
    /// This node is included.
    std::vector<Member> members;
    bool leads = false;
    /// This node reaches the leader, or leads and reaches a majority.
    bool has_majority = false;
    /// This node is connected to a majority of the voters, so a leader can be elected.
    bool reaches_voters = false;
};

/// All members but the destructor and stop() run on the core's thread.
class LinkSupervisor {
public:
    using Statuses = std::function<void(std::vector<LinkStatus>)>;

    struct Parts {
        Core& core;
        CoreThread& thread;
        const Clock& clock;
        LogSink& log;
        std::string node_name;
        /// Returns the memory watermark in bytes, or 0 if there is none.
        std::function<std::uint64_t()> watermark = nullptr;
        /// The links that exist at the start would take messages from the original broker's peers,
        /// so each waits for a restart or a change.
        bool inspects_backup = false;
        /// Returns the links of all kinds.
        std::function<std::vector<LinkPlan>()> plan = nullptr;
        /// Returns whether this node accepts clients. If it does not, it runs no link.
        std::function<bool()> is_serving = nullptr;
        /// Gives one end of a socket pair to a lane.
        std::function<void(OwnedFd socket, bool trusted)> serve = nullptr;
        std::function<void(Error)> on_fatal = nullptr;
        /// Waiting links keep their messages in unnamed files here.
        std::string spill_directory = {};
        /// The disk alarm counts this much of those files as free space.
        std::uint64_t spill_allowance_bytes = 0;
        /// See SpillPlace::measure_stated.
        std::function<Volume()> stated_volume = nullptr;
        /// Returns the free bytes below which there may be a disk alarm.
        std::function<std::uint64_t()> disk_alarm_bytes = [] { return 0; };
        // These two are empty without a cluster.
        std::function<LinkMembers()> members = nullptr;
        /// Collects encode_link_statuses(local()) from the other members that reply.
        std::function<void(std::function<void(std::vector<std::string>)>)> ask_others = nullptr;
    };

    explicit LinkSupervisor(Parts parts);
    ~LinkSupervisor();
    LinkSupervisor(const LinkSupervisor&) = delete;
    LinkSupervisor& operator=(const LinkSupervisor&) = delete;

    /// Reports every link of the cluster, sorted by ID. `done` may run within this call.
    void list(Statuses done) const;
    /// Returns the links that this node owns. It adds those that cannot run (`stopped`, or with a
    /// wrong definition) if it is alone or leads, so that each link counts once in a cluster.
    std::vector<LinkStatus> local() const;
    /// Restarts the link on its owner, or starts it if it is `stopped`. The outcome is `done`,
    /// `not_found`, or a refusal with a text. `done` may run within this call.
    void restart(const LinkId& id, std::function<void(AdminReply)> done);

    /// Estimates the memory that this node uses for its links.
    std::uint64_t memory_bytes() const;
    /// Returns the disk space that the bodies of waiting links take.
    std::uint64_t spilled_bytes() const;

    /// Must be called when the topology, the cluster or is_serving() may have changed. It does
    /// its work later, so it may be called within a turn of the core.
    void check();
    /// Shortens the reconnect delays that are running, because the test kit has moved its clock.
    void skip_delays(Milliseconds duration);
    /// Returns true if no link runs or waits for its confirms.
    bool is_idle() const;
    /// Ends all links and their thread. Any thread but the core's may call it.
    void stop();

private:
    class State;
    std::unique_ptr<State> state_;
};

}  // namespace lvt::broker
