#include "broker/net/peer/borrowed_links.h"

namespace lvt::broker {

class BorrowedLinks::Driver final : public LinkDriver {
public:
    Driver(BorrowedLinks& owner, std::uint64_t number, DetachedLink detached)
        : LinkDriver(owner.loop_, std::move(detached)), owner_(owner), number_(number) {}

private:
    void on_frame(cluster::LinkFrame frame) override {
        owner_.hooks_.on_frame(number_, std::move(frame));
    }
    void on_drained() override { owner_.hooks_.on_drained(number_); }
    void on_lost(const std::string& reason) override { owner_.drop(number_, reason); }

    BorrowedLinks& owner_;
    const std::uint64_t number_;
};

BorrowedLinks::BorrowedLinks(EventLoop& loop, PeerTransport& lender, Hooks hooks)
    : loop_(loop), lender_(lender), hooks_(std::move(hooks)) {}

BorrowedLinks::~BorrowedLinks() {
    for (const auto& [link, driver] : drivers_) driver->close();
}

std::uint64_t BorrowedLinks::open(const std::string& host, std::uint16_t port) {
    const std::uint64_t link = next_link_++;
    lender_.loop().post([this, host, port, link] { dialling_[lender_.open(host, port)] = link; });
    return link;
}

bool BorrowedLinks::take_opened(std::uint64_t lenders_link) {
    const auto dialled = dialling_.extract(lenders_link);
    if (!dialled) return false;
    loop_.post([this, detached = lender_.detach(lenders_link), link = dialled.mapped()]() mutable {
        adopt(link, std::move(detached), true);
    });
    return true;
}

void BorrowedLinks::take_closed(std::uint64_t lenders_link) {
    if (const auto dialled = dialling_.extract(lenders_link))
        loop_.post([this, link = dialled.mapped()] { hooks_.on_closed(link); });
}

void BorrowedLinks::take_accepted(std::uint64_t lenders_link, cluster::LinkFrame first) {
    DetachedLink detached = lender_.detach(lenders_link);
    detached.frames.push_front(std::move(first));
    loop_.post([this, detached = std::move(detached)]() mutable {
        adopt(next_link_++, std::move(detached), false);
    });
}

void BorrowedLinks::adopt(std::uint64_t link, DetachedLink detached, bool is_dialled) {
    if (isolated_) return hooks_.on_closed(link);
    const auto driver = std::make_shared<Driver>(*this, link, std::move(detached));
    drivers_[link] = driver;
    if (is_dialled) hooks_.on_open(link);
    driver->run();
}

void BorrowedLinks::return_to_lender(std::uint64_t link, cluster::LinkFrame frame) {
    auto detached = std::make_shared<DetachedLink>(drivers_.at(link)->detach());
    detached->frames.push_front(std::move(frame));
    lender_.loop().post([this, detached] { lender_.attach(std::move(*detached)); });
    forget(link);
}

void BorrowedLinks::set_isolated(bool isolated) {
    isolated_ = isolated;
    while (isolated && !drivers_.empty()) drop(drivers_.begin()->first, "this node is isolated");
}

void BorrowedLinks::write(
    std::uint64_t link, cluster::FrameType type, ByteView payload, ByteView rest) {
    if (const auto driver = find(link)) driver->write(type, payload, rest);
}

void BorrowedLinks::send(
    std::uint64_t link, cluster::FrameType type, const storage::Spread& payload) {
    if (const auto driver = find(link)) driver->send(type, payload);
}

bool BorrowedLinks::is_backed_up(std::uint64_t link) const {
    const auto driver = find(link);
    return driver && driver->is_backed_up();
}

void BorrowedLinks::drop(std::uint64_t link, const std::string& /*reason*/) {
    const auto driver = find(link);
    if (!driver) return;
    driver->close();
    forget(link);
}

std::shared_ptr<BorrowedLinks::Driver> BorrowedLinks::find(std::uint64_t link) const {
    const auto found = drivers_.find(link);
    return found == drivers_.end() ? nullptr : found->second;
}

void BorrowedLinks::forget(std::uint64_t link) {
    drivers_.erase(link);
    hooks_.on_closed(link);
}

}  // namespace lvt::broker
