// ServiceBackend asks a UserService about logins and permissions, without blocking.
//
// It bounds the pending requests in bytes, lets equal requests share one, and caches the replies.
// Logins and permissions have separate budgets and caches, so that unauthenticated clients cannot
// displace the requests of those that are logged in. If the service fails when a permission is
// checked again, the earlier grant lasts for CacheSettings::outage_grace.
#pragma once

#include "broker/logins/backend_context.h"
#include "broker/logins/reply_cache.h"
#include "broker/net/io/log_limit.h"

namespace lvt::broker {

/// Holds the keys auth_cache.*.
struct CacheSettings {
    Milliseconds lifetime{15'000};
    bool keeps_refusals = false;
    /// An expired permission stays granted for this long while the service fails.
    Milliseconds outage_grace{600'000};
};

/// Counts requests by their outcome. Errors include timeouts and requests that found no room.
struct ServiceCounts {
    std::uint64_t allowed = 0;
    std::uint64_t denied = 0;
    std::uint64_t errors = 0;
};

/// Only the core's thread may use it, until that thread has ended.
class ServiceBackend : public std::enable_shared_from_this<ServiceBackend> {
public:
    using ReplyDone = std::function<void(const ServiceReply&)>;

    /// This limits each of the two caches, and each of the two kinds of pending requests.
    static constexpr std::size_t kBytesMax = std::size_t{4} * 1024 * 1024;

    /// A login waits at most `login_wait_max` for a connection, since its client has gone by then.
    ServiceBackend(
        UserService service, CacheSettings cache, Milliseconds login_wait_max,
        BackendContext& context);

    /// `is_shared` is true behind the backend `cache`, where replies serve all connections.
    void log_in(Account claimed, bool is_shared, ReplyDone done);
    /// Returns the decider for one login. Unless `is_shared`, only that login uses its replies.
    std::shared_ptr<AccessDecider> make_decider(Account account, bool is_shared);

    const Bytes& name() const { return service_.name; }
    const ServiceCounts& counts() const { return counts_; }
    /// Returns why the last request has failed, or an empty string if the service has answered it.
    const Bytes& failure() const { return failure_; }
    void clear_caches();
    /// Drops the pending requests, and ends the threads. Requires that the core's loop has ended.
    void stop();

private:
    class Decider;
    using Ask = std::function<ServiceReply(ServiceConnection&)>;

    struct Pending {
        std::vector<ReplyDone> waiters;
        std::size_t bytes = 0;
    };
    /// Holds the state for one kind of requests.
    struct Requests {
        ReplyCache cache;
        Milliseconds wait_max;
        std::map<Bytes, Pending> pending = {};
        std::size_t pending_bytes = 0;
    };
    struct Request {
        Bytes key;
        /// The request holds about this much besides its key.
        std::size_t bytes = 0;
        bool keeps_grant = false;
        bool keeps_refusal = false;
        /// Only this login can use the reply, so the cache need not keep it any longer.
        std::optional<std::weak_ptr<const void>> owner = std::nullopt;
        Milliseconds sent_at{0};
    };

    void send(Requests& requests, Request request, Ask ask, ReplyDone done);
    void finish(Requests& requests, const Request& request, const ServiceReply& reply);
    /// Counts and remembers the reply, and returns what the waiters get.
    ServiceReply conclude(Requests& requests, const Request& request, ServiceReply reply);
    /// Returns true if a check has lately failed after a long wait, and none has worked since.
    bool hangs() const { return now() < hangs_until_; }
    void drop_unused_fields(Account& account) const;
    Milliseconds now() const { return clock_.now().monotonic; }

    const UserService service_;
    const CacheSettings cache_;
    const Clock& clock_;
    LogLimit log_;
    /// The keys of logins are digests with this salt, so that the cache holds no password.
    const Bytes salt_;
    std::uint64_t last_decider_ = 0;
    Requests logins_;
    Requests permissions_;
    ServiceCounts counts_;
    Bytes failure_;
    Milliseconds hangs_until_{0};
    WorkerPool pool_;
};

}  // namespace lvt::broker
