#include "broker/core/pages/scratch_blocks.h"

#include "broker/core/queue/page_codec.h"

#include <iterator>
#include <utility>

namespace lvt::broker {

ScratchBlocks::Blocks::iterator ScratchBlocks::find(Place place) {
    const auto next = blocks_.upper_bound(place);
    const bool is_there = next != blocks_.begin() && place < std::prev(next)->second.end;
    return is_there ? std::prev(next) : blocks_.end();
}

ScratchBlocks::Place ScratchBlocks::add(MessagePtr message) {
    Place place = 0;
    if (const auto known = shared_.extract(message.get())) {
        shared_bytes_ -= message->charge();
        place = known.mapped().place;
    }
    if (const auto block = find(place); block != blocks_.end()) {
        ++block->second.uses;
    } else {
        place = next_place_++;
        next_block_.push_back(message);
    }
    if (message->is_in_queue()) {
        shared_bytes_ += message->charge();
        const Message* const key = message.get();
        shared_.emplace(key, Shared{std::move(message), place});
    }
    return place;
}

void ScratchBlocks::end_block() {
    if (next_block_.empty()) return;
    const Place first = next_place_ - next_block_.size();
    blocks_.emplace(first, Block{next_place_, next_block_.size()});
    storage::Draft draft = page_of(std::exchange(next_block_, {}));
    unwritten_bytes_ += draft.size();
    waiting_bytes_ += draft.size();
    waiting_.emplace(first, std::move(draft));
    write_waiting();
}

void ScratchBlocks::write_waiting() {
    while (!waiting_.empty() && core_.disk.fits_here(waiting_.begin()->second.size()))
        write(waiting_.begin()->first);
}

void ScratchBlocks::write(Place block) {
    const auto waiting = waiting_.extract(block);
    if (!waiting) return;
    core_.disk.charge_page(waiting.mapped().size());
    waiting_bytes_ -= waiting.mapped().size();
    core_.output.store.emplace_back(
        WritePageRequest{storage::PageId(block), std::move(waiting.mapped())});
}

void ScratchBlocks::release(Place place) {
    const auto block = find(place);
    --block->second.uses;
    drop_if_unused(block);
}

void ScratchBlocks::drop_if_unused(Blocks::iterator block) {
    if (block->second.uses > 0 || !block->second.readers.empty()) return;
    if (const auto waiting = waiting_.extract(block->first)) {
        waiting_bytes_ -= waiting.mapped().size();
        unwritten_bytes_ -= waiting.mapped().size();
    } else {
        core_.output.store.emplace_back(DropPageRequest{storage::PageId(block->first)});
    }
    blocks_.erase(block);
}

void ScratchBlocks::read(Place place, storage::PageId page) {
    auto& [first, block] = *find(place);
    // The store returns a block from its memory if it cannot write it.
    write(first);
    if (block.readers.empty())
        core_.output.store.emplace_back(TakePageRequest{storage::PageId(first)});
    block.readers.push_back(page);
}

std::vector<storage::PageId> ScratchBlocks::on_read(storage::PageId block) {
    const auto found = find(block.value());
    std::vector<storage::PageId> readers = std::exchange(found->second.readers, {});
    drop_if_unused(found);
    return readers;
}

void ScratchBlocks::sweep_shared() {
    std::erase_if(shared_, [this](const auto& one) {
        if (one.first->is_in_queue()) return false;
        shared_bytes_ -= one.first->charge();
        return true;
    });
    shared_.rehash(0);
}

}  // namespace lvt::broker
