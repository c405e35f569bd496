#include "broker/logins/ldap/ldap_servers.h"

#include "broker/logins/ldap/ldap_library.h"

#include <algorithm>

namespace lvt::broker {

namespace {

constexpr Milliseconds kLdapSilenceMax{2000};

ClientTls like_libldap(ClientTls tls, const LdapLibrary& library) {
    if (tls.cacertfile.empty()) tls.cacertfile = library.system_ca_file;
    tls.accepts_old_servers = true;
    return tls;
}

}  // namespace

LdapServers::LdapServers(const LdapLibrary& library, LdapSettings settings)
    : library_(library),
      settings_(std::move(settings)),
      tls_(like_libldap(settings_.tls, library)) {}

void LdapServers::note_request(const std::string& address) {
    const std::lock_guard lock(mutex_);
    asked_since_.try_emplace(address, clock_.now().monotonic);
}

void LdapServers::note_answer(const std::string& address) {
    const std::lock_guard lock(mutex_);
    asked_since_.erase(address);
}

bool LdapServers::is_silent(const std::string& address) const {
    const std::lock_guard lock(mutex_);
    const auto found = asked_since_.find(address);
    return found != asked_since_.end() &&
           clock_.now().monotonic - found->second >= std::min(kLdapSilenceMax, settings_.timeout);
}

}  // namespace lvt::broker
