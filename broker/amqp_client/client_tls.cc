#include "broker/amqp_client/client_tls.h"

#include "cluster/outbound/address.h"
#include "cluster/outbound/client_tls.h"

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

namespace lvt::broker {
namespace {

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
    const auto context = make_client_context(
        {.cacertfile = url.cacertfile,
         .certfile = url.certfile,
         .keyfile = url.keyfile,
         .key_password = url.key_password,
         .verify_peer = url.verify,
         .depth = url.depth});
    if (context.has_error()) return context.error();
    SSL* const session = SSL_new(context->get());
    if (!session) return Error{ErrorKind::io, "no memory for TLS"};
    SSL_set_mode(session, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_set_read_ahead(session, 1);
    if (!url.sends_no_name) use_name(session, url);
    SSL_set_connect_state(session);
    return std::make_unique<TlsStream>(SslPtr(session), socket);
}

}  // namespace lvt::broker
