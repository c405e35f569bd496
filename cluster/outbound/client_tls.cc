#include "cluster/outbound/client_tls.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <cstdlib>
#include <fstream>
#include <sstream>
#include <utility>

namespace lvt {

namespace {

Error unusable_tls_file(const std::string& file) {
    return {ErrorKind::io, fmt::format("cannot use {}: {}", file, take_tls_error("unknown error"))};
}

/// A bundled OpenSSL knows only Debian's path, so those of other distributions follow.
std::string system_authorities_file() {
    if (const char* const named = ::secure_getenv(X509_get_default_cert_file_env())) return named;
    std::error_code ignored;
    for (const char* const file :
         {X509_get_default_cert_file(),
          "/etc/ssl/certs/ca-certificates.crt",
          "/etc/pki/tls/certs/ca-bundle.crt",
          "/etc/ssl/ca-bundle.pem",
          "/etc/ssl/cert.pem"})
        if (std::filesystem::exists(file, ignored)) return file;
    return {};
}

/// Adds each certificate of the file, however it is separated from its neighbours, and returns
/// whether there was one. It skips expired ones, which OpenSSL would prefer to the renewed
/// intermediate that a server sends.
bool add_current_authorities(X509_STORE* store, const std::string& file) {
    constexpr std::string_view kBegin = "-----BEGIN ";
    std::ostringstream whole;
    whole << std::ifstream(file).rdbuf();
    const std::string text = std::move(whole).str();
    bool has_any = false;
    for (std::size_t at = text.find(kBegin); at != std::string::npos;) {
        const std::size_t begin = std::exchange(at, text.find(kBegin, at + 1));
        const std::string block = text.substr(begin, at - begin) + '\n';
        const std::unique_ptr<BIO, decltype(&BIO_free)> in(
            BIO_new_mem_buf(block.c_str(), -1), BIO_free);
        const std::unique_ptr<X509, decltype(&X509_free)> one(
            PEM_read_bio_X509_AUX(in.get(), nullptr, nullptr, nullptr), X509_free);
        if (one && X509_cmp_current_time(X509_get0_notAfter(one.get())) > 0)
            has_any |= X509_STORE_add_cert(store, one.get()) == 1;
    }
    ERR_clear_error();
    return has_any;
}

bool has_expired_authority(SSL_CTX* context) {
    STACK_OF(X509)* const all = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
    bool has_any = false;
    for (int at = 0; at < sk_X509_num(all); ++at)
        has_any |= X509_cmp_current_time(X509_get0_notAfter(sk_X509_value(all, at))) < 0;
    sk_X509_pop_free(all, X509_free);
    return has_any;
}

Result<void> load_authorities(SSL_CTX* context, const std::string& file) {
    int loaded = 1;
    if (file.empty()) {
        // A system may have its authorities only in the directory.
        SSL_CTX_load_verify_file(context, system_authorities_file().c_str());
        ERR_clear_error();
        loaded = SSL_CTX_set_default_verify_dir(context);
    } else if (!add_current_authorities(SSL_CTX_get_cert_store(context), file)) {
        // The file has no current certificate, and OpenSSL's own loader gives the reason.
        loaded = SSL_CTX_load_verify_file(context, file.c_str());
    }
    if (loaded != 1) return unusable_tls_file(file.empty() ? "the system's authorities" : file);
    // The file may hold an intermediate authority, or the server's own certificate.
    X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_PARTIAL_CHAIN);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
    return {};
}

Result<void> load_identity(SSL_CTX* context, const ClientTls& tls) {
    // Without a password, even an empty one, OpenSSL would ask on the terminal.
    std::string password = tls.key_password;
    SSL_CTX_set_default_passwd_cb_userdata(context, password.data());
    const std::string& key = tls.keyfile.empty() ? tls.certfile : tls.keyfile;
    Result<void> loaded;
    if (SSL_CTX_use_certificate_chain_file(context, tls.certfile.c_str()) != 1)
        loaded = unusable_tls_file(tls.certfile);
    else if (SSL_CTX_use_PrivateKey_file(context, key.c_str(), SSL_FILETYPE_PEM) != 1)
        loaded = unusable_tls_file(key);
    SSL_CTX_set_default_passwd_cb_userdata(context, nullptr);
    return loaded;
}

/// Debian's OpenSSL leaves the last two out of its default list.
constexpr const char* kHandshakeSignatures =
    "ECDSA+SHA256:ECDSA+SHA384:ECDSA+SHA512:ed25519:ed448:"
    "rsa_pss_pss_sha256:rsa_pss_pss_sha384:rsa_pss_pss_sha512:"
    "rsa_pss_rsae_sha256:rsa_pss_rsae_sha384:rsa_pss_rsae_sha512:"
    "RSA+SHA256:RSA+SHA384:RSA+SHA512:ECDSA+SHA1:RSA+SHA1";

/// Accepts any part of a handshake except a Diffie-Hellman group of fewer than 1,024 bits.
int is_strong_enough(const SSL*, const SSL_CTX*, int part, int security_bits, int, void*, void*) {
    constexpr int kSecurityBitsMin = 80;
    return part != SSL_SECOP_TMP_DH || security_bits >= kSecurityBitsMin ? 1 : 0;
}

/// Directories are often old, so the context accepts what Debian's libldap accepts: handshakes
/// signed with SHA-1, keys of 1,024 bits, and certificates for any purpose. A handshake still
/// chooses the best that the server offers.
void accept_old_servers(SSL_CTX* context) {
    SSL_CTX_set_options(context, SSL_OP_LEGACY_SERVER_CONNECT | SSL_OP_NO_RENEGOTIATION);
    SSL_CTX_set_security_level(context, 0);
    SSL_CTX_set_security_callback(context, is_strong_enough);
    // If the system's OpenSSL lacks one of them, its own list stays.
    if (SSL_CTX_set1_sigalgs_list(context, kHandshakeSignatures) != 1) ERR_clear_error();
    X509_VERIFY_PARAM_set_auth_level(SSL_CTX_get0_param(context), 1);
    X509_VERIFY_PARAM_set_purpose(SSL_CTX_get0_param(context), X509_PURPOSE_ANY);
}

}  // namespace

std::string take_tls_error(std::string fallback) {
    const char* const reason = ERR_reason_error_string(ERR_get_error());
    ERR_clear_error();
    return reason ? reason : std::move(fallback);
}

Result<std::shared_ptr<SSL_CTX>> make_client_context(const ClientTls& tls) {
    // Opening a pipe or a device could block for ever.
    for (const std::string* const file : {&tls.cacertfile, &tls.certfile, &tls.keyfile}) {
        std::error_code ignored;
        if (!file->empty() && !std::filesystem::is_regular_file(*file, ignored))
            return Error{ErrorKind::io, fmt::format("cannot use {}: no such file", *file)};
    }
    ERR_clear_error();
    std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
    if (!context) return Error{ErrorKind::io, take_tls_error("no memory for TLS")};
    SSL_CTX_set_min_proto_version(
        context.get(), tls.version_min != 0 ? tls.version_min : TLS1_2_VERSION);
    SSL_CTX_set_max_proto_version(context.get(), tls.version_max);
    SSL_CTX_set_verify_depth(context.get(), tls.depth);
    if (!tls.ciphers.empty() && SSL_CTX_set_cipher_list(context.get(), tls.ciphers.c_str()) != 1)
        return unusable_tls_file(tls.ciphers);
    if (tls.accepts_old_servers) accept_old_servers(context.get());
    if (tls.verify_peer) LVT_TRY(load_authorities(context.get(), tls.cacertfile));
    if (!tls.certfile.empty()) LVT_TRY(load_identity(context.get(), tls));
    return context;
}

Result<std::shared_ptr<SSL_CTX>> SharedTlsContext::get() {
    const std::string authorities =
        tls_.cacertfile.empty() ? system_authorities_file() : tls_.cacertfile;
    std::vector<std::filesystem::file_time_type> write_times;
    for (const std::string* const file : {&authorities, &tls_.certfile, &tls_.keyfile}) {
        std::error_code ignored;
        write_times.push_back(std::filesystem::last_write_time(*file, ignored));
    }
    const std::lock_guard lock(mutex_);
    if (context_ && write_times == write_times_ &&
        (tls_.cacertfile.empty() || !has_expired_authority(context_.get())))
        return context_;
    Result<std::shared_ptr<SSL_CTX>> context = make_client_context(tls_);
    if (context.has_error()) return context;
    write_times_ = std::move(write_times);
    context_ = std::move(*context);
    return context_;
}

}  // namespace lvt
