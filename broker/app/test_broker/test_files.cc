#include "broker/app/test_broker/test_files.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <cstdlib>
#include <fstream>
#include <memory>
#include <sstream>
#include <system_error>
#include <utility>
#include <vector>

namespace lvt::broker {
namespace {

constexpr long kCertificateDaySeconds = 86'400;
constexpr long kCertificateDays = 365;

struct TestIdentity {
    std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key{EVP_EC_gen("P-256"), EVP_PKEY_free};
    std::unique_ptr<X509, decltype(&X509_free)> certificate{X509_new(), X509_free};
};

using CertificateExtensions = std::vector<std::pair<int, std::string>>;

/// Fills in the subject's certificate, and signs it. A CA is its own issuer.
bool issue_certificate(
    const TestIdentity& subject, const TestIdentity& issuer, const char* name,
    const CertificateExtensions& extensions) {
    X509* const made = subject.certificate.get();
    if (!made || !subject.key) return false;
    X509_set_version(made, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(made), &subject == &issuer ? 1 : 2);
    X509_gmtime_adj(X509_getm_notBefore(made), -kCertificateDaySeconds);
    X509_gmtime_adj(X509_getm_notAfter(made), kCertificateDays * kCertificateDaySeconds);
    X509_set_pubkey(made, subject.key.get());
    const auto* const text = reinterpret_cast<const unsigned char*>(name);
    X509_NAME_add_entry_by_txt(X509_get_subject_name(made), "CN", MBSTRING_ASC, text, -1, -1, 0);
    X509_set_issuer_name(made, X509_get_subject_name(issuer.certificate.get()));
    X509V3_CTX context{};
    X509V3_set_ctx(&context, issuer.certificate.get(), made, nullptr, nullptr, 0);
    for (const auto& [id, value] : extensions) {
        const std::unique_ptr<X509_EXTENSION, decltype(&X509_EXTENSION_free)> extension(
            X509V3_EXT_conf_nid(nullptr, &context, id, value.c_str()), X509_EXTENSION_free);
        if (!extension || X509_add_ext(made, extension.get(), -1) != 1) return false;
    }
    return X509_sign(made, issuer.key.get(), EVP_sha256()) > 0;
}

bool is_numeric_host(const std::string& host) {
    in_addr address{};
    return host.contains(':') || ::inet_pton(AF_INET, host.c_str(), &address) == 1;
}

/// `key` may be null.
bool write_pem_file(const std::filesystem::path& file, X509* certificate, EVP_PKEY* key) {
    const std::unique_ptr<BIO, decltype(&BIO_free)> out(BIO_new_file(file.c_str(), "w"), BIO_free);
    if (!out || PEM_write_bio_X509(out.get(), certificate) != 1) return false;
    if (key && PEM_write_bio_PrivateKey(out.get(), key, nullptr, nullptr, 0, nullptr, nullptr) != 1)
        return false;
    return BIO_flush(out.get()) == 1;
}

}  // namespace

TestFiles::TestFiles() {
    std::error_code error;
    const std::filesystem::path parent = std::filesystem::temp_directory_path(error);
    if (error) return;
    std::string name = std::filesystem::absolute(parent / "leveret-test-XXXXXX", error).string();
    if (!error && ::mkdtemp(name.data())) directory_ = name;
}

TestFiles::~TestFiles() {
    std::error_code ignored;
    if (!directory_.empty()) std::filesystem::remove_all(directory_, ignored);
}

std::filesystem::path TestFiles::make_directory(unsigned number) const {
    std::filesystem::path made = directory_ / std::to_string(number);
    std::error_code error;
    if (directory_.empty() || !std::filesystem::create_directory(made, error)) return {};
    return made;
}

std::string TestFiles::ca_certificate() const {
    std::ostringstream text;
    text << std::ifstream(ca_file()).rdbuf();
    return text.str();
}

Result<void> TestFiles::make_certificates(const std::string& host) const {
    if (directory_.empty())
        return Error{ErrorKind::io, "tls: no temporary directory can be made; set TMPDIR"};
    const TestIdentity authority;
    const TestIdentity server;
    const CertificateExtensions of_authority{
        {NID_basic_constraints, "critical,CA:TRUE"},
        {NID_key_usage, "critical,keyCertSign"},
        {NID_subject_key_identifier, "hash"}};
    const char* const kind = is_numeric_host(host) ? "IP" : "DNS";
    const CertificateExtensions of_server{
        {NID_subject_alt_name, fmt::format("DNS:localhost,IP:127.0.0.1,IP:::1,{}:{}", kind, host)},
        {NID_ext_key_usage, "serverAuth"},
        {NID_authority_key_identifier, "keyid"}};
    if (issue_certificate(authority, authority, "Leveret test CA", of_authority) &&
        issue_certificate(server, authority, "localhost", of_server) &&
        write_pem_file(ca_file(), authority.certificate.get(), nullptr) &&
        write_pem_file(server_file(), server.certificate.get(), server.key.get()))
        return {};
    return Error{ErrorKind::io, "tls: cannot write certificates to " + directory_.string()};
}

}  // namespace lvt::broker
