#include "broker/testkit/nodes.h"

namespace lvt::testkit {

void Nodes::attach(NodeProbe& probe) {
    const std::lock_guard lock(mutex_);
    running_[++last_key_] = &probe;
    known_.insert(probe.node());
}

void Nodes::detach(const NodeProbe& probe) {
    const std::lock_guard lock(mutex_);
    std::erase_if(running_, [&](const auto& one) { return one.second == &probe; });
    changed_.notify_all();
}

std::size_t Nodes::size() const {
    const std::lock_guard lock(mutex_);
    return known_.size();
}

void Nodes::set_isolated(unsigned node, bool isolated) {
    const std::lock_guard lock(mutex_);
    if (isolated)
        isolated_.insert(node);
    else
        isolated_.erase(node);
}

bool Nodes::is_isolated(unsigned node) const {
    const std::lock_guard lock(mutex_);
    return isolated_.contains(node);
}

void Nodes::for_each(const std::function<void(NodeProbe&)>& action) {
    std::unique_lock lock(mutex_);
    for (auto at = running_.begin(); at != running_.end();) {
        const std::uint64_t key = at->first;
        NodeProbe* const probe = at->second;
        bool done = false;
        // The handler never runs after detach(), so it may refer to these variables.
        probe->post([&, probe] {
            action(*probe);
            const std::lock_guard finishing(mutex_);
            done = true;
            changed_.notify_all();
        });
        changed_.wait(lock, [&] { return done || !running_.contains(key); });
        at = running_.upper_bound(key);
    }
}

void Nodes::pause(Milliseconds duration) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, duration, [this] { return closed_; });
}

void Nodes::close() {
    const std::lock_guard lock(mutex_);
    closed_ = true;
    changed_.notify_all();
}

bool Nodes::is_closed() const {
    const std::lock_guard lock(mutex_);
    return closed_;
}

}  // namespace lvt::testkit
