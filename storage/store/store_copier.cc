#include "storage/store/store_copier.h"

#include "storage/store/store_copy.h"

#include <system_error>

namespace lvt::storage {

void StoreCopier::copy_to(CopyRequest request, Lsn upto) {
    Lock lock(thread_.mutex);
    if (Result<void> prepared = prepare_copy(); prepared.has_error()) {
        lock.unlock();
        return request.done(std::move(prepared));
    }
    copy_ = std::make_unique<Copy>(Copy{std::move(request), upto, {}});
    thread_.wake.notify_one();
}

Result<void> StoreCopier::prepare_copy() {
    if (store_.phase() >= StoreContext::Phase::closing)
        return Error{ErrorKind::invalid, "the broker stops"};
    if (copy_) return Error{ErrorKind::invalid, "another copy is being made"};
    try {
        if (!has_thread_) thread_.start("store copier", store_, [this] { return run(); });
    } catch (const std::system_error& exception) {
        return error_of(exception, "the copy cannot begin");
    }
    has_thread_ = true;
    return {};
}

void StoreCopier::end_copy(std::optional<Lsn> whole_up_to) {
    const Error cancelled{ErrorKind::invalid, "the copy was cancelled"};
    thread_.tell([&] {
        if (copy_) copy_->whole_up_to = whole_up_to ? Result<Lsn>(*whole_up_to) : cancelled;
    });
}

void StoreCopier::join() {
    thread_.join();
    if (copy_) copy_->request.done(Error{ErrorKind::io, "the broker stops"});
    copy_.reset();
}

Result<void> StoreCopier::run() {
    for (;;) {
        Lock lock(thread_.mutex);
        thread_.wake.wait(lock, [this] { return store_.is_stopping() || copy_; });
        if (store_.is_stopping()) return {};
        const Copy& wanted = *copy_;
        lock.unlock();
        await_durable(wanted.upto);
        Result<void> made;
        try {
            made = make(wanted, retirer_.hold_journal());
        } catch (const std::exception& exception) {
            made = Error{ErrorKind::io, exception.what()};
        }
        retirer_.release_journal();
        lock.lock();
        const std::unique_ptr<Copy> over = std::move(copy_);
        lock.unlock();
        over->request.done(std::move(made));
    }
}

/// Nothing in a commit that waits for space has been confirmed, so a copy is complete without it.
void StoreCopier::await_durable(Lsn upto) {
    constexpr Milliseconds kCheckInterval{5};
    while (journal_.durable() < upto && !ledger_.journal_waits())
        if (!store_.pause(kCheckInterval, StoreContext::Phase::stopping)) return;
}

Result<void> StoreCopier::make(const Copy& wanted, Lsn retired) {
    StoreCopy copy(store_.fs, {store_.options.dir, wanted.request.target}, [this] {
        return store_.is_stopping();
    });
    LVT_TRY(copy.begin());
    // The tables may have a part of the next retirement, as they may after a crash.
    if (ChunkDb* const db = cold_.db()) LVT_TRY(copy.add_chunks(*db));
    LVT_TRY_ASSIGN(const Lsn whole_up_to, await_end(wanted));
    LVT_TRY(copy.add_commits(journal_.log(), {retired, whole_up_to, journal_.durable()}));
    return copy.finish();
}

Result<Lsn> StoreCopier::await_end(const Copy& wanted) {
    wanted.request.on_tables_copied();
    Lock lock(thread_.mutex);
    thread_.wake.wait(lock, [&] { return store_.is_stopping() || wanted.whole_up_to; });
    return wanted.whole_up_to.value_or(Error{ErrorKind::io, "the broker stops"});
}

}  // namespace lvt::storage
