// LdapConnection: a blocking connection to one LDAP server at a time.
//
// It makes the socket itself, so that another thread can interrupt any step of libldap.
#pragma once

#include "broker/logins/ldap/ldap_settings.h"

#include <mutex>

struct ldap;

namespace lvt::broker {

struct LdapLibrary;

/// The functions fail with `io` if another connection or server may do better.
class LdapConnection final : public Directory {
public:
    /// The arguments must outlive it.
    LdapConnection(const LdapLibrary& library, const LdapSettings& settings)
        : library_(library), settings_(settings) {}
    ~LdapConnection() override { close(); }
    LdapConnection(const LdapConnection&) = delete;
    LdapConnection& operator=(const LdapConnection&) = delete;

    /// `timeout` applies to each step, also to those of later calls.
    [[nodiscard]] Result<void> open(const std::string& host, Milliseconds timeout);
    bool is_open() const { return handle_ != nullptr; }
    void close();
    /// Makes the current call and all later ones fail. Any thread may call it.
    void interrupt();

    /// Returns false if the server rejects the credentials.
    [[nodiscard]] Result<bool> bind(const LdapIdentity& identity);
    Result<SearchResult> search(const DirectorySearch& search) override;

private:
    Result<void> connect(const std::string& host, Milliseconds timeout);
    Result<void> start_tls();
    Error failure(ByteView step, int code) const;

    const LdapLibrary& library_;
    const LdapSettings& settings_;
    ::ldap* handle_ = nullptr;
    /// It guards the two members below.
    std::mutex mutex_;
    /// libldap has a duplicate of it, which it may close at any time.
    int socket_ = -1;
    bool is_interrupted_ = false;
};

}  // namespace lvt::broker
