// SettingReader reads the keys of one backend, and keeps the first mistake.
#pragma once

#include "broker/config/login_config.h"
#include "broker/logins/web_client.h"
#include "protocol/base/log_sink.h"

#include <set>

namespace lvt::broker {

/// The functions take names without the prefix, and return `fallback` for a missing or wrong value.
class SettingReader {
public:
    /// `prefix` is for example "auth_ldap.".
    SettingReader(const LoginSettings& settings, std::string prefix)
        : settings_(settings), prefix_(std::move(prefix)) {}

    std::optional<std::string> find(const std::string& name);
    std::string text(const std::string& name, const std::string& fallback = {});
    /// Returns the values of NAME.1, NAME.2 and so on.
    std::vector<std::string> list(const std::string& name);
    bool flag(const std::string& name, bool fallback);
    std::int64_t integer(
        const std::string& name, std::int64_t min, std::int64_t max, std::int64_t fallback);
    /// Returns `fallback` also for `infinity`, because nothing may wait for ever.
    Milliseconds timeout(const std::string& name, Milliseconds fallback);
    /// The first choice is the default.
    std::string_view choice(const std::string& name, const std::vector<std::string_view>& choices);
    /// Reads ssl_options.*.
    WebTls tls();

    /// Records a mistake. `why` must not contain a secret.
    void reject(const std::string& name, const std::string& why);
    /// Records a mistake if a key whose name contains `word` has not been read.
    void reject_unread(std::string_view word);
    /// Returns the first mistake as `invalid`. Otherwise it warns of the keys that were not read.
    [[nodiscard]] Result<void> finish(LogSink& log) const;

private:
    std::string file(const std::string& name);
    void expect(const std::string& name, const std::string& expected);

    const LoginSettings& settings_;
    const std::string prefix_;
    std::set<std::string> read_;
    std::string mistake_;
};

}  // namespace lvt::broker
