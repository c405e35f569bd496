#include "broker/net/io/name_resolver.h"

#include "storage/named_thread.h"

#include <deque>
#include <map>
#include <mutex>
#include <set>
#include <system_error>
#include <thread>
#include <utility>

namespace lvt::broker {

/// The threads share the state, because they may outlive the resolver.
struct NameResolver::State : std::enable_shared_from_this<State> {
    struct Lookup {
        std::vector<Resolved> callbacks;
        std::thread thread;
    };

    State(EventLoop& on, HostLookup with) : look_up(std::move(with)), loop(&on) {}

    void start_queued() {
        while (!queued.empty() && lookups.size() - queued.size() < kLookupsMax) {
            const std::string host = std::move(queued.front());
            queued.pop_front();
            try {
                lookups[host].thread =
                    named_thread("names", [self = shared_from_this(), host] { self->run(host); });
            } catch (const std::system_error&) {
                report(host, {});
            }
        }
    }

    void run(const std::string& host) {
        Result<std::vector<std::string>> found = look_up(host);
        report(host, found.has_value() ? std::move(*found) : std::vector<std::string>());
    }

    void report(const std::string& host, std::vector<std::string> addresses) {
        const std::lock_guard lock(mutex);
        if (!loop) return;
        ended.insert(host);
        loop->post([self = shared_from_this(), host, addresses = std::move(addresses)] {
            self->finish(host, addresses);
        });
    }

    void finish(const std::string& host, const std::vector<std::string>& addresses) {
        auto entry = lookups.extract(host);
        if (!entry) return;
        if (entry.mapped().thread.joinable()) entry.mapped().thread.join();
        {
            const std::lock_guard lock(mutex);
            ended.erase(host);
        }
        start_queued();
        for (const Resolved& done : entry.mapped().callbacks) done(addresses);
    }

    const HostLookup look_up;
    std::map<std::string, Lookup> lookups;
    /// These lookups have no thread yet.
    std::deque<std::string> queued;
    /// It guards the two members below.
    std::mutex mutex;
    /// It is null once the resolver is destroyed.
    EventLoop* loop;
    /// The threads of these lookups no longer block.
    std::set<std::string> ended;
};

NameResolver::NameResolver(EventLoop& loop, HostLookup look_up)
    : state_(std::make_shared<State>(loop, std::move(look_up))) {}

NameResolver::~NameResolver() {
    const std::lock_guard lock(state_->mutex);
    state_->loop = nullptr;
    for (auto& [host, lookup] : std::exchange(state_->lookups, {})) {
        if (!lookup.thread.joinable()) continue;
        if (state_->ended.contains(host))
            lookup.thread.join();
        else
            lookup.thread.detach();
    }
}

void NameResolver::resolve(const std::string& host, Resolved done) {
    const auto [lookup, is_new] = state_->lookups.try_emplace(host);
    lookup->second.callbacks.push_back(std::move(done));
    if (is_new) state_->queued.push_back(host);
    state_->start_queued();
}

}  // namespace lvt::broker
