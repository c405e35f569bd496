// UserService: an external service that knows users and their permissions, such as an LDAP server.
#pragma once

#include "broker/auth/access.h"
#include "broker/logins/worker_pool.h"

#include <vector>

namespace lvt::broker {

/// Returns RabbitMQ's word for the subject of a question other than that about a virtual host.
inline ByteView resource_name(const AccessQuestion& question) {
    using Kind = AccessQuestion::Kind;
    return question.kind == Kind::queue   ? "queue"
           : question.kind == Kind::topic ? "topic"
                                          : "exchange";
}

/// A user as one service knows it.
struct Account {
    Bytes user;
    /// It is empty if a certificate or a token has proved the name.
    Bytes password = {};
    std::vector<Bytes> tags = {};
    /// This is the user's entry in LDAP.
    Bytes dn = {};
    /// LDAP has accepted the password with this name.
    Bytes bind_name = {};
};

struct ServiceReply {
    enum class Verdict : std::uint8_t { allow, deny, error };

    Verdict verdict = Verdict::error;
    /// It explains a verdict other than `allow` to the operator, and contains no secret.
    Bytes reason = {};
    /// It is set for an accepted login, without the password.
    Account account = {};
};

/// Its functions block, and run on a worker's thread.
class ServiceConnection : public BlockingClient {
public:
    virtual ServiceReply log_in(const Account& claimed) = 0;
    virtual ServiceReply decide(const Account& account, const AccessQuestion& question) = 0;
};

struct UserService {
    /// This is the backend's short name, such as "ldap".
    Bytes name;
    std::function<std::shared_ptr<ServiceConnection>()> connect;
    std::size_t connections_max = 0;
    Milliseconds timeout{0};
    /// ServiceConnection::decide() needs Account::password.
    bool needs_password = false;
    /// Returns the answer to a question that does not need the service. It may be null.
    std::function<std::optional<bool>(const AccessQuestion&)> constant_answer = nullptr;
};

}  // namespace lvt::broker
