// leveret::Broker: a whole AMQP 0-9-1 broker inside this process, for tests and for programs that bring their own.
//
//     auto broker = leveret::Broker::start({});          // in memory, loopback, a free port
//     connect_to(broker.value().amqp_uri());             // amqp://guest:guest@127.0.0.1:41235/%2F
//
// It has threads of its own. It installs no signal handler, changes nothing of the process (SIGPIPE, locale, umask, limits, loggers),
// and never ends it. Any number of brokers may live in one process; they share nothing.
#pragma once

#include "leveret/message.h"
#include "leveret/result.h"

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace leveret {

// leveret/client.h defines these two.
class Client;
struct ClientOptions;

enum class LogLevel { debug, info, warning, error, critical };

/// Called from any of the broker's threads, also from two at once; `line` has no newline and is valid during the call only.
using LogSink = std::function<void(LogLevel level, std::string_view line)>;

struct BrokerOptions {
    /// Where everything durable is kept; made if it is not there. It must not be empty. Without it the broker lives in memory and writes no file.
    std::optional<std::filesystem::path> data_dir = {};
    /// Keys and values as in leveret.conf, for example {"listeners.tcp.default", "127.0.0.1:5672"}. Unless
    /// they say otherwise the broker listens on loopback and a free port. Environment and files are not looked at.
    std::map<std::string, std::string> settings = {};
    /// Nothing is logged without one.
    LogSink log = {};
    /// The broker has stopped for good (a disk that cannot keep what it took, an internal error): its clients are
    /// disconnected. Called once, on one of its threads; must not call stop() or destroy the broker itself.
    std::function<void(Error)> on_fatal = {};
    /// If it is false, the broker opens no AMQP port, and clients use Broker::connect().
    bool listen = true;
    /// Publishers wait while the broker's own messages, definitions and caches take more memory than
    /// this. The host's memory does not count. 0 stands for 40 % of the machine or container.
    std::uint64_t memory_limit_bytes = 0;
    /// `leveret inspect` and `leveret ctl` reach the running broker through a socket in `data_dir`,
    /// which only the program's own user and root may use.
    bool control_socket = true;
};

struct QueueStatus {
    std::string name;
    std::uint64_t ready = 0;
    std::uint64_t unacknowledged = 0;
    std::uint64_t consumers = 0;
};

struct Policy {
    std::string name = {};
    /// This regular expression selects queues or exchanges by their names.
    std::string pattern = {};
    /// It has keys such as "max-length" and "dead-letter-exchange".
    Table definition = {};
    /// This is "queues", "exchanges", "all", or a type such as "quorum_queues".
    std::string apply_to = "all";
    int priority = 0;
};

struct RetryCounts {
    std::uint64_t moved = 0;
    /// So many messages have stayed in the queue, for this reason.
    std::uint64_t left = 0;
    std::string reason = {};
};

class Broker {
public:
    /// Returns when clients can connect. Blocks for milliseconds, for the time of a recovery, or until a node of a cluster is a member of it.
    static Result<Broker> start(BrokerOptions options);

    Broker(Broker&&) noexcept;
    Broker& operator=(Broker&&) noexcept;
    /// As stop().
    ~Broker();

    /// With the default user and virtual host: amqp://guest:guest@127.0.0.1:41235/%2F. Empty where the settings
    /// leave no listener.
    std::string amqp_uri() const;
    /// Of the first listener; 0 where there is none.
    std::uint16_t port() const;

    /// Returns a client inside this process, which uses no socket. Include leveret/client.h for it.
    Result<Client> connect();
    Result<Client> connect(const ClientOptions& options);

    /// Returns false if the broker has no data directory, and so loses all messages when it stops.
    bool is_durable() const;

    // The following calls act in the default virtual host, without a check of permissions. Any
    // thread but the broker's own may make them.

    Result<std::vector<QueueStatus>> list_queues();
    /// Returns the queue's first ready messages, and leaves them in the queue.
    Result<std::vector<Message>> peek(std::string_view queue, std::size_t count = 10);
    /// Moves up to `count` dead letters from this queue back to the queues in which they died.
    Result<RetryCounts> retry_messages(std::string_view queue, std::uint64_t count = UINT64_MAX);
    /// Creates or replaces the policy.
    Result<void> set_policy(const Policy& policy);
    /// Copies all that is durable into a new or empty directory, on which a broker can start.
    Result<void> backup(const std::filesystem::path& directory);

    /// Ends all connections (320 CONNECTION_FORCED), makes everything durable and returns when all is closed. Any thread but the
    /// broker's own; a second call does nothing.
    void stop();

private:
    struct Running;
    explicit Broker(std::unique_ptr<Running> running);

    std::unique_ptr<Running> running_;
};

}  // namespace leveret
