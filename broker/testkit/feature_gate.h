// FeatureGate knows the features that Leveret has and that the profile's RabbitMQ lacks. In a strict
// profile it turns them off, and otherwise it warns of each one once.
#pragma once

#include "broker/core/api/metadata_command.h"
#include "broker/core/queue/queue_entry.h"
#include "broker/testkit/kit_options.h"

#include <functional>
#include <mutex>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

namespace lvt::testkit {

/// These name what may make a test pass here and fail in production. Any thread may use it.
class Warnings {
public:
    /// `show` gets each warning once. It may be null.
    explicit Warnings(std::function<void(const Bytes&)> show) : show_(std::move(show)) {}

    /// Does nothing if there is a warning about this subject already.
    void add(const Bytes& subject, const Bytes& text) {
        const std::lock_guard lock(mutex_);
        if (!subjects_.insert(subject).second) return;
        texts_.push_back(text);
        if (show_) show_(text);
    }
    std::vector<Bytes> all() const {
        const std::lock_guard lock(mutex_);
        return texts_;
    }

private:
    const std::function<void(const Bytes&)> show_;
    mutable std::mutex mutex_;
    std::set<Bytes> subjects_;
    std::vector<Bytes> texts_;
};

/// Any thread may use it.
class FeatureGate {
public:
    /// `warnings` must outlive it.
    FeatureGate(Profile profile, Warnings& warnings)
        : profile_(std::move(profile)), warnings_(warnings) {}

    bool is_strict() const { return profile_.is_strict; }
    /// Returns why the definition is rejected, or an empty string.
    Bytes check(const broker::MetadataCommand& command) const;
    /// Turns off the settings whose arguments RabbitMQ would ignore.
    void adjust(broker::QueueEntry& queue) const;
    /// The node that leads this queue is about to go down, or to lose its links.
    void note_failover(const broker::QueueEntry& queue) const;

private:
    /// Returns the reason if the feature is off, or else an empty string. `plugin` provides the
    /// feature, and is empty if no plugin does.
    Bytes use(const Bytes& feature, std::string_view plugin = {}) const;
    Bytes use_exchange_type(ByteView type) const;
    Bytes use_policy_key(ByteView key) const;

    const Profile profile_;
    Warnings& warnings_;
};

}  // namespace lvt::testkit
