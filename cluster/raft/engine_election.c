// Changes to an election that libraft's public API cannot make.
#include "cluster/raft/engine.h"

#include <raft.h>
#include <string.h>

void lvt_engine_skip_terms(struct lvt_engine* engine, uint64_t term, struct raft_update* update) {
    struct raft* raft = lvt_engine_raft(engine);
    if (raft->state != RAFT_CANDIDATE || raft->candidate_state.in_pre_vote) return;
    if (!(update->flags & (RAFT_UPDATE_CURRENT_TERM)) || raft->current_term >= term) return;
    // To the others, this looks like a candidate whose earlier requests were lost.
    raft->current_term = term;
    if (!(update->flags & (RAFT_UPDATE_MESSAGES))) return;
    for (unsigned i = 0; i < update->messages.n; ++i) {
        struct raft_message* message = &update->messages.batch[i];
        if (message->type == RAFT_REQUEST_VOTE) message->request_vote.term = term;
    }
}

void lvt_engine_forget_leader(struct lvt_engine* engine, uint64_t now) {
    if (now >= raft_timeout(lvt_engine_raft(engine))) lvt_engine_drop_leader(engine);
}

void lvt_engine_drop_leader(struct lvt_engine* engine) {
    struct raft* raft = lvt_engine_raft(engine);
    if (raft->state != RAFT_FOLLOWER) return;
    raft_free(raft->follower_state.current_leader.address);
    memset(&raft->follower_state.current_leader, 0, sizeof raft->follower_state.current_leader);
}
