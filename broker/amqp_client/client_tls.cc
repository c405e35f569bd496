#include "broker/amqp_client/client_tls.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <filesystem>

namespace lvt::broker {
namespace {

Error tls_error(ByteView what) {
    const unsigned long code = ERR_get_error();
    const char* const reason = code ? ERR_reason_error_string(code) : nullptr;
    ERR_clear_error();
    return {
        ErrorKind::io,
        fmt::format("{}: {}", what, reason ? reason : "the server has disconnected")};
}

bool is_address(const Bytes& host) {
    in6_addr octets{};
    return inet_pton(AF_INET, host.c_str(), &octets) == 1 ||
           inet_pton(AF_INET6, host.c_str(), &octets) == 1;
}

Result<void> use_trust(SSL_CTX* context, const AmqpUrl& url) {
    if (!url.verify) return {};
    const bool loaded = url.cacertfile.empty()
                            ? SSL_CTX_set_default_verify_paths(context) == 1
                            : SSL_CTX_load_verify_file(context, url.cacertfile.c_str()) == 1;
    if (!loaded) return tls_error(url.cacertfile.empty() ? "trusted certificates" : url.cacertfile);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
    return {};
}

Result<void> use_certificate(SSL_CTX* context, const AmqpUrl& url) {
    if (url.certfile.empty()) return {};
    // Without a password, even an empty one, OpenSSL would ask on the terminal.
    SSL_CTX_set_default_passwd_cb_userdata(context, const_cast<char*>(url.key_password.c_str()));
    if (SSL_CTX_use_certificate_chain_file(context, url.certfile.c_str()) != 1)
        return tls_error(url.certfile);
    const Bytes& key = url.keyfile.empty() ? url.certfile : url.keyfile;
    if (SSL_CTX_use_PrivateKey_file(context, key.c_str(), SSL_FILETYPE_PEM) != 1)
        return tls_error(key);
    SSL_CTX_set_default_passwd_cb_userdata(context, nullptr);
    return {};
}

void use_name(SSL* ssl, const AmqpUrl& url) {
    const Bytes& name = url.server_name.empty() ? url.host : url.server_name;
    if (is_address(name)) {
        X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name.c_str());
    } else {
        SSL_set_tlsext_host_name(ssl, name.c_str());
        SSL_set1_host(ssl, name.c_str());
    }
}

}  // namespace

Result<std::unique_ptr<TlsStream>> make_client_tls(const AmqpUrl& url, int socket) {
    // Opening a pipe or a device could block for ever.
    for (const Bytes* const file : {&url.cacertfile, &url.certfile, &url.keyfile}) {
        std::error_code error;
        if (!file->empty() && !std::filesystem::is_regular_file(*file, error))
            return Error{ErrorKind::io, *file + ": no such file"};
    }
    ERR_clear_error();
    const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(
        SSL_CTX_new(TLS_client_method()), &SSL_CTX_free);
    if (!context) return Error{ErrorKind::io, "no memory for TLS"};
    LVT_TRY(use_trust(context.get(), url));
    LVT_TRY(use_certificate(context.get(), url));
    SSL_CTX_set_verify_depth(context.get(), url.depth);
    SSL_CTX_set_mode(
        context.get(), SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_read_ahead(context.get(), 1);
    SSL* const session = SSL_new(context.get());
    if (!session) return Error{ErrorKind::io, "no memory for TLS"};
    if (!url.sends_no_name) use_name(session, url);
    SSL_set_connect_state(session);
    return std::make_unique<TlsStream>(SslPtr(session), socket);
}

}  // namespace lvt::broker
