// ControlThread runs the control socket on a thread of its own, so that long requests and replies
// do not block the core.
#pragma once

#include "broker/ctl/control_server.h"
#include "broker/net/io/event_loop.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/result.h"

#include <filesystem>
#include <functional>
#include <memory>
#include <thread>

namespace lvt::broker {

class ControlThread final : ControlHandler {
public:
    struct Parts {
        /// `handler`, `speaks_http` and `speaks_amqp` are called on this loop.
        EventLoop& core_loop;
        ControlHandler& handler;
        /// Gets each request first, on the control thread. It returns true if it handles the
        /// request and will call `done`. It may be null.
        std::function<bool(const std::string& verb, const boost::json::object& args, Done& done)>
            aside;
        ControlServer::SpeaksHttp speaks_http;
        ControlServer::SpeaksAmqp speaks_amqp;
    };

    /// The references in `parts` must outlive this object.
    explicit ControlThread(Parts parts) : parts_(std::move(parts)) {}
    /// Writes the replies that are ready, and then joins the thread.
    ~ControlThread() override;

    [[nodiscard]] Result<void> start(
        const std::filesystem::path& data_dir, const Clock& clock, LogSink& log);

private:
    void control(const std::string& verb, const boost::json::object& args, Done done) override;

    const Parts parts_;
    /// Pending replies share ownership of the loop, because the clients' sockets belong to it.
    const std::shared_ptr<EventLoop> loop_ = std::make_shared<EventLoop>();
    std::unique_ptr<ControlServer> server_;
    std::thread thread_;
};

}  // namespace lvt::broker
