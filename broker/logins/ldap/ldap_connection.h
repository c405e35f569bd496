// LdapConnection: a blocking connection to one LDAP server at a time.
#pragma once

#include "broker/logins/ldap/ldap_servers.h"
#include "broker/logins/ldap/ldap_socket.h"

struct ldap;

namespace lvt::broker {

/// The functions fail with `io` if another connection or server may do better.
class LdapConnection final : public Directory {
public:
    /// `servers` must outlive it.
    explicit LdapConnection(LdapServers& servers)
        : servers_(servers), library_(servers.library()) {}
    ~LdapConnection() override { close(); }
    LdapConnection(const LdapConnection&) = delete;
    LdapConnection& operator=(const LdapConnection&) = delete;

    /// All later calls together may take this long.
    void set_timeout(Milliseconds timeout) { socket_.set_timeout(timeout); }
    /// `address` is one of `host`. A failure must be followed by close().
    [[nodiscard]] Result<void> open(const std::string& host, const std::string& address);
    bool is_open() const { return handle_ != nullptr; }
    void close();
    /// Makes the current call and all later ones fail. Any thread may call it.
    void interrupt() { socket_.interrupt(); }

    /// Returns false if the server rejects the credentials or the account. It fails with
    /// `unsupported` if the server is unwilling, which may be due to itself or to a locked account.
    [[nodiscard]] Result<bool> bind(const LdapIdentity& identity);
    /// Returns the server's spelling of the bound DN (RFC 4532), or else an empty string.
    [[nodiscard]] Result<Bytes> bound_dn();
    Result<SearchResult> search(const DirectorySearch& search) override;

private:
    struct SocketLayer;
    struct Response;

    /// `sent` is the code of the call that has sent the request with this ID.
    Response receive(int sent, int id, int type);
    Result<void> start_tls(const std::string& host);
    Error failure(ByteView step, int code) const;

    LdapServers& servers_;
    const LdapLibrary& library_;
    LdapSocket socket_;
    ::ldap* handle_ = nullptr;
    /// libldap reports every failure of the socket with one code, so this keeps the reason.
    std::string socket_failure_;
};

}  // namespace lvt::broker
