#include "broker/logins/ldap/ldap_connection.h"

#include "broker/logins/ldap/ldap_library.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <csignal>
#include <system_error>

namespace lvt::broker {

namespace {

constexpr int kSearchEntriesMax = 10'000;

/// libldap writes without MSG_NOSIGNAL, and a host process may not ignore SIGPIPE.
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

timeval as_timeval(Milliseconds time) { return {time.count() / 1000, time.count() % 1000 * 1000}; }

int ldap_scope(SearchScope scope) {
    if (scope == SearchScope::base) return LDAP_SCOPE_BASE;
    return scope == SearchScope::one_level ? LDAP_SCOPE_ONELEVEL : LDAP_SCOPE_SUBTREE;
}

}  // namespace

Result<void> LdapConnection::connect(const std::string& host, Milliseconds timeout) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* first = nullptr;
    const std::string port = std::to_string(settings_.port);
    if (const int code = ::getaddrinfo(host.c_str(), port.c_str(), &hints, &first); code != 0)
        return Error{ErrorKind::io, ::gai_strerror(code)};
    const std::unique_ptr<addrinfo, void (*)(addrinfo*)> addresses(first, ::freeaddrinfo);
    const timeval limit = as_timeval(timeout);
    const int on = 1;
    int error = 0;
    for (const addrinfo* one = first; one; one = one->ai_next) {
        close();
        {
            const std::lock_guard lock(mutex_);
            if (is_interrupted_) return Error{ErrorKind::io, "interrupted"};
            socket_ = ::socket(one->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        }
        ::setsockopt(socket_, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
        ::setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
        ::setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        if (::connect(socket_, one->ai_addr, one->ai_addrlen) == 0) return {};
        error = errno == EINPROGRESS ? ETIMEDOUT : errno;
    }
    return Error{ErrorKind::io, std::generic_category().message(error)};
}

Result<void> LdapConnection::open(const std::string& host, Milliseconds timeout) {
    LVT_TRY(connect(host, timeout));
    const BlockedSigpipe blocked;
    // libldap takes the name that the certificate must have from the URL.
    const bool is_v6 = host.find(':') != std::string::npos;
    const std::string url =
        fmt::format("ldap://{}:{}", is_v6 ? '[' + host + ']' : host, settings_.port);
    const int copy = ::fcntl(socket_, F_DUPFD_CLOEXEC, 0);
    if (copy < 0) return Error{ErrorKind::io, std::generic_category().message(errno)};
    if (const int code = library_.init_fd(copy, LDAP_PROTO_TCP, url.c_str(), &handle_)) {
        ::close(copy);
        handle_ = nullptr;
        return Error{ErrorKind::io, library_.err2string(code)};
    }
    const int version = LDAP_VERSION3;
    const timeval limit = as_timeval(timeout);
    library_.set_option(handle_, LDAP_OPT_PROTOCOL_VERSION, &version);
    library_.set_option(handle_, LDAP_OPT_REFERRALS, LDAP_OPT_OFF);
    // Any other address than null turns an option on. LDAP_OPT_ON would need a link to liblber.
    library_.set_option(handle_, LDAP_OPT_RESTART, &library_);
    library_.set_option(handle_, LDAP_OPT_TIMEOUT, &limit);
    return settings_.security == LdapSettings::Security::none ? Result<void>() : start_tls();
}

Result<void> LdapConnection::start_tls() {
    const WebTls& tls = settings_.tls;
    const auto set_file = [this](int option, const std::string& path) {
        if (!path.empty()) library_.set_option(handle_, option, path.c_str());
    };
    // A new context has only the authorities that are set here, and none from ldap.conf.
    if (tls.verify_peer)
        set_file(
            LDAP_OPT_X_TLS_CACERTFILE,
            tls.cacertfile.empty() ? library_.system_ca_file : tls.cacertfile);
    set_file(LDAP_OPT_X_TLS_CERTFILE, tls.certfile);
    set_file(LDAP_OPT_X_TLS_KEYFILE, tls.keyfile.empty() ? tls.certfile : tls.keyfile);
    const int demand = tls.verify_peer ? LDAP_OPT_X_TLS_HARD : LDAP_OPT_X_TLS_NEVER;
    const int is_server = 0;
    library_.set_option(handle_, LDAP_OPT_X_TLS_REQUIRE_CERT, &demand);
    if (library_.set_option(handle_, LDAP_OPT_X_TLS_NEWCTX, &is_server) != LDAP_OPT_SUCCESS)
        return Error{ErrorKind::io, "TLS: the certificates or the key cannot be loaded"};
    const int code = settings_.security == LdapSettings::Security::tls
                         ? library_.install_tls(handle_)
                         : library_.start_tls_s(handle_, nullptr, nullptr);
    if (code == LDAP_SUCCESS) return {};
    char* detail = nullptr;
    library_.get_option(handle_, LDAP_OPT_DIAGNOSTIC_MESSAGE, static_cast<void*>(&detail));
    return Error{
        ErrorKind::io,
        fmt::format(
            "TLS failed, or the certificate is not trusted: {} {}",
            library_.err2string(code),
            library_.take_string(detail))};
}

void LdapConnection::close() {
    if (socket_ < 0) return;
    // With the socket shut down, the unbind cannot block.
    ::shutdown(socket_, SHUT_RDWR);
    if (handle_) {
        const BlockedSigpipe blocked;
        library_.unbind_ext(std::exchange(handle_, nullptr), nullptr, nullptr);
    }
    const std::lock_guard lock(mutex_);
    ::close(std::exchange(socket_, -1));
}

void LdapConnection::interrupt() {
    const std::lock_guard lock(mutex_);
    is_interrupted_ = true;
    if (socket_ >= 0) ::shutdown(socket_, SHUT_RDWR);
}

/// The server's own message is left out, because it may quote the request.
Error LdapConnection::failure(ByteView step, int code) const {
    const bool is_of_server = code < 0 || code == LDAP_BUSY || code == LDAP_UNAVAILABLE;
    return {
        is_of_server ? ErrorKind::io : ErrorKind::invalid,
        fmt::format("{}: {}", step, library_.err2string(code))};
}

Result<bool> LdapConnection::bind(const LdapIdentity& identity) {
    // RFC 4513 lets a server accept any name with an empty password.
    if (identity.dn.empty() != identity.password.empty() || identity.dn.find('\0') != Bytes::npos)
        return false;
    const BlockedSigpipe blocked;
    Bytes password = identity.password;
    berval secret{password.size(), password.data()};
    const int code = library_.sasl_bind_s(
        handle_, identity.dn.c_str(), LDAP_SASL_SIMPLE, &secret, nullptr, nullptr, nullptr);
    if (code == LDAP_INVALID_CREDENTIALS || code == LDAP_INVALID_DN_SYNTAX) return false;
    if (code != LDAP_SUCCESS) return failure("bind", code);
    return true;
}

Result<SearchResult> LdapConnection::search(const DirectorySearch& search) {
    if (search.base.empty() || search.base.find('\0') != Bytes::npos) return SearchResult();
    const BlockedSigpipe blocked;
    Bytes attribute = search.attribute.empty() ? LDAP_NO_ATTRS : search.attribute;
    char* attributes[] = {attribute.data(), nullptr};
    LDAPMessage* reply = nullptr;
    const int code = library_.search_ext_s(
        handle_,
        search.base.c_str(),
        ldap_scope(search.scope),
        search.filter.c_str(),
        attributes,
        0,
        nullptr,
        nullptr,
        nullptr,
        kSearchEntriesMax,
        &reply);
    const std::unique_ptr<LDAPMessage, int (*)(LDAPMessage*)> owner(reply, library_.msgfree);
    if (code == LDAP_NO_SUCH_OBJECT || code == LDAP_INVALID_DN_SYNTAX ||
        code == LDAP_INSUFFICIENT_ACCESS)
        return SearchResult();
    if (code != LDAP_SUCCESS) return failure("search", code);
    std::vector<DirectoryEntry> entries;
    for (LDAPMessage* one = library_.first_entry(handle_, reply); one;
         one = library_.next_entry(handle_, one)) {
        DirectoryEntry& entry = entries.emplace_back();
        entry.dn = library_.take_string(library_.get_dn(handle_, one));
        berval** const values = library_.get_values_len(handle_, one, attribute.c_str());
        for (berval** value = values; value && *value; ++value)
            entry.values.emplace_back((*value)->bv_val, (*value)->bv_len);
        library_.value_free_len(values);
    }
    return SearchResult(std::move(entries));
}

}  // namespace lvt::broker
