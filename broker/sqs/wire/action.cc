#include "broker/sqs/wire/action.h"

#include "protocol/base/base64.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include <algorithm>
#include <cctype>

namespace lvt::sqs {

std::size_t SendEntry::bytes() const {
    std::size_t bytes = body.size();
    for (const MessageAttribute& one : attributes)
        bytes += one.name.size() + one.type.size() + one.value.size();
    return bytes;
}

Bytes task_handle_of(const CancelMessageMoveTask& task) {
    return base64_encoded(
        boost::json::serialize(
            boost::json::object{{"taskId", task.task_id}, {"sourceArn", task.source_arn}}));
}

std::optional<CancelMessageMoveTask> read_task_handle(ByteView handle) {
    constexpr std::size_t handle_max = 1024;
    const auto text = handle.size() <= handle_max ? base64_decoded(handle) : std::nullopt;
    boost::system::error_code error;
    const boost::json::value value = boost::json::parse(text.value_or(""), error);
    if (error || !value.is_object()) return std::nullopt;
    const auto* const source = value.get_object().if_contains("sourceArn");
    const auto* const id = value.get_object().if_contains("taskId");
    if (!source || !id || !source->is_string() || !id->is_string()) return std::nullopt;
    return CancelMessageMoveTask{Bytes(source->get_string()), Bytes(id->get_string())};
}

Bytes queue_of_url(ByteView url) {
    url = url.substr(0, url.find('?'));
    while (url.ends_with('/')) url.remove_suffix(1);
    return Bytes(url.substr(url.rfind('/') + 1));
}

std::optional<Bytes> queue_of_arn(ByteView arn) {
    constexpr int colons = 5;
    if (!arn.starts_with("arn:") || std::count(arn.begin(), arn.end(), ':') != colons)
        return std::nullopt;
    const ByteView name = arn.substr(arn.rfind(':') + 1);
    return is_queue_name(name) ? std::optional(Bytes(name)) : std::nullopt;
}

bool is_queue_name(ByteView name) {
    constexpr std::size_t name_max = 80;
    if (name.size() > name_max) return false;
    if (is_fifo(name)) name.remove_suffix(kFifoEnding.size());
    return !name.empty() && std::all_of(name.begin(), name.end(), [](unsigned char c) {
        return std::isalnum(c) || c == '-' || c == '_';
    });
}

}  // namespace lvt::sqs
