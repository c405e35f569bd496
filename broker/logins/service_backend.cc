#include "broker/logins/service_backend.h"

#include "broker/auth/password_hash.h"
#include "broker/auth/token_text.h"
#include "protocol/base/log_text.h"
#include "protocol/base/random.h"

#include <fmt/format.h>

namespace lvt::broker {

namespace {

using Verdict = ServiceReply::Verdict;

/// A pending request is counted with this much for its callbacks and its place in the queue.
constexpr std::size_t kRequestOverheadBytes = 512;
constexpr std::size_t kLoginSaltBytes = 4;
constexpr ByteView kServiceTimeout = "timeout";

/// Each field has its length in front, so that no two lists of fields have the same key.
void add_key_fields(Bytes& key, std::initializer_list<ByteView> fields) {
    for (const ByteView field : fields)
        key.append(std::to_string(field.size())).append(":").append(field);
}

}  // namespace

class ServiceBackend::Decider final : public AccessDecider {
public:
    Decider(std::shared_ptr<ServiceBackend> backend, Account account, Bytes scope, bool is_shared)
        : backend_(std::move(backend)),
          account_(std::make_shared<const Account>(std::move(account))),
          scope_(std::move(scope)),
          is_shared_(is_shared) {}

    std::optional<AccessAnswer> known(const AccessQuestion& question) const override {
        if (const auto& constant_answer = backend_->service_.constant_answer) {
            if (const std::optional<bool> allowed = constant_answer(question))
                return AccessAnswer{*allowed};
        }
        const ServiceReply* const reply =
            backend_->permissions_.cache.find(key_of(question), backend_->now());
        return reply ? std::optional(answer_of(*reply)) : std::nullopt;
    }

    void ask(const AccessQuestion& question, const AccessDone& done) override {
        if (std::optional<AccessAnswer> answer = known(question)) return done(std::move(*answer));
        const Bytes key = key_of(question);
        backend_->send(
            backend_->permissions_,
            {key, key.size(), true, is_shared_ && backend_->keeps_refusals_},
            [account = account_, question](ServiceConnection& connection) {
                return connection.decide(*account, question);
            },
            [name = backend_->name(), done](const ServiceReply& reply) {
                done(answer_of(reply, name));
            });
    }

private:
    /// The cache holds no errors, so `backend` is only needed for a new reply.
    static AccessAnswer answer_of(const ServiceReply& reply, ByteView backend = {}) {
        if (reply.verdict != Verdict::error) return {reply.verdict == Verdict::allow};
        return {
            false,
            fmt::format(
                "backend rabbit_auth_backend_{} returned an error: {}",
                backend,
                reply.reason == kServiceTimeout ? kServiceTimeout : "see the broker's log")};
    }

    Bytes key_of(const AccessQuestion& question) const {
        Bytes key = scope_;
        key += static_cast<char>(question.kind);
        key += static_cast<char>(question.right);
        add_key_fields(
            key,
            {question.vhost, question.name, question.routing_key, question.ip, question.client_id});
        return key;
    }

    const std::shared_ptr<ServiceBackend> backend_;
    const std::shared_ptr<const Account> account_;
    /// All keys of this decider begin with it.
    const Bytes scope_;
    const bool is_shared_;
};

ServiceBackend::ServiceBackend(UserService service, CacheSettings cache, BackendContext& context)
    : service_(std::move(service)),
      keeps_refusals_(cache.keeps_refusals),
      clock_(context.clock),
      log_(context.log),
      salt_(SystemRandom().name().substr(0, kLoginSaltBytes)),
      logins_(cache.lifetime),
      permissions_(cache.lifetime),
      pool_(
          context.loop, context.clock, "logins-" + service_.name, service_.connections_max,
          service_.connect) {}

void ServiceBackend::log_in(const Account& claimed, bool is_shared, ReplyDone done) {
    Bytes credentials;
    add_key_fields(credentials, {claimed.user, claimed.password, is_shared ? "shared" : ""});
    Bytes key = hash_password(credentials, salt_);
    if (const ServiceReply* const reply = logins_.cache.find(key, now()))
        return done(ServiceReply(*reply));
    // The caller, the job and the request on the wire each hold a copy of the credentials.
    send(
        logins_,
        {std::move(key), 3 * credentials.size(), is_shared, is_shared && keeps_refusals_},
        [claimed](ServiceConnection& connection) {
            ServiceReply reply = connection.log_in(claimed);
            // The reason for a refusal may quote the name.
            if (reply.verdict == Verdict::deny && loggable_user(claimed.user) != claimed.user)
                reply.reason = "denied, and the name looks like a token";
            return reply;
        },
        std::move(done));
}

std::shared_ptr<AccessDecider> ServiceBackend::make_decider(Account account, bool is_shared) {
    if (!service_.needs_password) account.password.clear();
    Bytes scope;
    if (is_shared) {
        add_key_fields(scope, {account.user, account.dn});
        for (const Bytes& tag : account.tags) add_key_fields(scope, {tag});
    } else {
        scope = fmt::format("#{}", ++last_decider_);
    }
    return std::make_shared<Decider>(
        shared_from_this(), std::move(account), scope + '/', is_shared);
}

void ServiceBackend::send(Requests& requests, Request request, Ask ask, ReplyDone done) {
    const std::size_t bytes = kRequestOverheadBytes + request.key.size() + request.bytes;
    if (requests.pending_bytes + bytes > kBytesMax) {
        const ServiceReply refusal{Verdict::error, "too many requests wait for the service"};
        count(refusal);
        return done(refusal);
    }
    Pending& pending = requests.pending[request.key];
    pending.waiters.push_back(std::move(done));
    pending.bytes += bytes;
    requests.pending_bytes += bytes;
    if (pending.waiters.size() > 1) return;
    const auto reply = std::make_shared<ServiceReply>();
    pool_.submit(
        {[reply, ask = std::move(ask)](BlockingClient& client) {
             *reply = ask(dynamic_cast<ServiceConnection&>(client));
             reply->reason = log_text(reply->reason);
         },
         [this, &requests, request = std::move(request), reply](bool is_in_time) {
             const ServiceReply timeout{Verdict::error, Bytes(kServiceTimeout)};
             finish(requests, request, is_in_time ? *reply : timeout);
         },
         service_.timeout,
         &requests == &permissions_});
}

void ServiceBackend::finish(Requests& requests, const Request& request, const ServiceReply& reply) {
    const Pending pending = std::move(requests.pending.extract(request.key).mapped());
    requests.pending_bytes -= pending.bytes;
    count(reply);
    if ((reply.verdict == Verdict::allow && request.keeps_grant) ||
        (reply.verdict == Verdict::deny && request.keeps_refusal))
        requests.cache.put(request.key, reply, now());
    for (const ReplyDone& done : pending.waiters) done(reply);
}

void ServiceBackend::count(const ServiceReply& reply) {
    if (reply.verdict != Verdict::error) {
        ++(reply.verdict == Verdict::allow ? counts_.allowed : counts_.denied);
        return;
    }
    ++counts_.errors;
    log_.write(
        LogLevel::error, fmt::format("login backend {} failed: {}", name(), reply.reason), now());
}

void ServiceBackend::clear_caches() {
    logins_.cache.clear();
    permissions_.cache.clear();
}

void ServiceBackend::stop() {
    pool_.stop();
    logins_.pending.clear();
    permissions_.pending.clear();
}

}  // namespace lvt::broker
