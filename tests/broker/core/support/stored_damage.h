// Makes one stored message of a simulated broker unreadable.
#pragma once

#include "storage/store/memory_store.h"

#include <algorithm>
#include <cstdint>

namespace lvt::broker {

enum class StoredDamage : std::uint8_t {
    /// A read that reaches the message fails, as with a wrong checksum in a table.
    table,
    /// Reads omit the message, as after the repair of a table.
    missing,
    undecodable,
};

inline void damage_message(storage::MemoryStore& store, storage::Seq seq, StoredDamage how) {
    store.alter_reads = [seq, how](storage::ColdBatch& batch) {
        const auto found = std::ranges::find(batch.messages, seq, &storage::StoredMessage::seq);
        if (found == batch.messages.end()) return;
        if (how == StoredDamage::table)
            batch = {batch.queue, batch.from, {}, batch.from, "a block has a wrong checksum"};
        else if (how == StoredDamage::missing)
            batch.messages.erase(found);
        else
            found->content = Bytes(found->content.data(), 1);
    };
}

}  // namespace lvt::broker
