// Writes the answers to the actions on messages. Empty lists are left out, because some clients
// reject them.
#pragma once

#include "broker/sqs/wire/answer.h"
#include "broker/sqs/wire/message_form.h"

#include <vector>

namespace lvt::sqs {

/// Identifies a message that a queue has accepted.
struct Sent {
    Uuid message_id;
    /// It is 0 in standard queues.
    std::uint64_t sequence_number = 0;

    /// Returns the SequenceNumber, or an empty string.
    Bytes sequence_text() const;
};

struct SendOutcome {
    /// Its list `failed` includes the entries that the queue has rejected.
    SendMessages action;
    /// It has one element for each entry of the action.
    std::vector<Sent> sent = {};
    /// These are the places of the entries that have succeeded, in the order of their confirms.
    std::vector<std::size_t> successful = {};
};

/// The outcome of deletes, or of changes of visibility.
struct SettleOutcome {
    std::vector<SettleEntry> successful;
    std::vector<FailedEntry> failed;
    bool is_batch = false;
};

struct ReceiveOutcome {
    ReceiveMessage action;
    Bytes region;
    std::vector<ReceivedMessage> messages;
};

[[nodiscard]] Answer answer_of(const SendOutcome& outcome);
[[nodiscard]] Answer answer_of(const SettleOutcome& outcome);
[[nodiscard]] Answer answer_of(const ReceiveOutcome& outcome);

}  // namespace lvt::sqs
