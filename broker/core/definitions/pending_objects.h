// PendingObjects: the queues and exchanges that this node's pending proposals create, and the
// bindings that they delete. Several proposals can name one object, which counts once.
#pragma once

#include "broker/core/api/admin_request.h"

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

namespace lvt::broker {

class Topology;

class PendingObjects {
public:
    enum class Kind : std::uint8_t { new_queue, new_exchange, deleted_binding };
    struct Object {
        Kind kind = Kind::new_queue;
        Bytes vhost;
        Bytes name;
    };

    /// Returns the object that the request's first command creates or deletes, if there is one.
    static std::optional<Object> object_of(
        const Topology& topology, const ChangeDefinitions& request);
    static Object object_of(const DeleteBinding& deletion);

    void add(const Object& object);
    void remove(const Object& object);
    bool contains(const Object& object) const;
    std::size_t count(Kind kind, const Bytes& vhost) const;
    std::size_t count(Kind kind) const;

private:
    /// This maps the name of each object to its number of proposals.
    using Names = std::map<Bytes, std::size_t>;
    std::map<std::pair<Kind, Bytes>, Names> by_vhost_;
};

}  // namespace lvt::broker
