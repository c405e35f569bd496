// Lowers a leader's match index of one follower, which libraft's public API cannot do.
#include "cluster/raft/engine.h"

#include <raft.h>
#include <stdlib.h>
#include <string.h>

// These functions are internal to libraft. They can be called because the library is linked
// statically, and engine.c accepts only one version of it.
// NOLINTBEGIN(readability-identifier-naming)
int progressRebuildArray(struct raft* raft, const struct raft_configuration* configuration);
void progressCatchUpStart(struct raft* raft, unsigned index);
// NOLINTEND(readability-identifier-naming)

bool lvt_engine_reset_progress(struct lvt_engine* engine, uint64_t server) {
    struct raft* raft = lvt_engine_raft(engine);
    struct raft_configuration* current = &raft->configuration;
    unsigned index = 0;
    while (index < current->n && current->servers[index].id != server) ++index;
    if (raft->state != RAFT_LEADER || index == current->n) return false;

    struct raft_configuration same = *current;
    same.servers = malloc(current->n * sizeof *same.servers);
    if (same.servers == NULL) return false;
    memcpy(same.servers, current->servers, current->n * sizeof *same.servers);
    // libraft initialises the progress of every server that the current configuration lacks.
    current->servers[index].id = 0;
    const bool rebuilt = progressRebuildArray(raft, &same) == 0;
    current->servers[index].id = server;
    free(same.servers);
    if (rebuilt && raft->leader_state.promotee_id == server) progressCatchUpStart(raft, index);
    return rebuilt;
}
