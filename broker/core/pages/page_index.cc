#include "broker/core/pages/page_index.h"

#include "protocol/base/byte_reader.h"

namespace lvt::broker {

namespace {

constexpr std::uint64_t kRunHasLength = 1;
constexpr std::uint64_t kRunHasCounts = 2;
constexpr std::uint64_t kRunHasNoSeqs = 4;
constexpr unsigned kRunFlagBits = 3;
constexpr unsigned kVarintBits = 7;
constexpr std::uint64_t kVarintMore = 1U << kVarintBits;

void put_varint(Bytes& out, std::uint64_t value) {
    for (; value >= kVarintMore; value >>= kVarintBits)
        out.push_back(static_cast<char>(value | kVarintMore));
    out.push_back(static_cast<char>(value));
}

std::uint64_t take_varint(ByteReader& in) {
    std::uint64_t value = 0;
    for (unsigned shift = 0;; shift += kVarintBits) {
        const std::uint64_t byte = in.u8();
        value |= (byte % kVarintMore) << shift;
        if (byte < kVarintMore) return value;
    }
}

std::uint64_t returns_and_flag(const QueuedMessage& entry) {
    return std::uint64_t{entry.stored_returns()} << 1U | (entry.delivered ? 1U : 0U);
}

bool continues_run(const QueuedMessage& previous, const QueuedMessage& entry) {
    if (previous.seq == PageIndex::kNone) return entry.seq == PageIndex::kNone;
    return entry.seq == previous.seq + 1 && entry.delivery_count == previous.delivery_count &&
           returns_and_flag(entry) == returns_and_flag(previous);
}

}  // namespace

PageIndex::PageIndex(std::span<const QueuedMessage> entries) {
    storage::Seq end = 0;
    while (!entries.empty()) {
        const QueuedMessage& first = entries.front();
        std::size_t length = 1;
        while (length < entries.size() && continues_run(entries[length - 1], entries[length]))
            ++length;
        std::uint64_t head = kRunHasNoSeqs;
        if (first.seq != kNone) {
            head = (first.seq >= end ? 2 * (first.seq - end) : 2 * (end - first.seq) - 1)
                   << kRunFlagBits;
            if (first.delivery_count > 0 || returns_and_flag(first) > 0) head |= kRunHasCounts;
            end = first.seq + length;
        }
        put_varint(runs_, head | (length > 1 ? kRunHasLength : 0));
        if (length > 1) put_varint(runs_, length);
        if ((head & kRunHasCounts) != 0) {
            put_varint(runs_, first.delivery_count);
            put_varint(runs_, returns_and_flag(first));
        }
        entries = entries.subspan(length);
    }
    runs_.shrink_to_fit();
}

std::vector<QueuedMessage> PageIndex::entries() const {
    std::vector<QueuedMessage> out;
    storage::Seq next = 0;
    for (ByteReader in(runs_); !in.done();) {
        const std::uint64_t head = take_varint(in);
        const std::uint64_t gap = head >> kRunFlagBits;
        next = gap % 2 == 0 ? next + gap / 2 : next - (gap + 1) / 2;
        const std::uint64_t length = (head & kRunHasLength) != 0 ? take_varint(in) : 1;
        QueuedMessage entry;
        if ((head & kRunHasCounts) != 0) {
            const auto deliveries = static_cast<std::uint32_t>(take_varint(in));
            const std::uint64_t returns = take_varint(in);
            entry.restore_counts(deliveries, static_cast<std::uint32_t>(returns >> 1U));
            entry.delivered = returns % 2 == 1;
        }
        for (std::uint64_t i = 0; i < length; ++i) {
            entry.seq = (head & kRunHasNoSeqs) != 0 ? kNone : next++;
            out.push_back(entry);
        }
    }
    return out;
}

}  // namespace lvt::broker
