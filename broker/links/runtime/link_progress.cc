#include "broker/links/runtime/link_progress.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

namespace lvt::broker {

namespace {

const boost::json::value* progress_field(const boost::json::value& value, const char* name) {
    return value.is_object() ? value.get_object().if_contains(name) : nullptr;
}

Bytes progress_text(const boost::json::value& value, const char* name) {
    const boost::json::value* const field = progress_field(value, name);
    return field && field->is_string() ? Bytes(field->get_string()) : Bytes();
}

std::optional<std::int64_t> progress_number(const boost::json::value& value, const char* name) {
    const boost::json::value* const field = progress_field(value, name);
    if (!field || !field->is_int64() || field->get_int64() < 0) return std::nullopt;
    return field->get_int64();
}

}  // namespace

LinkProgress carry_over(LinkProgress old, const Bytes& source, const Bytes& stream) {
    if (old.source != source) {
        old.transfer.remaining.reset();
        old.transfer.last_offset.reset();
        if (old.stream != stream) {
            old.transfer = {};
            old.stream_uid = 0;
        }
    }
    old.source = source;
    old.stream = stream;
    return old;
}

Bytes encode_link_progress(const LinkProgress& progress) {
    const TransferProgress& transfer = progress.transfer;
    boost::json::object fields{{"source", progress.source}, {"stream", progress.stream}};
    if (transfer.offset) fields["offset"] = *transfer.offset;
    if (transfer.mark) {
        fields["mark_offset"] = transfer.mark->offset;
        fields["mark_checksum"] = transfer.mark->checksum;
    }
    if (transfer.remaining) fields["remaining"] = *transfer.remaining;
    if (transfer.last_offset) fields["last_offset"] = *transfer.last_offset;
    if (transfer.started_at) fields["started_at"] = *transfer.started_at;
    if (progress.stream_uid != 0) fields["stream_uid"] = progress.stream_uid;
    boost::json::array queues;
    for (const OwnQueue& one : progress.queues)
        queues.emplace_back(
            boost::json::object{
                {"name", one.name},
                {"uri", one.uri},
                {"exchange", one.exchange},
                {"key", one.key}});
    if (!queues.empty()) fields["queues"] = std::move(queues);
    return boost::json::serialize(fields);
}

LinkProgress decode_link_progress(ByteView record) {
    boost::system::error_code error;
    const boost::json::value value = boost::json::parse(record, error);
    LinkProgress progress;
    progress.source = progress_text(value, "source");
    progress.stream = progress_text(value, "stream");
    TransferProgress& transfer = progress.transfer;
    transfer.offset = progress_number(value, "offset");
    if (const auto offset = progress_number(value, "mark_offset")) {
        const std::int64_t checksum = progress_number(value, "mark_checksum").value_or(0);
        transfer.mark = StreamMark{*offset, static_cast<std::uint32_t>(checksum)};
    }
    if (const auto count = progress_number(value, "remaining"))
        transfer.remaining = static_cast<std::uint64_t>(*count);
    transfer.last_offset = progress_number(value, "last_offset");
    transfer.started_at = progress_number(value, "started_at");
    progress.stream_uid = progress_number(value, "stream_uid").value_or(0);
    const boost::json::value* const queues = progress_field(value, "queues");
    if (!queues || !queues->is_array()) return progress;
    for (const boost::json::value& one : queues->get_array())
        progress.queues.push_back(
            {progress_text(one, "name"),
             progress_text(one, "uri"),
             progress_text(one, "exchange"),
             progress_text(one, "key")});
    return progress;
}

}  // namespace lvt::broker
