#include "protocol/mqtt/topic.h"

#include <algorithm>

namespace lvt::mqtt {

bool has_wildcard(ByteView text) {
    return std::ranges::any_of(text, [](char c) { return c == '+' || c == '#'; });
}

bool is_topic_name(ByteView text) { return !text.empty() && !has_wildcard(text); }

std::optional<TopicFilter> parse_filter(ByteView text) {
    constexpr ByteView kShare = "$share/";
    ByteView group;
    if (text.starts_with(kShare)) {
        const std::size_t end = text.find('/', kShare.size());
        if (end == ByteView::npos) return std::nullopt;
        group = text.substr(kShare.size(), end - kShare.size());
        if (!is_topic_name(group)) return std::nullopt;
        text.remove_prefix(end + 1);
    }
    if (text.empty()) return std::nullopt;
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (text[at] != '+' && text[at] != '#') continue;
        const bool starts_level = at == 0 || text[at - 1] == '/';
        const bool ends_level = at + 1 == text.size() || (text[at] == '+' && text[at + 1] == '/');
        if (!starts_level || !ends_level) return std::nullopt;
    }
    return TopicFilter{group, text};
}

bool matches(ByteView filter, ByteView topic) {
    if (topic.starts_with('$') && !filter.starts_with('$')) return false;
    for (; !filter.empty(); filter.remove_prefix(1)) {
        if (filter.front() == '#') return true;
        if (filter.front() == '+')
            topic.remove_prefix(std::min(topic.find('/'), topic.size()));
        else if (topic.starts_with(filter.front()))
            topic.remove_prefix(1);
        else
            return topic.empty() && filter == "/#";
    }
    return topic.empty();
}

}  // namespace lvt::mqtt
