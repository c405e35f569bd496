// ReplyCache remembers a service's replies for a fixed time, within a fixed number of bytes.
#pragma once

#include "broker/logins/user_service.h"

#include <list>
#include <unordered_map>

namespace lvt::broker {

class ReplyCache {
public:
    ReplyCache(Milliseconds lifetime, std::size_t bytes_max)
        : lifetime_(lifetime), bytes_max_(bytes_max) {}

    /// Returns null if there is no reply, or it has expired. The pointer is valid until a change.
    const ServiceReply* find(ByteView key, Milliseconds now) const;
    /// Drops the oldest replies if that is necessary to make room.
    void put(Bytes key, ServiceReply reply, Milliseconds now);
    void clear();
    std::size_t bytes() const { return bytes_; }

private:
    struct Entry {
        Bytes key;
        ServiceReply reply;
        Milliseconds expires{0};

        std::size_t size() const;
    };

    void drop(std::list<Entry>::iterator entry);

    const Milliseconds lifetime_;
    const std::size_t bytes_max_;
    std::size_t bytes_ = 0;
    /// The oldest entry comes first.
    std::list<Entry> entries_;
    std::unordered_map<ByteView, std::list<Entry>::iterator> by_key_;
};

}  // namespace lvt::broker
