#include "broker/core/admin/discard_job.h"

#include <algorithm>
#include <utility>

namespace lvt::broker {
namespace {

constexpr std::size_t kDiscardReadBytes = 1024 * 1024;

}  // namespace

void DiscardJob::discard(Queue& queue, storage::Seq seq) {
    const ColdRange& cold = queue.order.cold();
    if (seq < cold.from || seq >= cold.to || queue.is_settled(seq)) return;
    queue.persistents.remove(queue.order.drop_cold(seq) ? 1 : 0, 0, 0);
    core_.commits.settle_lost(queue, {seq, 1}, core_.now.monotonic);
    ++reply_.count;
}

bool DiscardJob::step(Queue& queue) {
    if (const std::shared_ptr<const PagedPeek> peek = std::exchange(peek_, nullptr)) {
        if (!peek->damage.empty()) {
            reply_.outcome = AdminOutcome::unavailable;
            reply_.text = peek->damage;
            return true;
        }
        for (const storage::Seq seq : peek->unreadable) discard(queue, seq);
        at_ = peek->covered;
    }
    const ColdRange& cold = queue.order.cold();
    at_ = std::max(at_, cold.from);
    if (at_ < std::min(end_, cold.to)) {
        peek_ = paging_.peek(queue, at_, kDiscardReadBytes);
        return false;
    }
    if (reply_.count > 0) {
        core_.log.log(
            LogLevel::error,
            "queue '{}' in vhost '{}': {} damaged messages are discarded",
            queue.entry.name,
            queue.entry.vhost->name(),
            reply_.count);
    }
    paging_.retry_pages(queue);
    // The end of this read resumes the queue's consumers and its waiting channels.
    if (std::exchange(queue.damaged_at, 0) != 0 && cold.active()) paging_.request_page_in(queue);
    return true;
}

}  // namespace lvt::broker
