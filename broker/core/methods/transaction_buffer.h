// TransactionBuffer: keeps the publishes of transactional channels until tx.commit, within the
// budget of PinnedMemory. Publishing fills the buffer, and Transactions commits it.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class Sessions;

class TransactionBuffer {
public:
    TransactionBuffer(CoreContext& core, Sessions& sessions) : core_(core), sessions_(sessions) {}

    /// Keeps the publish with the queues of `route`. Later changes of bindings do not affect it.
    void add(ChannelState& channel, Publish& command, const Route& route);
    /// Rolls the largest transaction back if transactions keep a memory alarm on that consuming
    /// cannot end. The alarm blocks their commits. `excess_bytes` are above the watermark.
    void relieve_alarm(std::uint64_t excess_bytes);

private:
    /// Rolls the largest transaction back and closes its connection.
    void end_largest(ByteView reason);

    CoreContext& core_;
    Sessions& sessions_;
};

}  // namespace lvt::broker
