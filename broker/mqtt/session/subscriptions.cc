#include "broker/mqtt/session/subscriptions.h"

#include "broker/mqtt/codec.h"

#include <algorithm>

namespace lvt::broker::mqtt {

void Grant::add(const SubscriptionOptions& options) {
    is_wanted = true;
    qos = std::max(qos, options.qos);
    keeps_retain |= options.retain_as_published;
    if (options.id != 0) append_property(ids, {PropertyId::subscription_id, options.id});
}

const Subscription* Subscriptions::find(ByteView filter) const {
    const auto found = all_.find(filter);
    return found == all_.end() ? nullptr : &found->second;
}

void Subscriptions::put(const Bytes& filter, const Subscription& subscription) {
    erase(filter);
    const auto added = all_.emplace(filter, subscription).first;
    if (subscription.slot >= kFirstSharedSlot || has_wildcard(filter)) patterns_.push_back(&*added);
    if (subscription.options.no_local) ++no_local_count_;
    if (filter.find('*') != Bytes::npos) ++asterisk_count_;
}

void Subscriptions::erase(const Bytes& filter) {
    const auto found = all_.find(filter);
    if (found == all_.end()) return;
    std::erase(patterns_, &*found);
    if (found->second.options.no_local) --no_local_count_;
    if (filter.find('*') != Bytes::npos) --asterisk_count_;
    all_.erase(found);
}

Grant Subscriptions::match(ConsumerSlot slot, ByteView topic, bool is_own) const {
    Grant grant;
    bool has_match = false;
    const auto add = [&](const Subscription& one) {
        has_match = true;
        if (!is_own || !one.options.no_local) grant.add(one.options);
    };
    const bool is_shared = slot >= kFirstSharedSlot;
    if (!is_shared && patterns_.size() < all_.size())
        if (const Subscription* const one = find(topic); one && one->slot == slot) add(*one);
    for (const Map::value_type* const pattern : patterns_) {
        const auto& [text, one] = *pattern;
        if (one.slot == slot && matches(is_shared ? parse_filter(text)->filter : text, topic))
            add(one);
    }
    // The message was routed before a subscription changed, or by a binding that an operator made.
    // It is dropped only if the exchange's wider wildcards can explain it.
    if (!has_match && !topic.starts_with('$') && !has_asterisk())
        grant.add({.qos = static_cast<std::uint8_t>(slot == kQos0Slot ? 0 : 1)});
    return grant;
}

}  // namespace lvt::broker::mqtt
