// SharedParts lets the optional parts of a node find each other's objects by type.
#pragma once

#include <map>
#include <typeindex>

namespace lvt::broker {

/// Objects are added before the node's threads start, and must outlive their users.
class SharedParts {
public:
    template <class T>
    void add(T& part) {
        parts_[typeid(T)] = &part;
    }
    /// Returns null if the node has no such part.
    template <class T>
    T* find() const {
        const auto found = parts_.find(typeid(T));
        return found == parts_.end() ? nullptr : static_cast<T*>(found->second);
    }

private:
    std::map<std::type_index, void*> parts_;
};

}  // namespace lvt::broker
