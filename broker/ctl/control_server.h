// ControlServer accepts the clients of DATA_DIR/leveret.sock, and passes each on by the protocol that
// it speaks. It admits only the broker's own user and root, who then need no login.
#pragma once

#include "protocol/base/clock.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/owned_fd.h"
#include "protocol/base/result.h"

#include <filesystem>
#include <functional>
#include <memory>

namespace lvt::broker {

class EventLoop;
class Listener;

class ControlServer {
public:
    /// Each takes a connection of which no byte has been read. They are called on the loop.
    struct Protocols {
        std::function<void(OwnedFd)> http;
        std::function<void(OwnedFd)> amqp;
    };

    /// Replaces a socket that a dead broker has left behind. The references must outlive the server.
    [[nodiscard]] static Result<std::unique_ptr<ControlServer>> listen(
        EventLoop& loop, const Clock& clock, const std::filesystem::path& data_dir, LogSink& log,
        Protocols protocols);

    ControlServer(std::shared_ptr<Listener> listener, std::filesystem::path data_dir)
        : listener_(std::move(listener)), data_dir_(std::move(data_dir)) {}
    ControlServer(const ControlServer&) = delete;
    ControlServer& operator=(const ControlServer&) = delete;
    /// Removes the socket. The loop must not run any more.
    ~ControlServer();

private:
    const std::shared_ptr<Listener> listener_;
    const std::filesystem::path data_dir_;
};

}  // namespace lvt::broker
