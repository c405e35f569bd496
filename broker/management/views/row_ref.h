// References by which the rows of a list are found again in a later turn. find_row() returns null
// if the object has been deleted. All calls are made on the core's thread.
#pragma once

#include "broker/core/context/session_state.h"
#include "broker/core/core.h"
#include "broker/core/queue/queue.h"
#include "broker/core/topology/topology.h"

namespace lvt::broker {

inline storage::QueueUid row_ref(const QueueEntry& queue) { return queue.uid; }
inline const QueueEntry* find_row(const Core& core, storage::QueueUid uid) {
    return core.topology().find_entry(uid);
}

struct SessionRef {
    LaneIndex lane;
    SessionId id;
};
inline SessionRef row_ref(const SessionState& session) { return {session.lane, session.id}; }
inline const SessionState* find_row(const Core& core, const SessionRef& ref) {
    const auto& lane = core.sessions()[ref.lane];
    const SessionState* const session =
        ref.id.slot < lane.size() ? lane[ref.id.slot].get() : nullptr;
    return session && session->id == ref.id && session->vhost ? session : nullptr;
}

struct ChannelRef {
    SessionRef session;
    ChannelId id;
    std::uint64_t incarnation;
};
inline ChannelRef row_ref(const ChannelState& channel) {
    return {row_ref(*channel.session), channel.id, channel.incarnation};
}
inline const ChannelState* find_row(const Core& core, const ChannelRef& ref) {
    const SessionState* const session = find_row(core, ref.session);
    if (!session) return nullptr;
    const auto found = session->channels.find(ref.id);
    const bool is_there =
        found != session->channels.end() && found->second->incarnation == ref.incarnation;
    return is_there ? found->second.get() : nullptr;
}

/// Holds for the types of rows that can be very numerous, and are therefore read in pages.
template <class Row>
concept FoundAgain = requires(const Row& row) { row_ref(row); };

}  // namespace lvt::broker
