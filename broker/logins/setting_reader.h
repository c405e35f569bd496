// SettingReader reads the keys of one backend, and keeps the first mistake of each.
#pragma once

#include "broker/config/login_config.h"
#include "cluster/outbound/client_tls.h"
#include "protocol/base/clock.h"

#include <optional>
#include <set>

namespace lvt::broker {

struct SettingSource {
    const LoginSettings& settings;
    /// A timeout of `infinity` means this time, because a hung server must not hold a thread for ever.
    Milliseconds infinity;
    std::vector<std::string>& warnings;
};

/// The functions take names without the prefix, and return `fallback` for a missing or wrong value.
class SettingReader {
public:
    /// `prefix` is for example "auth_ldap.".
    SettingReader(const SettingSource& source, std::string prefix)
        : source_(source), prefix_(std::move(prefix)) {}

    std::optional<std::string> find(const std::string& name);
    std::string text(const std::string& name, const std::string& fallback = {});
    /// Returns the values of NAME.1, NAME.2 and so on.
    std::vector<std::string> list(const std::string& name);
    bool flag(const std::string& name, bool fallback);
    std::int64_t integer(
        const std::string& name, std::int64_t min, std::int64_t max, std::int64_t fallback);
    Milliseconds timeout(const std::string& name, Milliseconds fallback);
    /// The first choice is the default.
    std::string_view choice(const std::string& name, const std::vector<std::string_view>& choices);
    /// Reads ssl_options.*.
    ClientTls tls();

    /// Records a mistake. `why` must not contain a secret.
    void reject(const std::string& name, const std::string& why);
    void warn(const std::string& name, const std::string& what);
    /// Fails with one line per mistake. Otherwise it warns of the keys that were not read.
    [[nodiscard]] Result<void> finish() const;

private:
    std::string file(const std::string& name);
    void expect(const std::string& name, const std::string& expected);
    std::string sentence_about(const std::string& name, const std::string& what) const;

    const SettingSource& source_;
    const std::string prefix_;
    std::set<std::string> read_;
    std::set<std::string> rejected_;
    std::string mistakes_;
};

}  // namespace lvt::broker
