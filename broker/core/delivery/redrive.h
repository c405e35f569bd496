// Recognises the publishes of an SQS redrive.
#pragma once

#include "broker/core/context/session_state.h"
#include "broker/core/message/death_headers.h"

namespace lvt::broker {

/// A redriven message can stay in its source. So a full queue rejects it, whatever its overflow is.
/// The SQS endpoint also moves dead letters, which follow the overflow like any other.
inline bool is_redriven(const SessionState& session, const Message& message) {
    return message.provenance() == Provenance::moved && session.traits.redrives_messages &&
           !last_death_queue(message);
}

}  // namespace lvt::broker
