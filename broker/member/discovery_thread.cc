#include "broker/member/discovery_thread.h"

#include "storage/named_thread.h"

namespace lvt::broker {

using discovery::DiscoveryResult;
using discovery::PeerList;

DiscoveryThread::DiscoveryThread(
    std::unique_ptr<discovery::PeerDiscovery> mechanism, bool registers, Listed listed,
    const Clock& clock, LogSink& log)
    : mechanism_(std::move(mechanism)),
      listed_(std::move(listed)),
      clock_(clock),
      registration_(*mechanism_, registers, log) {}

DiscoveryThread::~DiscoveryThread() { stop(); }

void DiscoveryThread::start() {
    thread_ = named_thread("discovery", [this] { run(); });
}

void DiscoveryThread::list() {
    const std::lock_guard lock(mutex_);
    wanted_ = true;
    changed_.notify_all();
}

void DiscoveryThread::add(Task task) {
    const std::lock_guard lock(mutex_);
    tasks_.push_back(std::move(task));
    changed_.notify_all();
}

void DiscoveryThread::list_for(Peers listed) {
    add([this, listed = std::move(listed)] { listed(mechanism_->list()); });
}

void DiscoveryThread::create_mark(std::string mark, Marked done) {
    add([this, mark = std::move(mark), done = std::move(done)] {
        done(mechanism_->create_mark(mark));
    });
}

void DiscoveryThread::keep_mark(std::string mark) {
    add([this, mark = std::move(mark)] {
        member_ = true;
        registration_.keep_mark(mark);
    });
}

void DiscoveryThread::forget_mark(std::string cluster, Marked done) {
    add([this, cluster = std::move(cluster), done = std::move(done)] {
        done(remove_mark_of(cluster));
    });
}

void DiscoveryThread::withdraw() {
    add([this] { registration_.end(); });
}

void DiscoveryThread::begin_stop() {
    {
        const std::lock_guard lock(mutex_);
        if (std::exchange(stopping_, true)) return;
    }
    changed_.notify_all();
    mechanism_->cancel();
}

void DiscoveryThread::stop(Milliseconds farewell) {
    if (!thread_.joinable()) return;
    begin_stop();
    {
        std::unique_lock lock(mutex_);
        if (!changed_.wait_for(lock, farewell, [this] { return ended_; })) {
            lock.unlock();
            mechanism_->cancel();
        }
    }
    thread_.join();
}

void DiscoveryThread::run() {
    serve();
    registration_.end();
    const std::lock_guard lock(mutex_);
    ended_ = true;
    changed_.notify_all();
}

bool DiscoveryThread::is_stopping() {
    const std::lock_guard lock(mutex_);
    return stopping_;
}

void DiscoveryThread::serve() {
    std::unique_lock lock(mutex_);
    while (true) {
        const auto is_due = [this] { return wanted_ || stopping_ || !tasks_.empty(); };
        const std::optional<Milliseconds> renewal = registration_.deadline();
        if (renewal)
            changed_.wait_for(lock, *renewal - clock_.now().monotonic, is_due);
        else
            changed_.wait(lock, is_due);
        if (stopping_) return;
        const bool wanted = std::exchange(wanted_, false);
        const std::vector<Task> tasks = std::exchange(tasks_, {});
        lock.unlock();
        // First: whoever asks all the time does not keep it from being done.
        if (const Milliseconds now = clock_.now().monotonic; renewal && now >= *renewal)
            registration_.renew(now);
        if (wanted && !is_stopping()) tell(list_once());
        for (const Task& task : tasks) {
            if (!is_stopping()) task();
        }
        lock.lock();
    }
}

/// Where the thread stops, nothing has failed.
void DiscoveryThread::tell(DiscoveryResult<Listing> listing) {
    if (listing.has_value() || listing.error().failure != discovery::Failure::cancelled)
        listed_(std::move(listing));
}

DiscoveryResult<DiscoveryThread::Listing> DiscoveryThread::list_once() {
    LVT_TRY(registration_.begin(clock_.now().monotonic));
    DiscoveryResult<PeerList> peers = mechanism_->list();
    if (peers.has_error()) return std::move(peers).error();
    Listing out{*std::move(peers), {}};
    if (member_ || !keeps_marks()) return out;
    DiscoveryResult<std::optional<std::string>> mark = mechanism_->read_mark();
    if (mark.has_value())
        out.mark = *std::move(mark);
    else if (!mark.error().is_denied())
        return std::move(mark).error();
    // Without the right to read it there is none; founding a cluster says so.
    return out;
}

DiscoveryResult<std::string> DiscoveryThread::remove_mark_of(const std::string& cluster) {
    LVT_TRY_ASSIGN(std::optional<std::string> found, mechanism_->read_mark());
    if (!found.has_value()) return std::string();
    const std::string there(discovery::marked_cluster(*found));
    if (there != cluster) return there;
    LVT_TRY_ASSIGN(bool removed, mechanism_->remove_mark(*found));
    if (!removed) return discovery::transient("another one has changed the mark just now");
    return there;
}

}  // namespace lvt::broker
