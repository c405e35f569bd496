#include "broker/core/pages/pages.h"

#include "broker/core/message/message_record.h"

#include <algorithm>
#include <limits>
#include <ranges>
#include <utility>

namespace lvt::broker {

void Pages::put(const Queue& queue, storage::PageId id, std::vector<QueuedMessage> entries) {
    std::vector<QueuedMessage> places(entries.size());
    std::uint8_t priority_min = std::numeric_limits<std::uint8_t>::max();
    std::uint8_t priority_max = 0;
    for (const auto& [entry, place] : std::views::zip(entries, places)) {
        if (entry.message->persistent() && queue.record.lives(entry.seq)) {
            const std::uint8_t priority = stored_priority(entry.message->priority());
            priority_min = std::min(priority_min, priority);
            priority_max = std::max(priority_max, priority);
        } else {
            place.seq = scratch_.add(std::move(entry.message));
        }
    }
    scratch_.end_block();
    pages_.emplace(
        id, Page{queue.uid, PageIndex(entries), PageIndex(places), priority_min, priority_max});
}

void Pages::load(storage::PageId id) {
    Page& page = pages_.at(id);
    page.loading = page.index.entries();
    complete(id, page);
}

std::vector<Pages::Arrived> Pages::on_block(const LoadedPage& block) {
    std::vector<Arrived> arrived;
    for (const storage::PageId id : scratch_.on_read(block.id)) {
        const auto found = pages_.find(id);
        if (found == pages_.end()) continue;
        Page& page = found->second;
        for (const auto& [entry, place] : std::views::zip(page.loading, page.places.entries())) {
            const std::uint64_t at = place.seq - block.id.value();
            if (at < block.messages.size()) entry.message = block.messages[at];
        }
        std::optional<Arrived> one = block.messages.empty() ? fail(id, page) : complete(id, page);
        if (one) arrived.push_back(std::move(*one));
    }
    return arrived;
}

std::optional<Pages::Arrived> Pages::on_read(LoadedBatch batch) {
    const storage::PageId id(batch.purpose.number);
    const auto found = pages_.find(id);
    if (found == pages_.end()) return std::nullopt;
    Page& page = found->second;
    if (!batch.damage.empty()) return fail(id, page);
    for (QueuedMessage& entry : page.loading) {
        if (entry.message || entry.seq >= batch.covered) continue;
        const auto stored =
            std::ranges::lower_bound(batch.messages, entry.seq, {}, &LoadedBatch::Stored::seq);
        if (stored != batch.messages.end() && stored->seq == entry.seq)
            entry.message = stored->message ? *stored->message : stored->malformed;
        if (!entry.message) return fail(id, page);
    }
    return complete(id, page);
}

std::optional<Pages::Arrived> Pages::complete(storage::PageId id, Page& page) {
    std::vector<storage::Seq> lacking;
    for (const auto& [entry, place] : std::views::zip(page.loading, page.places.entries())) {
        if (entry.message) continue;
        if (place.seq != PageIndex::kNone) {
            scratch_.read(place.seq, id);
            return std::nullopt;
        }
        lacking.push_back(entry.seq);
    }
    if (lacking.empty()) {
        Arrived arrived{page.queue, id, std::move(page.loading)};
        drop(id);
        return arrived;
    }
    std::ranges::sort(lacking);
    // The size of a page is bounded, so the read needs no limit.
    ReadRequest read{
        page.queue, lacking.front(), lacking.back() + 1, std::numeric_limits<std::uint32_t>::max()};
    read.purpose = {storage::ReadPurpose::Kind::page, id.value()};
    read.priority_min = page.priority_min;
    read.priority_max = page.priority_max;
    read.only = std::move(lacking);
    core_.output.store.emplace_back(std::move(read));
    return std::nullopt;
}

Pages::Arrived Pages::fail(storage::PageId id, Page& page) {
    page.loading.clear();
    return {page.queue, id, {}};
}

void Pages::drop(storage::PageId id) {
    const auto page = pages_.extract(id);
    if (!page) return;
    for (const QueuedMessage& place : page.mapped().places.entries())
        if (place.seq != PageIndex::kNone) scratch_.release(place.seq);
}

std::vector<storage::SeqRun> Pages::stored_runs(storage::PageId id) const {
    const Page& page = pages_.at(id);
    std::vector<storage::SeqRun> runs;
    for (const auto& [entry, place] : std::views::zip(page.index.entries(), page.places.entries()))
        if (place.seq == PageIndex::kNone) append_seq(runs, entry.seq);
    return runs;
}

}  // namespace lvt::broker
