#include "broker/sqs/wire/message_answers.h"

#include "broker/sqs/wire/json_writer.h"

#include <fmt/format.h>

namespace lvt::sqs {

namespace {

/// A usual entry of an answer fits into this size, without the message's body.
constexpr std::size_t kAnswerEntryBytes = 200;

void write_failed(JsonWriter& out, const FailedEntry& entry) {
    const ErrorName& name = name_of(entry.error.code);
    out.begin_object();
    out.key("Id").string(entry.id);
    out.key("SenderFault").value(name.is_senders());
    out.key("Code").string(name.old_code);
    out.key("Message").string(entry.error.message);
    out.end_object();
}

void write_sent(JsonWriter& out, const SendEntry& entry, const Sent& sent) {
    out.begin_object();
    out.key("MessageId").string(sent.message_id);
    out.key("MD5OfMessageBody").string(entry.body_md5);
    if (!entry.id.empty()) out.key("Id").string(entry.id);
    if (!entry.attributes_md5.empty())
        out.key("MD5OfMessageAttributes").string(entry.attributes_md5);
    if (!entry.system_attributes_md5.empty())
        out.key("MD5OfMessageSystemAttributes").string(entry.system_attributes_md5);
    if (sent.sequence_number != 0) out.key("SequenceNumber").string(sent.sequence_text());
    out.end_object();
}

template <class Entry, class Write>
void write_list(JsonWriter& out, ByteView name, const std::vector<Entry>& entries, Write write) {
    if (entries.empty()) return;
    out.key(name).begin_array();
    for (const Entry& entry : entries) write(out, entry);
    out.end_array();
}

template <class Entry, class Write>
AnswerBody batch_body(
    const std::vector<Entry>& successful, const std::vector<FailedEntry>& failed, Write write) {
    JsonWriter out((successful.size() + failed.size()) * kAnswerEntryBytes);
    out.begin_object();
    write_list(out, "Successful", successful, write);
    write_list(out, "Failed", failed, write_failed);
    return AnswerBody(out.end_object().take());
}

}  // namespace

Bytes Sent::sequence_text() const {
    return sequence_number == 0 ? Bytes() : fmt::format("{:020}", sequence_number);
}

Answer answer_of(const SendOutcome& outcome) {
    const SendMessages& action = outcome.action;
    const auto write = [&](JsonWriter& out, std::size_t place) {
        write_sent(out, action.entries[place], outcome.sent[place]);
    };
    if (action.is_batch) return batch_body(outcome.successful, action.failed, write);
    if (!action.failed.empty()) return action.failed.back().error;
    JsonWriter out(kAnswerEntryBytes);
    write(out, 0);
    return AnswerBody(out.take());
}

Answer answer_of(const SettleOutcome& outcome) {
    const auto write = [](JsonWriter& out, const SettleEntry& entry) {
        out.begin_object().key("Id").string(entry.id).end_object();
    };
    if (outcome.is_batch) return batch_body(outcome.successful, outcome.failed, write);
    if (!outcome.failed.empty()) return outcome.failed.back().error;
    return AnswerBody();
}

Answer answer_of(const ReceiveOutcome& outcome) {
    const auto write = [&](JsonWriter& out, const ReceivedMessage& one) {
        write_received(out, one, outcome.action, outcome.region);
    };
    std::size_t bytes = 0;
    for (const ReceivedMessage& one : outcome.messages)
        bytes += kAnswerEntryBytes + one.message->body().size();
    JsonWriter out(bytes);
    out.begin_object();
    write_list(out, "Messages", outcome.messages, write);
    return AnswerBody(out.end_object().take());
}

}  // namespace lvt::sqs
