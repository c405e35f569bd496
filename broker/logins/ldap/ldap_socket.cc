#include "broker/logins/ldap/ldap_socket.h"

#include "cluster/outbound/address.h"
#include "protocol/base/text.h"

#include <fmt/format.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <csignal>
#include <cstring>
#include <system_error>

namespace lvt::broker {

namespace {

constexpr const char* kServerHasClosed = "the server has closed the connection";

/// OpenSSL writes without MSG_NOSIGNAL, and a host process may not ignore SIGPIPE.
class BlockedSigpipe {
public:
    BlockedSigpipe() {
        sigemptyset(&pipe_);
        sigaddset(&pipe_, SIGPIPE);
        pthread_sigmask(SIG_BLOCK, &pipe_, &before_);
    }
    ~BlockedSigpipe() {
        const timespec at_once{};
        sigtimedwait(&pipe_, nullptr, &at_once);
        pthread_sigmask(SIG_SETMASK, &before_, nullptr);
    }
    BlockedSigpipe(const BlockedSigpipe&) = delete;
    BlockedSigpipe& operator=(const BlockedSigpipe&) = delete;

private:
    sigset_t pipe_{};
    sigset_t before_{};
};

Error socket_error(int number) { return {ErrorKind::io, std::generic_category().message(number)}; }

/// As in libldap, the subject's common name counts even beside alternative names, and a wildcard
/// may be followed by a single label, as in "*.corp".
bool certificate_names(X509* certificate, const std::string& name) {
    const auto has = [certificate](const std::string& host) {
        constexpr unsigned kFlags = X509_CHECK_FLAG_ALWAYS_CHECK_SUBJECT;
        return X509_check_host(certificate, host.data(), host.size(), kFlags, nullptr) == 1;
    };
    const std::size_t dot = name.find('.');
    return X509_check_ip_asc(certificate, name.c_str(), 0) == 1 || has(name) ||
           (dot != std::string::npos && !is_address(name) && has('*' + name.substr(dot)));
}

/// libldap expects this name of a server on "localhost", so existing certificates may have only it.
std::string machine_name() {
    char name[HOST_NAME_MAX + 1] = {};
    ::gethostname(name, HOST_NAME_MAX);
    return canonical_host_name(name);
}

Result<void> check_server_name(const SSL* ssl, const std::string& name) {
    X509* const certificate = SSL_get0_peer_certificate(ssl);
    if (certificate &&
        (certificate_names(certificate, name) || (equal_ignoring_case(name, "localhost") &&
                                                  certificate_names(certificate, machine_name()))))
        return {};
    return Error{ErrorKind::io, "the certificate is not for " + name};
}

}  // namespace

void LdapSocket::set_timeout(Milliseconds timeout) { deadline_ = clock_.now().monotonic + timeout; }

Result<void> LdapSocket::await(short events) const {
    for (;;) {
        const std::int64_t left_ms = (deadline_ - clock_.now().monotonic).count();
        if (left_ms <= 0) return Error{ErrorKind::io, "timeout"};
        pollfd watched{fd_, events, 0};
        const int ready =
            ::poll(&watched, 1, static_cast<int>(std::min<std::int64_t>(left_ms, INT_MAX)));
        if (ready > 0) return {};
        if (ready < 0 && errno != EINTR) return socket_error(errno);
    }
}

Result<void> LdapSocket::connect(const std::string& address, std::uint16_t port) {
    close();
    {
        // An interruption can only end an attempt that has begun.
        const std::lock_guard lock(mutex_);
        if (is_interrupted_) return Error{ErrorKind::io, "interrupted"};
        fd_ = start_connect(address, port).release();
        if (fd_ < 0) return socket_error(errno);
    }
    const int on = 1;
    ::setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    LVT_TRY(await(POLLOUT));
    const int error = connect_error(fd_);
    return error == 0 ? Result<void>() : socket_error(error);
}

template <class Call>
Result<std::size_t> LdapSocket::complete_tls(Call call) {
    const BlockedSigpipe blocked;
    for (;;) {
        ERR_clear_error();
        const int result = call();
        if (result > 0) return static_cast<std::size_t>(result);
        const int code = SSL_get_error(ssl_, result);
        if (code != SSL_ERROR_WANT_READ && code != SSL_ERROR_WANT_WRITE)
            return Error{ErrorKind::io, take_tls_error(kServerHasClosed)};
        LVT_TRY(await(code == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT));
    }
}

template <class Call>
Result<std::size_t> LdapSocket::complete_plain(short events, Call call) {
    for (;;) {
        const ssize_t result = call();
        if (result > 0) return static_cast<std::size_t>(result);
        if (result == 0) return Error{ErrorKind::io, kServerHasClosed};
        if (errno != EAGAIN && errno != EINTR) return socket_error(errno);
        LVT_TRY(await(events));
    }
}

Result<void> LdapSocket::start_tls(
    SharedTlsContext& context, const ClientTls& tls, const std::string& host) {
    LVT_TRY_ASSIGN(const auto shared, context.get());
    ssl_ = SSL_new(shared.get());
    if (!ssl_ || SSL_set_fd(ssl_, fd_) != 1)
        return Error{ErrorKind::io, take_tls_error("no memory for TLS")};
    SSL_set_mode(ssl_, SSL_MODE_RELEASE_BUFFERS);
    const std::string& name = tls.server_name.empty() ? host : tls.server_name;
    // RFC 6066 allows no address as the indicated name.
    if (tls.verify_host && !is_address(name)) SSL_set_tlsext_host_name(ssl_, name.c_str());
    if (const auto done = complete_tls([this] { return SSL_connect(ssl_); }); done.has_error()) {
        const long verdict = SSL_get_verify_result(ssl_);
        if (!tls.verify_peer || verdict == X509_V_OK) return done.error();
        return Error{
            ErrorKind::io,
            fmt::format(
                "the certificate is not trusted: {}", X509_verify_cert_error_string(verdict))};
    }
    return tls.verify_peer && tls.verify_host ? check_server_name(ssl_, name) : Result<void>();
}

Result<std::size_t> LdapSocket::read(void* data, std::size_t size) {
    const int most = static_cast<int>(std::min<std::size_t>(size, INT_MAX));
    if (ssl_) return complete_tls([&] { return SSL_read(ssl_, data, most); });
    return complete_plain(POLLIN, [&] { return ::recv(fd_, data, size, 0); });
}

Result<std::size_t> LdapSocket::write(const void* data, std::size_t size) {
    const int most = static_cast<int>(std::min<std::size_t>(size, INT_MAX));
    if (ssl_) return complete_tls([&] { return SSL_write(ssl_, data, most); });
    return complete_plain(POLLOUT, [&] { return ::send(fd_, data, size, MSG_NOSIGNAL); });
}

void LdapSocket::close() {
    SSL_free(std::exchange(ssl_, nullptr));
    const std::lock_guard lock(mutex_);
    if (fd_ >= 0) ::close(std::exchange(fd_, -1));
}

void LdapSocket::interrupt() {
    const std::lock_guard lock(mutex_);
    is_interrupted_ = true;
    if (fd_ >= 0) ::shutdown(fd_, SHUT_RDWR);
}

}  // namespace lvt::broker
