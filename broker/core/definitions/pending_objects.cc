#include "broker/core/definitions/pending_objects.h"

#include "broker/core/topology/topology.h"

namespace lvt::broker {

std::optional<PendingObjects::Object> PendingObjects::object_of(
    const Topology& topology, const ChangeDefinitions& request) {
    if (request.commands.empty()) return std::nullopt;
    const MetadataCommand& first = request.commands.front();
    if (const auto* const put = std::get_if<PutQueue>(&first)) {
        const VirtualHost* const vhost = topology.find_vhost(put->vhost);
        if (vhost && !vhost->find_queue(put->name))
            return Object{Kind::new_queue, put->vhost, put->name};
    }
    if (const auto* const put = std::get_if<PutExchange>(&first)) {
        const VirtualHost* const vhost = topology.find_vhost(put->vhost);
        if (vhost && !vhost->find_exchange(put->name))
            return Object{Kind::new_exchange, put->vhost, put->name};
    }
    if (const auto* const deletion = std::get_if<DeleteBinding>(&first))
        return object_of(*deletion);
    return std::nullopt;
}

PendingObjects::Object PendingObjects::object_of(const DeleteBinding& deletion) {
    return {Kind::deleted_binding, deletion.vhost, encode_metadata(deletion)};
}

void PendingObjects::add(const Object& object) {
    ++by_vhost_[{object.kind, object.vhost}][object.name];
}

void PendingObjects::remove(const Object& object) {
    Names& names = by_vhost_.at({object.kind, object.vhost});
    if (--names.at(object.name) == 0) names.erase(object.name);
    if (names.empty()) by_vhost_.erase({object.kind, object.vhost});
}

bool PendingObjects::contains(const Object& object) const {
    const auto names = by_vhost_.find({object.kind, object.vhost});
    return names != by_vhost_.end() && names->second.contains(object.name);
}

std::size_t PendingObjects::count(Kind kind, const Bytes& vhost) const {
    const auto names = by_vhost_.find({kind, vhost});
    return names == by_vhost_.end() ? 0 : names->second.size();
}

std::size_t PendingObjects::count(Kind kind) const {
    std::size_t sum = 0;
    for (const auto& [key, names] : by_vhost_) sum += key.first == kind ? names.size() : 0;
    return sum;
}

}  // namespace lvt::broker
