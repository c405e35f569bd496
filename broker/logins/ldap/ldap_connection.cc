#include "broker/logins/ldap/ldap_connection.h"

#include "broker/logins/ldap/ldap_library.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>

namespace lvt::broker {

namespace {

constexpr int kSearchEntriesMax = 10'000;

/// Servers refuse a wrong password, or a locked or unknown account, with these codes.
constexpr int kBindRefusals[] = {
    LDAP_INVALID_CREDENTIALS,
    LDAP_INVALID_DN_SYNTAX,
    LDAP_NO_SUCH_OBJECT,
    LDAP_INAPPROPRIATE_AUTH,
    LDAP_INSUFFICIENT_ACCESS,
    LDAP_CONSTRAINT_VIOLATION};
/// With these codes the base of a search is missing, hidden, or on another server.
constexpr int kMissingBase[] = {
    LDAP_NO_SUCH_OBJECT, LDAP_INVALID_DN_SYNTAX, LDAP_INSUFFICIENT_ACCESS, LDAP_REFERRAL};
constexpr int kServerTrouble[] = {LDAP_BUSY, LDAP_UNAVAILABLE, LDAP_TIMELIMIT_EXCEEDED, LDAP_OTHER};

int ldap_scope(SearchScope scope) {
    if (scope == SearchScope::base) return LDAP_SCOPE_BASE;
    return scope == SearchScope::one_level ? LDAP_SCOPE_ONELEVEL : LDAP_SCOPE_SUBTREE;
}

}  // namespace

/// libldap reads and writes through these functions.
struct LdapConnection::SocketLayer {
    static int setup(Sockbuf_IO_Desc* layer, void* connection) {
        layer->sbiod_pvt = connection;
        return 0;
    }
    /// Input always counts as ready, so that libldap leaves all waiting to read().
    static int control(Sockbuf_IO_Desc* /*layer*/, int option, void* /*argument*/) {
        return option == LBER_SB_OPT_DATA_READY ? 1 : 0;
    }
    template <auto kFunction>
    static ber_slen_t transfer(Sockbuf_IO_Desc* layer, void* data, ber_len_t size) {
        LdapConnection& self = *static_cast<LdapConnection*>(layer->sbiod_pvt);
        const Result<std::size_t> count = (self.socket_.*kFunction)(data, size);
        if (count.has_value()) return static_cast<ber_slen_t>(*count);
        self.socket_failure_ = count.error().message;
        // libldap would repeat the call after EINTR or EAGAIN.
        errno = EPIPE;
        return -1;
    }

    static inline Sockbuf_IO functions{
        setup,
        nullptr,
        control,
        transfer<&LdapSocket::read>,
        transfer<&LdapSocket::write>,
        nullptr};
};

struct LdapConnection::Response {
    int code = LDAP_SERVER_DOWN;
    std::unique_ptr<LDAPMessage, int (*)(LDAPMessage*)> messages;
};

/// The blocking calls of libldap would return the code of a notice of disconnection, even 0.
LdapConnection::Response LdapConnection::receive(int sent, int id, int type) {
    Response response{sent, {nullptr, library_.msgfree}};
    if (sent != LDAP_SUCCESS) return response;
    LDAPMessage* messages = nullptr;
    const int received = library_.result(handle_, id, LDAP_MSG_ALL, nullptr, &messages);
    response.messages.reset(messages);
    if (received != type || !messages ||
        library_.parse_result(
            handle_, messages, &response.code, nullptr, nullptr, nullptr, nullptr, 0) !=
            LDAP_SUCCESS)
        response.code = LDAP_SERVER_DOWN;
    return response;
}

Result<void> LdapConnection::open(const std::string& host, const std::string& address) {
    socket_failure_.clear();
    LVT_TRY(socket_.connect(address, servers_.settings().port));
    if (const int code = library_.init_fd(socket_.fd(), LDAP_PROTO_EXT, nullptr, &handle_)) {
        handle_ = nullptr;
        return Error{ErrorKind::io, library_.err2string(code)};
    }
    Sockbuf* buffer = nullptr;
    library_.get_option(handle_, LDAP_OPT_SOCKBUF, static_cast<void*>(&buffer));
    if (library_.sockbuf_add_io(buffer, &SocketLayer::functions, LBER_SBIOD_LEVEL_PROVIDER, this) !=
        0)
        return Error{ErrorKind::io, "libldap has no memory"};
    const int version = LDAP_VERSION3;
    library_.set_option(handle_, LDAP_OPT_PROTOCOL_VERSION, &version);
    library_.set_option(handle_, LDAP_OPT_REFERRALS, LDAP_OPT_OFF);
    if (servers_.settings().security == LdapSettings::Security::none) return {};
    const Result<void> secured = start_tls(host);
    if (secured.has_value()) return {};
    return Error{ErrorKind::io, "TLS failed: " + secured.error().message};
}

Result<void> LdapConnection::start_tls(const std::string& host) {
    const LdapSettings& settings = servers_.settings();
    if (settings.security == LdapSettings::Security::start_tls) {
        int id = 0;
        const int sent = library_.extended_operation(
            handle_, LDAP_EXOP_START_TLS, nullptr, nullptr, nullptr, &id);
        const int code = receive(sent, id, LDAP_RES_EXTENDED).code;
        if (code != LDAP_SUCCESS) return failure("StartTLS", code);
    }
    return socket_.start_tls(servers_.tls(), settings.tls, host);
}

void LdapConnection::close() {
    // The unbind must not wait for the server.
    socket_.set_timeout(Milliseconds(0));
    if (handle_) library_.unbind_ext(std::exchange(handle_, nullptr), nullptr, nullptr);
    socket_.close();
}

/// The server's own message is left out, because it may quote the request.
Error LdapConnection::failure(ByteView step, int code) const {
    const bool is_of_server = code < 0 || std::ranges::count(kServerTrouble, code) > 0;
    return {
        is_of_server ? ErrorKind::io : ErrorKind::invalid,
        fmt::format(
            "{}: {}", step, socket_failure_.empty() ? library_.err2string(code) : socket_failure_)};
}

Result<bool> LdapConnection::bind(const LdapIdentity& identity) {
    // RFC 4513 lets a server accept any name with an empty password.
    if (identity.dn.empty() != identity.password.empty() || identity.dn.find('\0') != Bytes::npos)
        return false;
    Bytes password = identity.password;
    berval secret{password.size(), password.data()};
    int id = 0;
    const int sent = library_.sasl_bind(
        handle_, identity.dn.c_str(), LDAP_SASL_SIMPLE, &secret, nullptr, nullptr, &id);
    const int code = receive(sent, id, LDAP_RES_BIND).code;
    if (code == LDAP_UNWILLING_TO_PERFORM)
        return Error{ErrorKind::unsupported, failure("bind", code).message};
    if (std::ranges::count(kBindRefusals, code) > 0) return false;
    if (code != LDAP_SUCCESS) return failure("bind", code);
    return true;
}

Result<Bytes> LdapConnection::bound_dn() {
    constexpr ByteView kPrefix = "dn:";
    int id = 0;
    const int sent =
        library_.extended_operation(handle_, LDAP_EXOP_WHO_AM_I, nullptr, nullptr, nullptr, &id);
    const auto [code, reply] = receive(sent, id, LDAP_RES_EXTENDED);
    if (code != LDAP_SUCCESS) {
        Error error = failure("who am I", code);
        return error.kind == ErrorKind::io ? Result<Bytes>(std::move(error)) : Bytes();
    }
    berval* value = nullptr;
    library_.parse_extended_result(handle_, reply.get(), nullptr, &value, 0);
    const Bytes identity = value ? Bytes(value->bv_val, value->bv_len) : Bytes();
    library_.bvfree(value);
    return identity.starts_with(kPrefix) ? identity.substr(kPrefix.size()) : Bytes();
}

Result<SearchResult> LdapConnection::search(const DirectorySearch& search) {
    if (search.base.empty() || search.base.find('\0') != Bytes::npos) return SearchResult();
    Bytes attribute = search.attribute.empty() ? LDAP_NO_ATTRS : search.attribute;
    char* attributes[] = {attribute.data(), nullptr};
    int id = 0;
    const int sent = library_.search_ext(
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
        &id);
    const auto [code, reply] = receive(sent, id, LDAP_RES_SEARCH_RESULT);
    if (std::ranges::count(kMissingBase, code) > 0) return SearchResult();
    if (code != LDAP_SUCCESS) return failure("search", code);
    std::vector<DirectoryEntry> entries;
    for (LDAPMessage* one = library_.first_entry(handle_, reply.get()); one;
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
