#include "cluster/node/leases.h"

#include "protocol/base/byte_reader.h"
#include "protocol/base/byte_writer.h"

#include <algorithm>
#include <ranges>
#include <tuple>
#include <utility>

namespace lvt::cluster {
namespace {

/// A lease lasts this long on the leader's clock if that of its holder is slower by a tenth.
constexpr std::uint64_t kLongestLeaseMs = kLeaseMs + kLeaseMs / 9;
/// A node that has sent no request for this long hangs, and its last one tells nothing any more.
constexpr std::uint64_t kRequestMs = 4 * kRenewalMs;
/// A node that lags further forgets its oldest grants, whose leases have mostly ended.
constexpr std::size_t kPendingGrantsMax = 64;

void write_time(ByteWriter& out, LeaderTime time) {
    out.u64(time.term.value());
    out.u64(time.ms);
}

LeaderTime read_time(ByteReader& in) { return {Term{in.u64()}, in.u64()}; }

void write_nodes(ByteWriter& out, const std::vector<NodeId>& nodes) {
    out.u16(static_cast<std::uint16_t>(nodes.size()));
    for (const NodeId node : nodes) out.u64(node.value());
}

std::vector<NodeId> read_nodes(ByteReader& in) {
    std::vector<NodeId> nodes;
    for (std::size_t left = in.u16(); left > 0 && in.ok(); --left) nodes.emplace_back(in.u64());
    return nodes;
}

}  // namespace

Bytes encode_lease_message(const LeaseMessage& message) {
    Bytes bytes;
    ByteWriter out(bytes);
    out.u8(static_cast<std::uint8_t>(message.index() + 1));
    if (const auto* const request = std::get_if<LeaseRequest>(&message)) {
        out.u64(request->node.value());
        out.u64(request->starts);
        out.u64(request->asked_ms);
        out.u64(request->applied);
        out.u8(request->renews ? 1 : 0);
        write_nodes(out, request->unreached);
        write_nodes(out, request->awaited);
    } else if (const auto* const grant = std::get_if<LeaseGrant>(&message)) {
        out.u64(grant->starts);
        out.u64(grant->until_ms);
        out.u64(grant->index);
        write_time(out, grant->granted);
    } else if (const auto* const settled = std::get_if<Settled>(&message)) {
        out.u64(settled->index);
    } else {
        const auto& leased = std::get<LeasedProposal>(message);
        write_time(out, leased.echo);
        out.long_string(leased.proposal);
    }
    return bytes;
}

Result<LeaseMessage> decode_lease_message(ByteView bytes) {
    ByteReader in(bytes);
    std::optional<LeaseMessage> message;
    switch (in.u8()) {
        case 1:
            message = LeaseRequest{
                NodeId{in.u64()},
                in.u64(),
                in.u64(),
                in.u64(),
                in.u8() != 0,
                read_nodes(in),
                read_nodes(in)};
            break;
        case 2:
            message = LeaseGrant{in.u64(), in.u64(), in.u64(), read_time(in)};
            break;
        case 3:
            message = Settled{in.u64()};
            break;
        case 4:
            message = LeasedProposal{read_time(in), Bytes(in.long_string())};
            break;
        default:
            break;
    }
    if (!message || !in.ok() || !in.done())
        return Error{ErrorKind::corrupt, "a message about leases is malformed"};
    return std::move(*message);
}

Leases::Leases(Term term, std::uint64_t now_ms, const std::vector<NodeId>& members)
    : term_(term), elected_ms_(now_ms) {
    for (const NodeId member : members) holders_[member] = new_holder(0, now_ms);
}

Leases::Holder Leases::new_holder(std::uint64_t starts, std::uint64_t now_ms) const {
    return {.starts = starts, .renewed_ms = now_ms, .leases = {{0, elected_ms_ + kLongestLeaseMs}}};
}

std::vector<const LeaseRequest*> Leases::rivals_of(
    std::uint64_t now_ms, const LeaseRequest& request) const {
    std::vector<const LeaseRequest*> rivals;
    for (const auto& [node, other] : holders_) {
        if (now_ms < other.request_ends_ms &&
            (std::ranges::contains(request.unreached, node) ||
             std::ranges::contains(other.request.unreached, request.node)))
            rivals.push_back(&other.request);
    }
    return rivals;
}

bool Leases::gives_way(std::uint64_t now_ms, const LeaseRequest& request) const {
    const auto rank = [&](const LeaseRequest& one) {
        return std::tuple(!one.renews, rivals_of(now_ms, one).size(), one.node);
    };
    return std::ranges::any_of(rivals_of(now_ms, request), [&](const LeaseRequest* rival) {
        return rank(*rival) < rank(request);
    });
}

std::optional<LeaseGrant> Leases::grant(
    std::uint64_t now_ms, const LeaseRequest& request, const Log& log) {
    if (!std::ranges::contains(log.members, request.node)) return std::nullopt;
    Holder& holder = holders_[request.node];
    if (request.starts < holder.starts) return std::nullopt;
    // A process takes its predecessor's data and address, so that one has ended.
    if (request.starts > holder.starts) holder = new_holder(request.starts, now_ms);
    holder.has_stopped = false;
    holder.applied = std::max(holder.applied, request.applied);
    // A request that has got no lease is tried again, which does not show that its node still runs.
    if (std::exchange(holder.request, request) != request)
        holder.request_ends_ms = now_ms + kRequestMs;
    if (now_ms >= holder.request_ends_ms || gives_way(now_ms, request)) return std::nullopt;
    if (request.renews) holder.renewed_ms = now_ms;
    // Another leader may have been elected at any time after the confirmation.
    const std::uint64_t age_ms = now_ms - std::min(now_ms, log.confirmed_ms);
    if (log.confirmed_ms == 0 || age_ms >= kLeaseMs) return std::nullopt;
    if (holder.leases.empty() || holder.leases.back().index != log.last)
        holder.leases.push_back({log.last, 0});
    holder.leases.back().ends_ms = now_ms + kLongestLeaseMs;
    const std::uint64_t until_ms =
        log.members.size() == 1 ? kEndlessLease : request.asked_ms + kLeaseMs - age_ms;
    return LeaseGrant{request.starts, until_ms, log.last, {term_, now_ms}};
}

void Leases::release(NodeId node) {
    Holder& holder = holders_[node];
    holder.has_stopped = true;
    holder.leases.clear();
}

std::optional<Settled> Leases::take_settled(std::uint64_t now_ms, std::uint64_t committed) {
    std::uint64_t index = committed;
    for (auto& [node, holder] : holders_) {
        std::deque<Lease>& leases = holder.leases;
        while (!leases.empty() && leases.front().ends_ms <= now_ms) leases.pop_front();
        if (!leases.empty())
            index = std::min(index, std::max(holder.applied, leases.front().index));
    }
    if (index <= settled_.index) return std::nullopt;
    return settled_ = {index};
}

bool Leases::admits(std::uint64_t now_ms, LeaderTime echo) const {
    return echo.term == term_ && now_ms <= echo.ms + kLongestLeaseMs;
}

bool Leases::is_lost(std::uint64_t now_ms, NodeId member, bool is_refusing) const {
    const auto found = holders_.find(member);
    if (found == holders_.end()) return false;
    const Holder& holder = found->second;
    const auto awaits_it = [&](const Holder& other) {
        return now_ms < other.request_ends_ms && other.request.renews &&
               std::ranges::contains(other.request.awaited, member);
    };
    const bool has_lease = !holder.leases.empty() && now_ms < holder.leases.back().ends_ms;
    return holder.has_stopped ||
           (!has_lease && std::ranges::any_of(holders_ | std::views::values, awaits_it)) ||
           now_ms >= holder.renewed_ms + (is_refusing ? 2 * kRenewalMs : kServiceMs);
}

void PendingGrants::add(const LeaseGrant& grant) {
    if (grants_.size() == kPendingGrantsMax) grants_.pop_front();
    grants_.push_back(grant);
}

std::optional<LeaseGrant> PendingGrants::take(std::uint64_t applied) {
    // The log of a deposed leader may have been longer than that of its successor.
    const auto latest = std::ranges::find_last_if(
        grants_, [applied](const LeaseGrant& one) { return one.index <= applied; });
    if (latest.empty()) return std::nullopt;
    const LeaseGrant grant = latest.front();
    grants_.erase(grants_.begin(), std::next(latest.begin()));
    return grant;
}

}  // namespace lvt::cluster
