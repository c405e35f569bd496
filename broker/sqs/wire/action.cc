#include "broker/sqs/wire/action.h"

#include <algorithm>
#include <cctype>

namespace lvt::sqs {

std::size_t SendEntry::bytes() const {
    std::size_t bytes = body.size();
    for (const MessageAttribute& one : attributes)
        bytes += one.name.size() + one.type.size() + one.value.size();
    return bytes;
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
