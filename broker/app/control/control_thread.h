// ControlThread: the control socket on a thread of its own, so that long requests are read, and long answers written, while the core goes on.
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
        /// Where `handler` and the takers of sockets are called.
        EventLoop& core_loop;
        ControlHandler& handler;
        /// Asked first, on this thread; true: it does it, and calls `done`. May be null.
        std::function<bool(const std::string& verb, const boost::json::object& args, Done& done)>
            aside;
        ControlServer::SpeaksHttp speaks_http;
        ControlServer::SpeaksAmqp speaks_amqp;
    };

    /// All of them must outlive it.
    explicit ControlThread(Parts parts) : parts_(std::move(parts)) {}
    /// What was answered is written first.
    ~ControlThread() override;

    [[nodiscard]] Result<void> start(
        const std::filesystem::path& data_dir, const Clock& clock, LogSink& log);

private:
    void control(const std::string& verb, const boost::json::object& args, Done done) override;

    const Parts parts_;
    /// Answers that are still to come hold it, too: clients' sockets belong to it.
    const std::shared_ptr<EventLoop> loop_ = std::make_shared<EventLoop>();
    std::unique_ptr<ControlServer> server_;
    std::thread thread_;
};

}  // namespace lvt::broker
