// LdapSocket: a blocking TCP connection with a deadline and optional TLS, on which libldap runs.
//
// libldap's own TLS loads the authorities for each connection, cannot time out in its handshake, and
// replaces the name "localhost", so this class does that work.
#pragma once

#include "cluster/outbound/client_tls.h"
#include "protocol/base/clock.h"

struct ssl_st;

namespace lvt::broker {

/// The functions fail with `io`.
class LdapSocket {
public:
    LdapSocket() = default;
    ~LdapSocket() { close(); }
    LdapSocket(const LdapSocket&) = delete;
    LdapSocket& operator=(const LdapSocket&) = delete;

    /// All later calls together may take this long.
    void set_timeout(Milliseconds timeout);
    /// `address` is numeric.
    [[nodiscard]] Result<void> connect(const std::string& address, std::uint16_t port);
    /// `host` is the server's name as it is configured.
    [[nodiscard]] Result<void> start_tls(
        SharedTlsContext& context, const ClientTls& tls, const std::string& host);
    /// These two return the number of bytes, which is not 0.
    [[nodiscard]] Result<std::size_t> read(void* data, std::size_t size);
    [[nodiscard]] Result<std::size_t> write(const void* data, std::size_t size);

    int fd() const { return fd_; }
    void close();
    /// Makes the current call and all later ones fail. Any thread may call it.
    void interrupt();

private:
    Result<void> await(short events) const;
    /// Repeats a function of OpenSSL until it returns a positive number.
    template <class Call>
    Result<std::size_t> complete_tls(Call call);
    /// Repeats recv() or send() until it does not ask to wait for `events`.
    template <class Call>
    Result<std::size_t> complete_plain(short events, Call call);

    /// A thread that is left behind at a stop may outlive the node's clock.
    SystemClock clock_;
    Milliseconds deadline_{0};
    ::ssl_st* ssl_ = nullptr;
    /// It guards changes of the two members below.
    std::mutex mutex_;
    int fd_ = -1;
    bool is_interrupted_ = false;
};

}  // namespace lvt::broker
