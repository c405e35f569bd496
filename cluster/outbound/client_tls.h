// The TLS settings of an outgoing connection, and the context that is made from them.
#pragma once

#include "protocol/base/result.h"

#include <filesystem>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

struct ssl_ctx_st;

namespace lvt {

struct ClientTls {
    /// Unless it is empty, only these authorities are trusted, and not those of the system.
    std::string cacertfile = {};
    std::string certfile = {};
    std::string keyfile = {};
    std::string key_password = {};
    bool verify_peer = true;
    bool verify_host = true;
    /// Unless it is empty, the certificate must have this name instead of the server's.
    std::string server_name = {};
    /// These are OpenSSL's numbers of protocol versions. With 0, they are 1.2 and the newest.
    int version_min = 0;
    int version_max = 0;
    /// This is a list in the syntax of OpenSSL. If it is empty, the default applies.
    std::string ciphers = {};
    /// Limits the number of intermediate certificates.
    int depth = 100;
    /// Weak keys and signatures are accepted as by Debian's libldap, for directories.
    bool accepts_old_servers = false;
};

/// Reads the files of `tls`. The caller checks the server's name. It fails with `io`, and names the
/// file.
[[nodiscard]] Result<std::shared_ptr<::ssl_ctx_st>> make_client_context(const ClientTls& tls);

/// A system's authorities take megabytes, so they are loaded once. Any thread may use it.
class SharedTlsContext {
public:
    explicit SharedTlsContext(ClientTls tls) : tls_(std::move(tls)) {}

    /// Loads the files at the first call, and again when one of them has changed.
    [[nodiscard]] Result<std::shared_ptr<::ssl_ctx_st>> get();

private:
    const ClientTls tls_;
    /// It guards the two members below.
    std::mutex mutex_;
    std::shared_ptr<::ssl_ctx_st> context_;
    std::vector<std::filesystem::file_time_type> write_times_;
};

/// Returns and clears the calling thread's first error of OpenSSL, or else `fallback`.
[[nodiscard]] std::string take_tls_error(std::string fallback);

}  // namespace lvt
