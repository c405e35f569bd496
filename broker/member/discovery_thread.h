// DiscoveryThread: a mechanism of peer discovery on a thread of its own, since its calls block. It registers the node before it lists, and keeps
// registration and mark alive (cluster/discovery/registration.h).
#pragma once

#include "cluster/discovery/registration.h"
#include "protocol/base/clock.h"

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

namespace lvt::broker {

class DiscoveryThread {
public:
    struct Listing {
        discovery::PeerList peers;
        /// Of a cluster that was founded with this service's help, until this node belongs to one.
        std::optional<std::string> mark;
    };
    // Receivers are called on this thread, and post it on. Nobody is told once it stops.
    using Listed = std::function<void(discovery::DiscoveryResult<Listing>)>;
    using Peers = std::function<void(discovery::DiscoveryResult<discovery::PeerList>)>;
    using Marked = std::function<void(discovery::DiscoveryResult<std::string>)>;

    DiscoveryThread(
        std::unique_ptr<discovery::PeerDiscovery> mechanism, bool registers, Listed listed,
        const Clock& clock, LogSink& log);
    /// As stop().
    ~DiscoveryThread();

    void start();
    /// Whether clusters leave a mark at the service.
    [[nodiscard]] bool keeps_marks() const { return registration_.keeps_marks(); }

    // Any thread.

    /// Asks once, as soon as what is under way is done.
    void list();
    /// The same for somebody else.
    void list_for(Peers listed);
    /// Writes the mark unless there is one; tells the one that is there then.
    void create_mark(std::string mark, Marked done);
    /// The node belongs to this mark's cluster from now on.
    void keep_mark(std::string mark);
    /// Removes the mark if it is of this cluster; tells whose it was, nobody's where it is empty.
    void forget_mark(std::string cluster, Marked done);
    /// The node has no part in anything any more.
    void withdraw();

    /// Ends what is under way, and unregisters. Nobody is asked after it.
    void begin_stop();
    /// The same, and ends the thread. A service that has not let the node go after `farewell` is left alone: the registration expires there, or the
    /// next start finds it.
    void stop(Milliseconds farewell = kFarewell);

    static constexpr Milliseconds kFarewell{1'800};

private:
    using Task = std::function<void()>;

    void add(Task task);
    void run();
    void serve();
    bool is_stopping();
    void tell(discovery::DiscoveryResult<Listing> listing);
    discovery::DiscoveryResult<Listing> list_once();
    discovery::DiscoveryResult<std::string> remove_mark_of(const std::string& cluster);

    const std::unique_ptr<discovery::PeerDiscovery> mechanism_;
    const Listed listed_;
    const Clock& clock_;
    // Of the thread.
    discovery::Registration registration_;
    bool member_ = false;

    std::thread thread_;
    std::mutex mutex_;
    std::condition_variable changed_;
    bool wanted_ = false;      // guarded by mutex_
    std::vector<Task> tasks_;  // guarded by mutex_
    bool stopping_ = false;    // guarded by mutex_
    bool ended_ = false;       // guarded by mutex_
};

}  // namespace lvt::broker
