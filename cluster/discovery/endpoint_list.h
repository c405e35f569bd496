// EndpointList holds the URLs of one service, of which any can handle a request.
#pragma once

#include "cluster/discovery/discovery_error.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

namespace lvt::discovery {

class EndpointList {
public:
    /// `urls` must not be empty.
    explicit EndpointList(std::vector<std::string> urls) : urls_(std::move(urls)) {}

    /// Calls `request` with each URL until it succeeds or is cancelled. The URL that has worked
    /// comes first next time. The error has each different message, and is permanent or has a
    /// status only if that holds at all endpoints.
    template <class Request>
    auto ask_each(const Request& request) -> decltype(request(std::string())) {
        std::optional<DiscoveryError> all;
        for (std::size_t left = urls_.size(); left > 0; --left) {
            auto result = request(urls_.front());
            if (result.has_value() || result.error().failure == Failure::cancelled) return result;
            const DiscoveryError& error = result.error();
            if (!all) all = error;
            if (!all->message.contains(error.message)) all->message += "; " + error.message;
            if (all->failure != error.failure) all->failure = Failure::transient;
            if (all->status != error.status) all->status = 0;
            std::ranges::rotate(urls_, urls_.begin() + 1);
        }
        return all.value_or(permanent("no endpoint is configured"));
    }

private:
    std::vector<std::string> urls_;
};

}  // namespace lvt::discovery
