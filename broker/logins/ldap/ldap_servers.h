// LdapServers: what all connections of the backend share. Any thread may use it.
#pragma once

#include "broker/logins/ldap/ldap_settings.h"

#include <map>
#include <mutex>

namespace lvt::broker {

struct LdapLibrary;

class LdapServers {
public:
    /// `library` must outlive it.
    LdapServers(const LdapLibrary& library, LdapSettings settings);

    const LdapLibrary& library() const { return library_; }
    const LdapSettings& settings() const { return settings_; }
    SharedTlsContext& tls() { return tls_; }

    // These functions take a numeric address.

    void note_request(const std::string& address);
    void note_answer(const std::string& address);
    /// Returns true if the server was asked a while ago, and has answered nothing since. Other
    /// servers are then tried first, so that only a few logins wait for one that hangs.
    bool is_silent(const std::string& address) const;

private:
    const LdapLibrary& library_;
    const LdapSettings settings_;
    SharedTlsContext tls_;
    SystemClock clock_;
    mutable std::mutex mutex_;
    /// The value is the monotonic time of the first request since the last answer.
    std::map<std::string, Milliseconds> asked_since_;
};

}  // namespace lvt::broker
