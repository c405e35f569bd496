#include "broker/app/process/main_loop.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <initializer_list>
#include <optional>
#include <utility>

namespace lvt::broker {

namespace {

constexpr std::initializer_list<int> kHandledSignals{SIGTERM, SIGINT, SIGHUP};

/// `how` is SIG_BLOCK or SIG_UNBLOCK, and applies to the calling thread.
void mask_handled_signals(int how) {
    sigset_t signals;
    sigemptyset(&signals);
    for (const int one : kHandledSignals) sigaddset(&signals, one);
    ::pthread_sigmask(how, &signals, nullptr);
}

}  // namespace

/// Discards what comes on the input, and requests the stop at its end.
class MainLoop::Input final : public SocketEvents, public std::enable_shared_from_this<Input> {
public:
    explicit Input(MainLoop& owner) : owner_(owner), file_(owner.loop_, owner.input_) {}
    /// The descriptor stays open, so that no other file takes the number of standard input.
    ~Input() override { stop(); }

    void start() {
        // Asio makes the file non-blocking. A terminal shares that mode with the shell and the log.
        const int flags = ::fcntl(file_.fd(), F_GETFL);
        file_.wait_readable(shared_from_this());
        ::fcntl(file_.fd(), F_SETFL, flags);
    }
    void stop() { static_cast<void>(file_.release()); }

    void on_readable() override {
        std::array<char, 4096> discarded{};
        const ssize_t size = ::read(file_.fd(), discarded.data(), discarded.size());
        if (size > 0 || (size < 0 && (errno == EINTR || errno == EAGAIN)))
            return file_.wait_readable(shared_from_this());
        owner_.stop_requested_ = true;
    }
    void on_writable() override {}

private:
    MainLoop& owner_;
    WatchedSocket file_;
};

MainLoop::MainLoop(int input, std::function<void()> on_hangup)
    : input_(input),
      on_hangup_(std::move(on_hangup)),
      signals_(loop_, kHandledSignals, [this](int signal) {
          if (signal == SIGHUP) return on_hangup_();
          stop_requested_ = true;
      }) {
    mask_handled_signals(SIG_BLOCK);
    (void)::signal(SIGPIPE, SIG_IGN);
    // A write beyond `ulimit -f` then fails like one to a full volume.
    (void)::signal(SIGXFSZ, SIG_IGN);
}

void MainLoop::request_stop() {
    loop_.post([this] { stop_requested_ = true; });
}

void MainLoop::report_ready() {
    loop_.post([this] { on_ready_(); });
}

void MainLoop::wait_for_stop(
    const std::function<void()>& on_ready, const std::function<void()>& on_late) {
    constexpr Milliseconds kReadyPatience{10'000};
    std::optional<LoopTimer> late(std::in_place, loop_, on_late);
    late->arm_at_latest(kReadyPatience, Milliseconds(0));
    on_ready_ = [&] {
        late.reset();
        on_ready();
    };
    const auto input = std::make_shared<Input>(*this);
    if (input_ >= 0) input->start();
    mask_handled_signals(SIG_UNBLOCK);
    loop_.run_until([this] { return std::exchange(stop_requested_, false); });
    mask_handled_signals(SIG_BLOCK);
    input->stop();
    on_ready_ = [] {};
}

}  // namespace lvt::broker
