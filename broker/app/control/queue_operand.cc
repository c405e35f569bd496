#include "broker/app/control/queue_operand.h"

namespace lvt::broker {

namespace json = boost::json;

namespace {

/// This pattern matches every name, so it is not evaluated.
constexpr std::string_view kAnyName = ".*";

Result<std::optional<Regex>> pattern_argument(const json::object& args, std::string_view key) {
    const Bytes text = text_argument(args, key);
    if (text.empty() || text == kAnyName) return std::optional<Regex>();
    Result<Regex> pattern = Regex::parse(text);
    if (pattern.has_error()) return std::move(pattern).error();
    return std::optional<Regex>(std::move(*pattern));
}

}  // namespace

Bytes text_argument(const json::object& args, std::string_view key) {
    const json::value* const value = args.if_contains(key);
    return value && value->is_string() ? Bytes(value->get_string()) : Bytes();
}

const QueueEntry* queue_argument(const Topology& topology, const json::object& args) {
    const VirtualHost* const vhost = topology.find_vhost(text_argument(args, "vhost"));
    return vhost ? vhost->find_queue(text_argument(args, "queue")) : nullptr;
}

bool has_quorum(const QueueEntry& queue) {
    return queue.replicated || queue.settings.type != QueueType::classic;
}

Result<QueueChoice> choice_argument(const json::object& args) {
    QueueChoice out;
    const Bytes type = text_argument(args, "type");
    if (type == "classic") out.type = QueueType::classic;
    if (type == "quorum") out.type = QueueType::quorum;
    if (type == "stream") out.type = QueueType::stream;
    Result<std::optional<Regex>> vhosts = pattern_argument(args, "vhost_pattern");
    if (vhosts.has_error()) return std::move(vhosts).error();
    Result<std::optional<Regex>> queues = pattern_argument(args, "queue_pattern");
    if (queues.has_error()) return std::move(queues).error();
    out.vhosts = std::move(*vhosts);
    out.queues = std::move(*queues);
    return out;
}

}  // namespace lvt::broker
