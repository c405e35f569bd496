// ReplyCache remembers a service's replies for a fixed time, within a fixed number of bytes.
//
// An expired grant is kept for a grace time, in which it can be extended while the service fails.
#pragma once

#include "broker/logins/user_service.h"

#include <list>
#include <unordered_map>

namespace lvt::broker {

class ReplyCache {
public:
    ReplyCache(Milliseconds lifetime, Milliseconds grace, std::size_t bytes_max)
        : lifetime_(lifetime), grace_(grace), bytes_max_(bytes_max) {}

    /// Returns null if there is no reply, or it has expired. The pointer is valid until a change.
    const ServiceReply* find(ByteView key, Milliseconds now) const;
    /// Drops the oldest replies if that is necessary to make room. If there is an `owner`, the
    /// reply is dropped some time after that object.
    void put(
        Bytes key, ServiceReply reply, Milliseconds now,
        std::optional<std::weak_ptr<const void>> owner = std::nullopt);
    /// Makes a grant valid for another lifetime, but not beyond the end of its grace time. Returns
    /// false if there is no grant, or that time is over.
    bool extend(ByteView key, Milliseconds now);
    void erase(ByteView key);
    void clear();
    std::size_t bytes() const { return bytes_; }

private:
    struct Entry {
        Bytes key;
        ServiceReply reply;
        Milliseconds expires{0};
        Milliseconds grace_ends{0};
        std::optional<std::weak_ptr<const void>> owner;

        std::size_t size() const;
    };

    void drop(std::list<Entry>::iterator entry);
    void drop_orphans();

    const Milliseconds lifetime_;
    const Milliseconds grace_;
    const std::size_t bytes_max_;
    std::size_t bytes_ = 0;
    std::uint64_t puts_ = 0;
    /// The oldest entry comes first.
    std::list<Entry> entries_;
    std::unordered_map<ByteView, std::list<Entry>::iterator> by_key_;
};

}  // namespace lvt::broker
