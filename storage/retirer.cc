#include "storage/retirer.h"

#include "protocol/base/assert.h"
#include "storage/store_copy.h"

#include <algorithm>

namespace lvt::storage {

void Retirer::start() {
    thread_.tell([this] { applied_ = cold_.applied_at_start(); });
    thread_.start("store retirer", store_, [this] { return run(); });
}

void Retirer::join() {
    thread_.join();
    if (copy_) copy_->request.done(Error{ErrorKind::io, "the broker stops"});
    copy_.reset();
}

void Retirer::on_durable() {
    const Lock lock(thread_.mutex);
    if (can_retire() || next_target() || copy_) thread_.wake.notify_one();
}

void Retirer::provide_snapshot(StateSnapshot snapshot) {
    thread_.tell([&] {
        ASSERT(wanted_ && snapshot.as_of >= *wanted_);
        provided_ = std::move(snapshot);
    });
}

void Retirer::retire_up_to(Lsn last) {
    thread_.tell([&] { early_ = std::max(early_, last); });
}

void Retirer::free_space() {
    thread_.tell([this] { space_snapshot_ = SpaceSnapshot::needed; });
}

void Retirer::fill_ballast() {
    thread_.tell([this] { ballast_grows_ = true; });
}

std::optional<Lsn> Retirer::next_target() const {
    if (wanted_) return std::nullopt;
    const Lsn durable = journal_.durable();
    if (early_ > applied_ && early_ <= durable) return early_;
    const std::optional<Lsn> target = journal_.log().target_of_retirement();
    // One commit is enough to get a snapshot, and more would need space.
    const bool needs_snapshot = space_snapshot_ == SpaceSnapshot::needed && applied_ < durable;
    return !target && needs_snapshot ? Lsn{applied_.value() + 1} : target;
}

bool Retirer::can_retire() const { return provided_ && provided_->as_of <= journal_.durable(); }

Result<void> Retirer::run() {
    for (;;) {
        ballast_.fill();
        Lock lock(thread_.mutex);
        const auto awaited = [this] {
            return store_.is_stopping() || ballast_grows_ || can_retire() || next_target() ||
                   copy_is_due();
        };
        thread_.wake.wait(lock, [&] { return awaited() || ballast_.is_used(); });
        if (ballast_.is_used() && !thread_.wake.wait_for(lock, kFullDiskInterval, awaited))
            continue;
        if (store_.is_stopping()) return {};
        if (std::exchange(ballast_grows_, false)) continue;
        if (copy_is_due()) {
            copy(lock);
            continue;
        }
        if (!can_retire()) {
            const Lsn target = *next_target();
            // A segment may have been sealed after all of it was retired.
            const bool retired_before = target <= applied_;
            if (!retired_before) wanted_ = target;
            if (!retired_before && space_snapshot_ == SpaceSnapshot::needed)
                space_snapshot_ = SpaceSnapshot::requested;
            lock.unlock();
            if (retired_before) {
                journal_.log().recycle(target);
                continue;
            }
            store_.events().on_want_snapshot(target);
            continue;
        }
        StateSnapshot snapshot = std::move(*provided_);
        provided_.reset();
        const Lsn target = *wanted_;
        lock.unlock();
        Result<void> retired = cold_.retire(applied_, target, snapshot);
        lock.lock();
        if (store_.is_stopping()) return {};
        if (retired.has_error()) return retired;
        applied_ = target;
        wanted_.reset();
        const bool frees_space = space_snapshot_ == SpaceSnapshot::requested;
        if (frees_space) space_snapshot_ = SpaceSnapshot::none;
        lock.unlock();
        on_retired_(target, frees_space);
        journal_.log().recycle(target);
        store_.events().on_retired(target);
    }
}

bool Retirer::copy_is_due() const { return copy_ && copy_->upto <= journal_.durable(); }

void Retirer::copy_to(CopyRequest request, Lsn upto) {
    const char* refusal = nullptr;
    {
        const Lock lock(thread_.mutex);
        if (store_.phase() >= StoreContext::Phase::closing) {
            refusal = "the broker stops";
        } else if (copy_) {
            refusal = "another copy is being made";
        } else {
            copy_ = Copy{std::move(request), upto, {}};
            return thread_.wake.notify_one();
        }
    }
    request.done(Error{ErrorKind::invalid, refusal});
}

void Retirer::end_copy(std::optional<Lsn> whole_up_to) {
    const Lock lock(thread_.mutex);
    if (!copy_) return;
    const Error cancelled{ErrorKind::invalid, "the copy was cancelled"};
    copy_->whole_up_to = whole_up_to ? Result<Lsn>(*whole_up_to) : Result<Lsn>(cancelled);
    thread_.wake.notify_one();
}

void Retirer::copy(Lock& lock) {
    const Path target = copy_->request.target;
    lock.unlock();
    Result<void> made;
    try {
        StoreCopy copy(
            store_.fs, {store_.options.dir, target}, [this] { return store_.is_stopping(); });
        made = [&]() -> Result<void> {
            LVT_TRY(copy.begin());
            if (ChunkDb* const db = cold_.db()) LVT_TRY(copy.add_chunks(*db));
            const Result<Lsn> whole_up_to = await_end_of_copy();
            if (whole_up_to.has_error()) return whole_up_to.error();
            LVT_TRY(copy.add_commits(journal_.log(), {applied_, *whole_up_to, journal_.durable()}));
            return copy.finish();
        }();
    } catch (const std::exception& exception) {
        made = Error{ErrorKind::io, exception.what()};
    }
    lock.lock();
    const Copy over = std::move(*copy_);
    copy_.reset();
    lock.unlock();
    over.request.done(std::move(made));
}

Result<Lsn> Retirer::await_end_of_copy() {
    copy_->request.on_tables_copied();
    Lock lock(thread_.mutex);
    thread_.wake.wait(lock, [this] { return store_.is_stopping() || copy_->whole_up_to; });
    return copy_->whole_up_to.value_or(Error{ErrorKind::io, "the broker stops"});
}

}  // namespace lvt::storage
