#include "cluster/node/lost_members.h"

#include <algorithm>

namespace lvt::cluster {
namespace {

bool is_unheard_by_majority(
    const LostMembers::Member& member, const std::vector<LostMembers::Member>& others) {
    std::size_t deaf = member.heard ? 0 : 1;
    for (const LostMembers::Member& other : others) {
        if (other.id != member.id && other.hears &&
            std::ranges::count(*other.hears, member.id) == 0)
            ++deaf;
    }
    return 2 * deaf > others.size() + 1;
}

}  // namespace

std::vector<NodeId> LostMembers::update(std::uint64_t now_ms, const std::vector<Member>& others) {
    if (!first_update_ms_) first_update_ms_ = now_ms;
    const std::uint64_t earliest_ms = std::max(now_ms, *first_update_ms_ + kUnheardMs);
    std::map<NodeId, std::uint64_t> unheard;
    std::vector<NodeId> lost;
    for (const Member& member : others) {
        if (!is_unheard_by_majority(member, others)) continue;
        const auto known = unheard_since_ms_.find(member.id);
        const std::uint64_t since_ms =
            known == unheard_since_ms_.end() ? earliest_ms : known->second;
        unheard[member.id] = since_ms;
        if (member.ended || now_ms >= since_ms + kUnheardMs) lost.push_back(member.id);
    }
    unheard_since_ms_ = std::move(unheard);
    return lost;
}

}  // namespace lvt::cluster
