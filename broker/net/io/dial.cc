#include "broker/net/io/dial.h"

#include "broker/net/io/socket_address.h"

#include <cerrno>
#include <ranges>
#include <system_error>
#include <utility>

namespace lvt::broker {
namespace {

constexpr Milliseconds kNextAddressDelay{250};

}  // namespace

struct Dial::Attempt final : SocketEvents, std::enable_shared_from_this<Attempt> {
    Attempt(Dial& owner, std::string to, OwnedFd fd)
        : dial(owner.weak_from_this()), address(std::move(to)), socket(owner.loop_, fd.release()) {}

    void on_readable() override {}
    void on_writable() override {
        if (const auto owner = dial.lock()) owner->on_writable(*this);
    }

    const std::weak_ptr<Dial> dial;
    const std::string address;
    WatchedSocket socket;
};

std::shared_ptr<Dial> Dial::start(
    EventLoop& loop, const Resolve& resolve, Target target, Done done) {
    auto dial = std::make_shared<Dial>(loop, std::move(target), std::move(done));
    const std::string& host = dial->target_.host;
    const auto on_resolved = [weak = std::weak_ptr(dial)](const std::vector<std::string>& found) {
        const auto self = weak.lock();
        if (!self) return;
        self->untried_.assign(found.begin(), found.end());
        self->try_next_soon();
    };
    if (is_address(host))
        on_resolved({host});
    else
        resolve(host, on_resolved);
    return dial;
}

Dial::Dial(EventLoop& loop, Target target, Done done)
    : loop_(loop), target_(std::move(target)), done_(std::move(done)) {}

Dial::~Dial() {
    for (const auto& attempt : attempts_) attempt->socket.close();
}

bool Dial::resume() {
    if (untried_.empty()) return false;
    may_be_listening_ = true;
    try_next_soon();
    return true;
}

void Dial::repeat() {
    untried_.push_front(last_connected_);
    try_next_soon();
}

void Dial::try_next_soon() {
    loop_.post([weak = weak_from_this()] {
        if (const auto self = weak.lock()) self->try_next();
    });
}

void Dial::try_next() {
    const std::size_t pending = attempts_.size();
    while (!untried_.empty() && attempts_.size() == pending) {
        std::string address = std::move(untried_.front());
        untried_.pop_front();
        OwnedFd socket = start_connect(address, target_.port);
        if (socket.get() < 0) {
            has_refusal_ = has_refusal_ || errno == ECONNREFUSED;
            failure_ = std::generic_category().message(errno);
            continue;
        }
        attempts_.push_back(
            std::make_shared<Attempt>(*this, std::move(address), std::move(socket)));
        attempts_.back()->socket.wait_writable(attempts_.back());
    }
    if (attempts_.empty())
        return finish({.failure = failure_, .is_refused = has_refusal_ && !may_be_listening_});
    timer_.emplace(loop_, [this] {
        const auto self = shared_from_this();
        if (untried_.empty()) return finish({.failure = "it does not answer in time"});
        try_next();
    });
    timer_->arm_at_latest(untried_.empty() ? target_.timeout : kNextAddressDelay, Milliseconds(0));
}

void Dial::on_writable(Attempt& attempt) {
    const int error = connect_error(attempt.socket.fd());
    // A spurious wake-up can come while the connection is still being made.
    if (error == 0 && remote_end(attempt.socket.fd()).port == 0)
        return attempt.socket.wait_writable(attempt.shared_from_this());
    OwnedFd socket(attempt.socket.release());
    last_connected_ = attempt.address;
    std::erase_if(attempts_, [&](const auto& one) { return one.get() == &attempt; });
    if (error == 0) return finish({.socket = std::move(socket)});
    (error == ECONNREFUSED ? has_refusal_ : may_be_listening_) = true;
    failure_ = std::generic_category().message(error);
    try_next();
}

void Dial::finish(Outcome outcome) {
    timer_.reset();
    for (const auto& attempt : attempts_ | std::views::reverse) {
        attempt->socket.close();
        untried_.push_front(attempt->address);
    }
    attempts_.clear();
    done_(std::move(outcome));
}

}  // namespace lvt::broker
