#include "cluster/discovery/registration.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::discovery {
namespace {

/// This many tries per interval leave time for another after several failed renewals.
constexpr int kTriesPerInterval = 5;
constexpr Milliseconds kTryIntervalMin{1000};
constexpr Milliseconds kFailureLogInterval{60'000};
/// If a mechanism needs no renewals, this interval determines how often a failed registration is
/// retried.
constexpr Milliseconds kWithoutRenewals{30'000};

}  // namespace

std::string_view marked_cluster(std::string_view mark) { return mark.substr(0, mark.find(' ')); }

Registration::Registration(PeerDiscovery& mechanism, bool wanted, LogSink& log)
    : mechanism_(mechanism), wanted_(wanted && mechanism.supports_registration()), log_(log) {}

Milliseconds Registration::interval() const {
    return mechanism_.maintenance_interval().value_or(kWithoutRenewals);
}

Milliseconds Registration::retry_interval() const {
    return std::max(kTryIntervalMin, interval() / kTriesPerInterval);
}

DiscoveryResult<void> Registration::begin(Milliseconds now) {
    if (!wanted_ || registered_) return {};
    DiscoveryResult<void> done = mechanism_.register_node();
    registered_ = done.has_value();
    begun_ = true;
    due_ = now + (registered_ ? interval() : retry_interval());
    if (!registered_) return done;
    log_.log(LogLevel::info, "cluster: registered with {}", mechanism_.name());
    if (!mechanism_.maintenance_interval()) due_.reset();
    return {};
}

void Registration::renew(Milliseconds now) {
    if (!begun_) return;
    DiscoveryResult<void> done = registered_ ? mechanism_.maintain() : begin(now);
    if (done.has_value()) {
        due_.reset();
        if (mechanism_.maintenance_interval()) due_ = now + interval();
        done = renew_mark();
    } else {
        due_ = now + retry_interval();
    }
    if (done.has_value())
        last_error_.clear();
    else if (done.error().failure != Failure::cancelled)
        log_failure(now, done.error());
}

DiscoveryResult<void> Registration::renew_mark() {
    if (mark_.empty() || !keeps_marks()) return {};
    DiscoveryResult<std::optional<std::string>> found = mechanism_.read_mark();
    DiscoveryResult<std::string> there{std::string()};
    if (found.has_error())
        there = std::move(found).error();
    else
        there = found->has_value() ? **std::move(found) : mechanism_.create_mark(mark_);
    if (there.has_error()) {
        // A node that may not write the mark does not try again.
        if (there.error().is_denied()) mark_.clear();
        return std::move(there).error();
    }
    if (marked_cluster(*there) == marked_cluster(mark_)) return {};
    return transient(
        fmt::format(
            "the mark there is of cluster {0}, and this node belongs to {1}: new nodes wait for "
            "{0} "
            "until 'leveret ctl forget_cluster {0}' declares it permanently lost",
            marked_cluster(*there),
            marked_cluster(mark_)));
}

/// Logs the error. The same error is logged at most once per minute.
void Registration::log_failure(Milliseconds now, const DiscoveryError& error) {
    if (error.message == last_error_ && now < silent_until_) return;
    last_error_ = error.message;
    silent_until_ = now + kFailureLogInterval;
    log_.log(LogLevel::warning, "cluster: registration: {}", error.message);
}

void Registration::end() {
    due_.reset();
    if (!std::exchange(begun_, false)) return;
    registered_ = false;
    const auto done = mechanism_.unregister_node();
    if (done.has_value()) return;
    const bool silent = done.error().failure == Failure::cancelled;
    log_.log(
        LogLevel::warning,
        "cluster: not unregistered: {}",
        silent ? fmt::format("{} does not answer", mechanism_.name()) : done.error().message);
}

}  // namespace lvt::discovery
