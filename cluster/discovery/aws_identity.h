// AwsIdentity: who this node is for AWS: its keys, its region, its instance. One thread.
//
// Keys come from the first of these, as in botocore: the settings, the environment, the profile's
// role, a web identity, the profile's keys or process, the container, and the instance. Keys that
// end are fetched again five minutes before.
#pragma once

#include "cluster/discovery/aws_profile.h"
#include "cluster/discovery/http_client.h"
#include "cluster/discovery/registry.h"

#include <pugixml.hpp>

#include <optional>
#include <string>

namespace lvt::discovery {

struct AwsKeys {
    std::string access_key_id;
    std::string secret_key;
    std::string session_token;
    /// Since 1970; nothing: they do not end.
    std::optional<Milliseconds> end;
};

struct AwsService {
    std::string_view name;
    std::string_view version;
};

class AwsIdentity {
public:
    /// `http` outlives it.
    AwsIdentity(const Context& context, HttpClient& http);

    /// Sends a signed request, and returns the element `action`Response of `answer`.
    [[nodiscard]] DiscoveryResult<pugi::xml_node> call(
        AwsService service, const std::string& action, const StringMap& parameters,
        pugi::xml_document& answer);
    [[nodiscard]] DiscoveryResult<std::string> instance_id();

private:
    /// The request is not signed if `keys` is null.
    [[nodiscard]] DiscoveryResult<pugi::xml_node> call_with(
        const AwsKeys* keys, AwsService service, const std::string& action,
        const StringMap& parameters, pugi::xml_document& answer);
    [[nodiscard]] DiscoveryResult<AwsKeys> find_keys();
    [[nodiscard]] DiscoveryResult<std::string> region();
    /// "https://ec2.us-west-2.amazonaws.com", or what settings or environment say instead.
    [[nodiscard]] DiscoveryResult<std::string> endpoint(std::string_view service);
    [[nodiscard]] DiscoveryResult<std::string> region_of_instance();
    [[nodiscard]] DiscoveryResult<std::string> domain();
    [[nodiscard]] std::string variable(const std::string& name) const;
    [[nodiscard]] std::optional<AwsKeys> keys_at_hand() const;
    /// Returns nothing if the profile has neither keys nor a process for them.
    [[nodiscard]] std::optional<DiscoveryResult<AwsKeys>> keys_of_profile(
        const AwsProfiles& profiles, const std::string& profile);
    /// `depth` counts the profiles that have named this one as their source.
    [[nodiscard]] DiscoveryResult<AwsKeys> keys_of_role(
        const AwsProfiles& profiles, const std::string& profile, int depth);
    [[nodiscard]] DiscoveryResult<AwsKeys> keys_of_source(
        const AwsProfiles& profiles, const std::string& profile, int depth);
    [[nodiscard]] DiscoveryResult<AwsKeys> keys_of_web_identity(
        const std::string& token_file, StringMap parameters);
    [[nodiscard]] DiscoveryResult<AwsKeys> assume_role(
        const AwsKeys* keys, const std::string& action, StringMap parameters);
    [[nodiscard]] DiscoveryResult<AwsKeys> keys_of_container();
    [[nodiscard]] DiscoveryResult<AwsKeys> keys_of_instance();
    [[nodiscard]] DiscoveryResult<std::string> metadata(std::string_view path, bool secret = false);
    [[nodiscard]] DiscoveryResult<void> fetch_metadata_token();

    const Settings settings_;
    const StringMap environment_;
    LogSink& log_;
    const Clock& clock_;
    HttpClient& http_;
    std::string metadata_base_;
    std::optional<AwsKeys> keys_;
    std::string region_;
    /// What its endpoints end in.
    std::string domain_;
    std::string metadata_token_;
    Milliseconds metadata_token_end_{0};  // wall
};

/// "2026-11-21T12:00:00Z" since 1970; nothing: it is none.
[[nodiscard]] std::optional<Milliseconds> parse_aws_time(const std::string& text);

}  // namespace lvt::discovery
