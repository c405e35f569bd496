#include "broker/config/load/tls_variables.h"

#include <fmt/format.h>

namespace lvt::broker {
namespace {

struct Variable {
    /// The name follows RABBITMQ_SSL_ or RABBITMQ_MANAGEMENT_SSL_.
    const char* name;
    /// The key follows "ssl_options." or "management.ssl.".
    const char* key;
    /// Variables that name files had this name in the image's first versions. Others have null.
    const char* old_name = nullptr;
    /// This is the default for AMQP.
    const char* fallback = "";
    /// This value restricts nothing, so it does not ask for TLS.
    const char* lax_value = "";

    bool is_file() const { return old_name != nullptr; }
};
constexpr Variable kCertificate = {"CERTFILE", "certfile", "CERT_FILE"};
constexpr Variable kVariables[] = {
    kCertificate,
    {"CACERTFILE", "cacertfile", "CA_FILE"},
    {"KEYFILE", "keyfile", "KEY_FILE"},
    {"DEPTH", "depth"},
    {"VERIFY", "verify", nullptr, "verify_peer", "verify_none"},
    {"FAIL_IF_NO_PEER_CERT", "fail_if_no_peer_cert", nullptr, "true", "false"},
};

/// The variables of AMQP or of HTTP.
class Family {
public:
    Family(const std::map<std::string, std::string>& environment, std::string prefix)
        : environment_(environment), prefix_(std::move(prefix)) {}

    /// Returns the name and value of the variable, or two empty strings if it is not set.
    std::pair<std::string, std::string> find(const Variable& one) const {
        for (const char* name : {one.name, one.old_name}) {
            const auto found = name ? environment_.find(prefix_ + name) : environment_.end();
            if (found != environment_.end() && !found->second.empty()) return *found;
        }
        return {};
    }
    /// Returns the first variable that asks for TLS, or an empty string.
    std::string request() const {
        for (const Variable& one : kVariables) {
            auto [name, value] = find(one);
            if (!name.empty() && value != one.lax_value) return name;
        }
        return {};
    }
    Error certificate_missing() const {
        return {
            ErrorKind::invalid,
            fmt::format(
                "environment {}: {}{} is missing beside it",
                request(),
                prefix_,
                kCertificate.name)};
    }

private:
    const std::map<std::string, std::string>& environment_;
    const std::string prefix_;
};

Assignment assignment(const std::string& variable, std::string key, std::string value) {
    return {std::move(key), std::move(value), "environment " + variable, Level::environment};
}

}  // namespace

Result<TlsVariables> read_tls_variables(const std::map<std::string, std::string>& environment) {
    const Family amqp(environment, "RABBITMQ_SSL_");
    const Family http(environment, "RABBITMQ_MANAGEMENT_SSL_");
    const std::string request = amqp.request();
    TlsVariables out;
    out.http_is_named = !http.request().empty();
    if (request.empty() && !out.http_is_named) return out;
    const bool has_certificate = !amqp.find(kCertificate).first.empty();
    if (!request.empty() && !has_certificate) return amqp.certificate_missing();
    if (!has_certificate && http.find(kCertificate).first.empty())
        return http.certificate_missing();
    if (!request.empty()) {
        out.amqp.push_back(assignment(request, "listeners.tcp", "none"));
        out.amqp.push_back(assignment(request, "listeners.ssl.default", "5671"));
    }
    for (const Variable& one : kVariables) {
        const auto [name, value] = amqp.find(one);
        const std::string key = std::string{"ssl_options."} + one.key;
        if (!name.empty())
            out.amqp.push_back(assignment(name, key, value));
        else if (!request.empty() && *one.fallback)
            out.amqp.push_back(assignment(request, key, one.fallback));
        auto [http_name, http_value] = http.find(one);
        if (http_name.empty() && one.is_file()) {
            http_name = name;
            http_value = value;
        }
        if (!http_name.empty())
            out.http.push_back(
                assignment(http_name, std::string{"management.ssl."} + one.key, http_value));
    }
    return out;
}

}  // namespace lvt::broker
