#include "broker/core/delivery/read_gate.h"

#include <algorithm>

namespace lvt::broker {

namespace {

constexpr std::uint64_t kSmallMessageBytes = std::uint64_t{64} * 1024;
constexpr std::uint64_t kSmallPageBytes = std::uint64_t{1} << 20;
/// Sizes are only estimates, so this bounds what wrong ones can add.
constexpr std::size_t kRunningReadsMax = 4;
constexpr Milliseconds kReadCheckInterval{20};
constexpr Milliseconds kReadWarningInterval{60'000};

}  // namespace

void ReadGate::filter_requests() {
    if (core_.options.message_bytes_max == 0) return;
    if (waiting_.empty()) warns_at_ = core_.now.monotonic + kReadWarningInterval;
    std::vector<StoreRequest>& out = core_.output.store;
    std::erase_if(out, [this](const StoreRequest& request) { return intercept(request); });
    for (auto at = waiting_.begin(); at != waiting_.end() && running_.size() < kRunningReadsMax;) {
        if (!fits(at->read.bytes)) {
            ++at;
            continue;
        }
        if (at->read.bytes > 0) warns_at_ = core_.now.monotonic + kReadWarningInterval;
        out.push_back(std::move(at->request));
        running_.push_back(at->read);
        at = waiting_.erase(at);
    }
    if (core_.now.monotonic >= warns_at_) warn();
}

bool ReadGate::intercept(const StoreRequest& request) {
    if (const auto* const read = std::get_if<ReadRequest>(&request)) {
        waiting_.push_back({{read->queue, expected_bytes(read->queue)}, *read});
        return true;
    }
    if (const auto* const take = std::get_if<TakePageRequest>(&request)) {
        const auto large = large_pages_.extract(take->id);
        waiting_.push_back({{take->id, large ? large.mapped() : 0}, *take});
        return true;
    }
    if (const auto* const drop = std::get_if<DropPageRequest>(&request))
        large_pages_.erase(drop->id);
    const auto* const write = std::get_if<WritePageRequest>(&request);
    if (write && write->bytes.size() > kSmallPageBytes)
        large_pages_[write->id] = write->bytes.size();
    return false;
}

std::uint64_t ReadGate::expected_bytes(storage::QueueUid uid) const {
    const Queue* const queue = core_.topology.find_queue(uid);
    if (!queue) return 0;
    const std::uint64_t average =
        queue->order.ready_body_bytes() / std::max<std::uint64_t>(queue->order.ready(), 1);
    const std::uint64_t bytes = std::max(average, queue->largest_read_bytes);
    return bytes > kSmallMessageBytes ? bytes : 0;
}

bool ReadGate::fits(std::uint64_t bytes) const {
    if (bytes == 0) return true;
    const std::uint64_t limit = core_.options.message_bytes_max;
    // Blocked publishes have their own bound, and may be waiting for the consumer of this read.
    std::uint64_t used = *core_.message_bytes;
    used -= std::min(used, core_.deferred_bytes);
    for (const Read& read : running_) used += read.bytes;
    // A stored message of any size must be delivered.
    return used + std::min(bytes, limit / 2) <= limit;
}

void ReadGate::on_read(const LoadedBatch& batch) {
    finish(batch.queue);
    Queue* const queue = core_.topology.find_queue(batch.queue);
    if (!queue) return;
    std::uint64_t largest = 0;
    for (const LoadedBatch::Stored& stored : batch.messages) {
        if (stored.message.has_value())
            largest = std::max<std::uint64_t>(largest, (*stored.message)->body().size());
    }
    queue->largest_read_bytes = largest;
}

void ReadGate::finish(Source source) {
    const auto found = std::ranges::find(running_, source, &Read::source);
    if (found != running_.end()) running_.erase(found);
}

std::optional<Milliseconds> ReadGate::next_deadline() const {
    if (waiting_.empty() || running_.size() >= kRunningReadsMax) return std::nullopt;
    return core_.now.monotonic + kReadCheckInterval;
}

void ReadGate::warn() {
    warns_at_ = core_.now.monotonic + kReadWarningInterval;
    core_.log.log(
        LogLevel::warning,
        "{} reads of large messages wait until clients acknowledge or receive others: messages "
        "take {} bytes of memory, the limit is {}",
        waiting_.size(),
        core_.message_bytes->load(),
        core_.options.message_bytes_max);
}

}  // namespace lvt::broker
