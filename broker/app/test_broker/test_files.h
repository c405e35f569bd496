// TestFiles is the private temporary directory of a test broker. It has the control sockets of the
// nodes and the certificates, and is removed with this object.
#pragma once

#include "protocol/base/result.h"

#include <filesystem>
#include <string>

namespace lvt::broker {

class TestFiles {
public:
    /// The directory stays empty if the machine has no writable place for it.
    TestFiles();
    ~TestFiles();
    TestFiles(const TestFiles&) = delete;
    TestFiles& operator=(const TestFiles&) = delete;

    /// Creates a subdirectory, as for a node's control socket. Returns an empty path if that fails.
    std::filesystem::path make_directory(unsigned number) const;
    /// Writes a new CA's certificate, and a server's certificate for loopback and for `host`.
    [[nodiscard]] Result<void> make_certificates(const std::string& host) const;
    std::filesystem::path ca_file() const { return directory_ / "ca.pem"; }
    /// Returns the content of ca_file().
    std::string ca_certificate() const;
    /// This file has the server's certificate and its key.
    std::filesystem::path server_file() const { return directory_ / "server.pem"; }

private:
    std::filesystem::path directory_;
};

}  // namespace lvt::broker
