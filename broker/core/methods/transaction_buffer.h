// TransactionBuffer: keeps the publishes of transactional channels until tx.commit, within a memory
// limit for all of them. Publishing fills the buffer, and Transactions commits it.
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

private:
    /// Rolls the largest transaction back and closes its connection.
    void end_largest();

    CoreContext& core_;
    Sessions& sessions_;
    /// The size of all open transactions. It must outlive their channels.
    std::uint64_t bytes_ = 0;
};

}  // namespace lvt::broker
