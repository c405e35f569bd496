#include "broker/sqs/queues/lease_book.h"

#include "broker/sqs/wire/hexadecimal.h"
#include "protocol/base/parse_number.h"

#include <fmt/format.h>

#include <utility>

namespace lvt::sqs {

namespace {

constexpr std::size_t kPartDigits = 16;
/// The endpoint and the core keep about this much for a lease, beside its message.
constexpr std::uint64_t kLeaseBytes = 512;

std::optional<std::uint64_t> part_of(ByteView text, std::size_t place) {
    return parse_number<std::uint64_t>(text.substr(place * kPartDigits, kPartDigits), 16);
}

}  // namespace

std::optional<Receipt> Receipt::parse(ByteView text) {
    constexpr std::size_t parts_wanted = 3;
    if (text.size() != parts_wanted * kPartDigits) return std::nullopt;
    const auto book = part_of(text, 0);
    const auto lease = part_of(text, 1);
    const auto secret = part_of(text, 2);
    if (!book || !lease || !secret) return std::nullopt;
    return Receipt{*book, *lease, *secret};
}

ReceiptHandle Receipt::text() const { return hexadecimal_words({book, lease, secret}); }

Receipt LeaseBook::add(const Lease& lease) {
    const Receipt receipt{id_, ++last_, random_.next()};
    add(receipt, lease);
    return receipt;
}

void LeaseBook::add(const Receipt& receipt, const Lease& lease) {
    leases_[receipt.lease] = {
        lease, receipt.book, receipt.secret, add_end(lease.until, receipt.lease)};
    gauge_ += lease.bytes + kLeaseBytes;
}

std::optional<Lease> LeaseBook::find(const Receipt& receipt) const {
    const auto found = leases_.find(receipt.lease);
    if (found == leases_.end()) return std::nullopt;
    const Entry& entry = found->second;
    if (entry.book != receipt.book || entry.secret != receipt.secret) return std::nullopt;
    return entry.lease;
}

std::optional<Receipt> LeaseBook::successor_of(const Receipt& receipt) const {
    const auto found = leases_.find(receipt.lease);
    if (found == leases_.end() || receipt.secret == 0) return std::nullopt;
    const Entry& entry = found->second;
    if (entry.book != receipt.book || entry.lease.previous_secret != receipt.secret)
        return std::nullopt;
    return Receipt{entry.book, receipt.lease, entry.secret};
}

std::optional<Lease> LeaseBook::take(const Receipt& receipt) {
    return find(receipt) ? take(receipt.lease) : std::nullopt;
}

std::optional<Lease> LeaseBook::take(std::uint64_t number) {
    const auto entry = leases_.extract(number);
    if (!entry) return std::nullopt;
    const Lease& lease = entry.mapped().lease;
    ends_.erase(entry.mapped().end);
    gauge_ -= lease.bytes + kLeaseBytes;
    return lease;
}

void LeaseBook::set_until(const Receipt& receipt, Milliseconds until) {
    if (!find(receipt)) return;
    Entry& entry = leases_[receipt.lease];
    ends_.erase(entry.end);
    entry.lease.until = until;
    entry.end = add_end(until, receipt.lease);
}

LeaseBook::Ends::const_iterator LeaseBook::add_end(Milliseconds until, std::uint64_t number) {
    // The newest lease usually ends last.
    return ends_.emplace_hint(ends_.end(), until, number);
}

std::optional<Lease> LeaseBook::take_expired(Milliseconds now) {
    if (ends_.empty() || ends_.begin()->first > now) return std::nullopt;
    return take(ends_.begin()->second);
}

std::vector<Lease> LeaseBook::take_all() {
    std::vector<Lease> out;
    out.reserve(leases_.size());
    for (const auto& [id, entry] : std::exchange(leases_, {})) {
        gauge_ -= entry.lease.bytes + kLeaseBytes;
        out.push_back(entry.lease);
    }
    ends_.clear();
    return out;
}

}  // namespace lvt::sqs
