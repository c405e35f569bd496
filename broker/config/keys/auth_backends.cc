#include "broker/config/keys/auth_backends.h"

namespace lvt::broker {

std::optional<AuthChain::Missing> AuthChain::missing_at(
    const std::string& number, const AuthBackend& place, const AuthChain* cached) const {
    const auto is_here = [cached](const std::string& backend) {
        if (backend == "cache" || backend == "rabbit_auth_backend_cache")
            return cached && !cached->places_.empty() && cached->missing(*cached).empty();
        return backend.empty() || backend == "internal" ||
               backend == "rabbit_auth_backend_internal";
    };
    const std::string key = number.empty() ? key_ : key_ + "." + number;
    const bool both = place.authn == place.authz;
    if (!is_here(place.authn)) return Missing{both ? key : key + ".authn", place.authn};
    if (!is_here(place.authz)) return Missing{key + ".authz", place.authz};
    return std::nullopt;
}

std::vector<AuthChain::Missing> AuthChain::missing(const AuthChain& cached) const {
    std::vector<Missing> out;
    for (const auto& [number, place] : places_)
        if (auto one = missing_at(number, place, &cached == this ? nullptr : &cached))
            out.push_back(std::move(*one));
    return out;
}

bool AuthChain::lets_own_users_in(const AuthChain& cached) const {
    return places_.empty() || missing(cached).size() < places_.size();
}

}  // namespace lvt::broker
