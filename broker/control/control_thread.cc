#include "broker/control/control_thread.h"

#include "storage/named_thread.h"

#include <utility>

namespace lvt::broker {

namespace {

std::function<void(OwnedFd)> on_loop(EventLoop& loop, const std::function<void(OwnedFd)>& take) {
    if (!take) return nullptr;
    return [&loop, take](OwnedFd socket) {
        loop.post([take, socket = std::move(socket)]() mutable { take(std::move(socket)); });
    };
}

}  // namespace

ControlThread::~ControlThread() {
    loop_->post([this] { loop_->stop(); });
    if (thread_.joinable()) thread_.join();
}

Result<void> ControlThread::start(
    const std::filesystem::path& data_dir, const Clock& clock, LogSink& log) {
    Result<std::unique_ptr<ControlServer>> server = ControlServer::listen(
        *loop_,
        clock,
        data_dir,
        *this,
        log,
        on_loop(parts_.core_loop, parts_.speaks_http),
        on_loop(parts_.core_loop, parts_.speaks_amqp));
    if (server.has_error()) return std::move(server).error();
    server_ = std::move(*server);
    thread_ = named_thread("control", [this] { loop_->run(); });
    return {};
}

void ControlThread::control(const std::string& verb, const boost::json::object& args, Done done) {
    // `answer` must be destroyed before the loop.
    Done kept = [loop = loop_, answer = std::move(done)](ControlAnswer reply) {
        answer(std::move(reply));
    };
    if (parts_.aside && parts_.aside(verb, args, kept)) return;
    parts_.core_loop.post(
        [this, verb, args, kept = std::move(kept)] { parts_.handler.control(verb, args, kept); });
}

}  // namespace lvt::broker
