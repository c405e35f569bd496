#include "storage/scratch/scratch.h"

#include "storage/crc32c.h"
#include "storage/named_thread.h"

#include <algorithm>
#include <chrono>

namespace lvt::storage {

namespace {

constexpr std::chrono::milliseconds kScratchFullDiskInterval{1000};

/// Pages begin at blocks, because a hole frees only whole ones.
std::uint64_t in_whole_blocks(std::uint64_t bytes) {
    return (bytes + kBlockBytes - 1) / kBlockBytes * kBlockBytes;
}

}  // namespace

void Scratch::start(Events events) {
    events_ = std::move(events);
    thread_ = named_thread("scratch", [this] { run(); });
}

void Scratch::stop() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
        wake_.notify_one();
    }
    if (thread_.joinable()) thread_.join();
    // With much in it the removal takes seconds: the next start's.
    if (std::exchange(file_, nullptr) && places_.empty()) (void)fs_.remove(path_);
    places_.clear();
    space_ = {};
    writes_.clear();
    takes_.clear();
}

void Scratch::write(PageId id, Draft page) {
    const std::lock_guard lock(mutex_);
    writes_.emplace_back(id, std::move(page));
    wake_.notify_one();
}

void Scratch::take(PageId id) {
    const std::lock_guard lock(mutex_);
    takes_.emplace_back(id, false);
    wake_.notify_one();
}

void Scratch::drop(PageId id) {
    const std::lock_guard lock(mutex_);
    takes_.emplace_back(id, true);
    wake_.notify_one();
}

void Scratch::run() {
    if (const Result<bool> left = fs_.exists(path_); left.has_value() && *left)
        (void)fs_.remove(path_);
    std::unique_lock lock(mutex_);
    while (!stopping_) {
        if (!takes_.empty() || (!writes_.empty() && !full_)) {
            serve_one(lock);
        } else if (full_) {
            wake_.wait_for(lock, kScratchFullDiskInterval);
            full_ = false;
        } else {
            wake_.wait(lock);
        }
    }
}

/// What somebody waits for comes first.
void Scratch::serve_one(std::unique_lock<std::mutex>& lock) {
    if (takes_.empty()) return serve_write(lock);
    const auto [id, only_dropped] = takes_.front();
    takes_.pop_front();
    if (only_dropped)
        serve_drop(id, lock);
    else
        serve_take(id, lock);
}

std::optional<Draft> Scratch::take_unwritten(PageId id) {
    const auto at = std::find_if(
        writes_.begin(), writes_.end(), [&](const auto& write) { return write.first == id; });
    if (at == writes_.end()) return std::nullopt;
    Draft page = std::move(at->second);
    writes_.erase(at);
    return page;
}

void Scratch::serve_take(PageId id, std::unique_lock<std::mutex>& lock) {
    std::optional<Draft> unwritten = take_unwritten(id);
    lock.unlock();
    if (unwritten) {
        Bytes bytes = std::move(*unwritten).take().join();
        events_.on_page({id, Bytes(bytes)});
        write(id, std::move(bytes));
    } else if (const auto found = places_.find(id); found != places_.end()) {
        Result<SharedBytes> bytes = read_page(found->second);
        if (bytes.has_error()) log_.log(LogLevel::error, "{}", bytes.error().message);
        events_.on_page({id, bytes.has_value() ? std::move(*bytes) : SharedBytes()});
    }
    lock.lock();
}

void Scratch::serve_drop(PageId id, std::unique_lock<std::mutex>& lock) {
    std::optional<Draft> unwritten = take_unwritten(id);
    lock.unlock();
    if (unwritten) {
        const std::uint64_t bytes = unwritten->size();
        unwritten.reset();
        events_.on_pages_settled(bytes);
    } else if (const auto found = places_.extract(id)) {
        give_space_back(found.mapped());
    }
    lock.lock();
}

void Scratch::serve_write(std::unique_lock<std::mutex>& lock) {
    const PageId id = writes_.front().first;
    Draft page = std::move(writes_.front().second);
    writes_.pop_front();
    lock.unlock();
    Bytes bytes = std::move(page).take().join();
    const Result<Place> written = write_page(bytes);
    if (written.has_value()) {
        places_[id] = *written;
        events_.on_pages_settled(bytes.size());
    } else if (written.error().kind != ErrorKind::no_space) {
        fail(written.error());
    } else {
        log_.log(LogLevel::error, "{}", written.error().message);
    }
    lock.lock();
    if (written.has_value()) return;
    full_ = true;
    writes_.emplace_front(id, std::move(bytes));
}

Result<SharedBytes> Scratch::read_page(const Place& place) {
    const auto [bytes, data] = SharedBytes::allocate(place.size);
    LVT_TRY_ASSIGN(const std::size_t got, file_->read(place.offset, data, place.size));
    if (got == place.size && crc32c(0, bytes) == place.crc) return bytes;
    return Error{
        ErrorKind::corrupt,
        fmt::format(
            "{} is damaged: the page at offset {} {}",
            path_.string(),
            place.offset,
            got < place.size ? "is truncated" : "has a wrong checksum")};
}

Result<Scratch::Place> Scratch::write_page(ByteView bytes) {
    if (!file_) {
        LVT_TRY_ASSIGN(file_, fs_.open(path_, OpenMode::create));
    }
    const Place place{space_.take(in_whole_blocks(bytes.size())), bytes.size(), crc32c(0, bytes)};
    const Result<void> written = file_->write(place.offset, bytes);
    if (written.has_value()) return place;
    give_space_back(place);
    return written.error();
}

/// If the file system refuses, the blocks only stay in use until another page takes their place.
void Scratch::give_space_back(const Place& place) {
    const std::uint64_t bytes = in_whole_blocks(place.size);
    space_.release(place.offset, bytes);
    if (place.offset < space_.end())
        (void)file_->release(place.offset, bytes);
    else
        (void)file_->truncate(space_.end());
}

void Scratch::fail(Error error) {
    if (std::exchange(failed_, true)) return;
    if (events_.on_fatal) events_.on_fatal(std::move(error));
}

}  // namespace lvt::storage
