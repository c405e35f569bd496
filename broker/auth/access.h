// AccessDecider: decides the permissions of a user whom an external backend has authorized.
#pragma once

#include "protocol/base/bytes.h"

#include <cstdint>
#include <functional>
#include <optional>

namespace lvt::broker {

enum class Right : std::uint8_t { configure, write, read };

constexpr ByteView right_name(Right right) {
    return right == Right::configure ? "configure" : right == Right::write ? "write" : "read";
}

struct AccessQuestion {
    enum class Kind : std::uint8_t { vhost, queue, exchange, topic };

    Kind kind = Kind::vhost;
    Bytes vhost;
    /// The name of the queue or exchange. The default exchange is called amq.default.
    Bytes name = {};
    Right right = Right::read;
    /// Only a question about a topic has a routing key.
    Bytes routing_key = {};
    /// Only a question about a virtual host has the client's address, and only if it is known.
    Bytes ip = {};
    /// Only a question of an MQTT connection about a topic has a client ID.
    Bytes client_id = {};

    auto operator<=>(const AccessQuestion&) const = default;
};

/// These words are part of each AccessAnswer::error, as in RabbitMQ.
inline constexpr ByteView kBackendFailed = "returned an error";

/// Returns true if a word of the client ID is a wildcard in a binding key. A rule about topics must
/// not use such an ID: the client "*" would be allowed to subscribe to the topics of all others.
constexpr bool has_wildcard_word(ByteView client_id) {
    for (;;) {
        const std::size_t dot = client_id.find('.');
        const ByteView word = client_id.substr(0, dot);
        if (word == "*" || word == "#") return true;
        if (dot == ByteView::npos) return false;
        client_id.remove_prefix(dot + 1);
    }
}

struct AccessAnswer {
    bool allowed = false;
    /// If the backend has failed, this clause ends the refusal that the client gets.
    Bytes error = {};
};

/// It is called once on the core's thread, during ask() or later.
using AccessDone = std::function<void(AccessAnswer)>;

/// Each login has its own decider. Its functions run on the core's thread, and must not block.
class AccessDecider {
public:
    AccessDecider() = default;
    AccessDecider(const AccessDecider&) = delete;
    AccessDecider& operator=(const AccessDecider&) = delete;
    virtual ~AccessDecider() = default;

    /// Returns nothing if a service has to be asked. The core calls it within a turn.
    virtual std::optional<AccessAnswer> known(const AccessQuestion& question) const = 0;
    /// Asks the service, and refuses after a timeout. It is never called within a turn.
    virtual void ask(const AccessQuestion& question, const AccessDone& done) {
        done(known(question).value_or(AccessAnswer{}));
    }
};

}  // namespace lvt::broker
