#include "cluster/discovery/aws_identity.h"

#include "cluster/discovery/aws_region.h"
#include "cluster/discovery/json_access.h"
#include "cluster/discovery/node_name.h"
#include "cluster/outbound/url.h"
#include "protocol/base/text.h"

#include <fmt/format.h>
#include <pugixml.hpp>

#include <algorithm>
#include <ctime>

namespace lvt::discovery {
namespace {

namespace json = boost::json;

constexpr Milliseconds kRenewBefore{5 * 60 * 1000};
constexpr Milliseconds kMetadataTimeout{2250};
constexpr int kMetadataTokenSeconds = 60;

/// A longer chain of profiles is taken for a loop.
constexpr int kSourceProfilesMax = 10;
constexpr AwsService kSts{"sts", "2011-06-15"};

std::optional<AwsKeys> keys_of(std::string text, std::string_view token_name = "Token") {
    const json::value body = HttpResponse{200, std::move(text), {}}.json().value_or(nullptr);
    AwsKeys out{
        string_field(body, "AccessKeyId"),
        string_field(body, "SecretAccessKey"),
        string_field(body, token_name),
        parse_aws_time(string_field(body, "Expiration"))};
    if (out.access_key_id.empty() || out.secret_key.empty()) return {};
    return out;
}

/// A container's credentials are fetched over TLS, or from addresses that nobody else can have.
bool may_be_asked_for_keys(std::string_view url) {
    const std::optional<Url> parts = parse_url(url);
    if (!parts || parts->scheme != "http") return parts && parts->scheme == "https";
    const std::string_view host = parts->host;
    return host == "localhost" || host == "::1" || host == "169.254.170.2" ||
           host == "169.254.170.23" || host == "fd00:ec2::23" ||
           (is_address(host) && host.starts_with("127."));
}

}  // namespace

std::optional<Milliseconds> parse_aws_time(const std::string& text) {
    std::tm parts{};
    const char* const end = ::strptime(text.c_str(), "%Y-%m-%dT%H:%M:%S", &parts);
    if (!end) return {};
    return Milliseconds{static_cast<std::int64_t>(::timegm(&parts)) * 1000};
}

AwsIdentity::AwsIdentity(const Context& context, HttpClient& http)
    : settings_(context.settings),
      environment_(context.environment),
      log_(context.log),
      clock_(context.clock),
      http_(http) {
    metadata_base_ = variable("AWS_EC2_METADATA_SERVICE_ENDPOINT");
    if (metadata_base_.empty())
        metadata_base_ = variable("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE") == "IPv6"
                             ? "http://[fd00:ec2::254]"
                             : "http://169.254.169.254";
    while (metadata_base_.ends_with('/')) metadata_base_.pop_back();
}

std::string AwsIdentity::variable(const std::string& name) const {
    const auto found = environment_.find(name);
    return found == environment_.end() ? std::string{} : found->second;
}

std::optional<AwsKeys> AwsIdentity::keys_at_hand() const {
    AwsKeys out{settings_.text("access_key_id"), settings_.text("secret_key"), {}, {}};
    // Keys of the file stand alone; those of the environment may have a token with them.
    if (out.access_key_id == variable("AWS_ACCESS_KEY_ID"))
        out.session_token = variable("AWS_SESSION_TOKEN");
    if (!out.access_key_id.empty() && !out.secret_key.empty()) return out;
    return {};
}

DiscoveryResult<pugi::xml_node> AwsIdentity::call(
    AwsService service, const std::string& action, const StringMap& parameters,
    pugi::xml_document& answer) {
    if (!keys_ || (keys_->end && *keys_->end - kRenewBefore <= clock_.now().wall)) {
        DiscoveryResult<AwsKeys> found = find_keys();
        if (found.has_error()) return std::move(found).error();
        log_.log(LogLevel::debug, "peer discovery: aws: signs with {}", found->access_key_id);
        keys_ = *std::move(found);
    }
    const auto root = call_with(&*keys_, service, action, parameters, answer);
    // There may be newer ones by now.
    if (root.has_error()) keys_.reset();
    return root;
}

DiscoveryResult<pugi::xml_node> AwsIdentity::call_with(
    const AwsKeys* keys, AwsService service, const std::string& action, const StringMap& parameters,
    pugi::xml_document& answer) {
    LVT_TRY_ASSIGN(const std::string base, endpoint(service.name));
    HttpRequest request{
        .method = "POST",
        .url = base + "/",
        .headers = {{"Content-Type", "application/x-www-form-urlencoded; charset=utf-8"}},
        .body = fmt::format("Action={}&Version={}", action, service.version),
        .secret_answer = service.name == kSts.name};
    for (const auto& [name, value] : parameters)
        request.body += fmt::format("&{}={}", url_escaped(name), url_escaped(value));
    if (keys) {
        LVT_TRY_ASSIGN(const std::string where, region());
        request.aws = {where, std::string{service.name}, keys->access_key_id, keys->secret_key};
        if (!keys->session_token.empty())
            request.headers.emplace_back("X-Amz-Security-Token", keys->session_token);
    }
    LVT_TRY_ASSIGN(const HttpResponse response, http_.perform(request));
    const std::string what = fmt::format("aws: {}", action);
    if (!response.ok()) return fault_of(what, response);
    answer.load_buffer(response.body.data(), response.body.size());
    const pugi::xml_node root = answer.child((action + "Response").c_str());
    if (!root) return nonsense(what, response);
    return root;
}

DiscoveryResult<AwsKeys> AwsIdentity::find_keys() {
    if (std::optional<AwsKeys> given = keys_at_hand()) return *std::move(given);
    const AwsProfiles profiles(environment_);
    const bool has_role = !profiles.value(profiles.selected(), "role_arn").empty();
    if (has_role && profiles.value(profiles.selected(), "web_identity_token_file").empty())
        return keys_of_role(profiles, profiles.selected(), 0);
    if (!variable("AWS_WEB_IDENTITY_TOKEN_FILE").empty() && !variable("AWS_ROLE_ARN").empty())
        return keys_of_web_identity(
            variable("AWS_WEB_IDENTITY_TOKEN_FILE"),
            {{"RoleArn", variable("AWS_ROLE_ARN")},
             {"RoleSessionName", variable("AWS_ROLE_SESSION_NAME")}});
    if (has_role) return keys_of_role(profiles, profiles.selected(), 0);
    if (auto stored = keys_of_profile(profiles, profiles.selected())) return *std::move(stored);
    if (!variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI").empty() ||
        !variable("AWS_CONTAINER_CREDENTIALS_FULL_URI").empty())
        return keys_of_container();
    return keys_of_instance();
}

std::optional<DiscoveryResult<AwsKeys>> AwsIdentity::keys_of_profile(
    const AwsProfiles& profiles, const std::string& profile) {
    const auto keys_in = [&](AwsProfiles::File file) -> std::optional<DiscoveryResult<AwsKeys>> {
        AwsKeys out{
            profiles.value_in(file, profile, "aws_access_key_id"),
            profiles.value_in(file, profile, "aws_secret_access_key"),
            profiles.value_in(file, profile, "aws_session_token"),
            {}};
        if (out.access_key_id.empty() || out.secret_key.empty()) return std::nullopt;
        return out;
    };
    if (auto stored = keys_in(AwsProfiles::File::credentials)) return stored;
    const std::string command = profiles.value(profile, "credential_process");
    if (command.empty()) return keys_in(AwsProfiles::File::config);
    LVT_TRY_ASSIGN(
        const auto output, run_credential_process(command, [this] { return http_.cancelled(); }));
    if (std::optional<AwsKeys> printed = keys_of(output, "SessionToken")) return *printed;
    return transient(fmt::format("aws: credential_process of profile {} prints no keys", profile));
}

DiscoveryResult<AwsKeys> AwsIdentity::keys_of_role(
    const AwsProfiles& profiles, const std::string& profile, int depth) {
    StringMap parameters{
        {"RoleArn", profiles.value(profile, "role_arn")},
        {"RoleSessionName", profiles.value(profile, "role_session_name")}};
    if (const std::string file = profiles.value(profile, "web_identity_token_file"); !file.empty())
        return keys_of_web_identity(file, std::move(parameters));
    const DiscoveryResult<AwsKeys> source = keys_of_source(profiles, profile, depth);
    if (source.has_error()) return source;
    if (const std::string id = profiles.value(profile, "external_id"); !id.empty())
        parameters["ExternalId"] = id;
    return assume_role(&*source, "AssumeRole", std::move(parameters));
}

DiscoveryResult<AwsKeys> AwsIdentity::keys_of_source(
    const AwsProfiles& profiles, const std::string& profile, int depth) {
    const std::string kind = profiles.value(profile, "credential_source");
    if (equal_ignoring_case(kind, "Ec2InstanceMetadata")) return keys_of_instance();
    if (equal_ignoring_case(kind, "EcsContainer")) return keys_of_container();
    const std::string source = profiles.value(profile, "source_profile");
    if (!source.empty() && depth < kSourceProfilesMax) {
        if (auto stored = keys_of_profile(profiles, source)) return *std::move(stored);
        if (!profiles.value(source, "role_arn").empty())
            return keys_of_role(profiles, source, depth + 1);
    }
    return permanent(fmt::format(
        "aws: profile {} has a role_arn, but no source_profile or credential_source with keys",
        profile));
}

DiscoveryResult<AwsKeys> AwsIdentity::keys_of_web_identity(
    const std::string& token_file, StringMap parameters) {
    if ((parameters["WebIdentityToken"] = aws_file_text(token_file)).empty())
        return permanent(fmt::format(
            "aws: keys of the web identity: {} cannot be read or is empty", token_file));
    return assume_role(nullptr, "AssumeRoleWithWebIdentity", std::move(parameters));
}

DiscoveryResult<AwsKeys> AwsIdentity::assume_role(
    const AwsKeys* keys, const std::string& action, StringMap parameters) {
    if (parameters["RoleSessionName"].empty()) parameters["RoleSessionName"] = "leveret";
    pugi::xml_document document;
    LVT_TRY_ASSIGN(const auto root, call_with(keys, kSts, action, parameters, document));
    const pugi::xml_node found = root.child((action + "Result").c_str()).child("Credentials");
    AwsKeys out{
        found.child_value("AccessKeyId"),
        found.child_value("SecretAccessKey"),
        found.child_value("SessionToken"),
        parse_aws_time(found.child_value("Expiration"))};
    if (out.access_key_id.empty() || out.secret_key.empty())
        return transient(fmt::format("aws: {}: the response has no keys", action));
    return out;
}

DiscoveryResult<AwsKeys> AwsIdentity::keys_of_container() {
    static constexpr std::string_view kWhat = "aws: keys of the container";
    const std::string relative = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    HttpRequest request{
        .url = relative.empty() ? variable("AWS_CONTAINER_CREDENTIALS_FULL_URI")
                                : "http://169.254.170.2" + relative,
        .secret_answer = true,
        .without_proxy = true};
    if (!may_be_asked_for_keys(request.url))
        return permanent(fmt::format(
            "{}: AWS_CONTAINER_CREDENTIALS_FULL_URI: expected https, or an address of the machine",
            kWhat));
    std::string token = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    if (const std::string path = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); !path.empty())
        token = aws_file_text(path);
    if (!token.empty()) request.headers.emplace_back("Authorization", token);
    LVT_TRY_ASSIGN(HttpResponse response, http_.perform(request));
    if (!response.ok()) return fault_of(kWhat, response);
    std::optional<AwsKeys> out = keys_of(response.body);
    if (!out) return transient(fmt::format("{}: the response has none", kWhat));
    return *std::move(out);
}

DiscoveryResult<AwsKeys> AwsIdentity::keys_of_instance() {
    static constexpr std::string_view kPath = "/latest/meta-data/iam/security-credentials/";
    if (variable("AWS_EC2_METADATA_DISABLED") == "true")
        return permanent(
            "aws: no keys: neither settings, environment nor a profile has any, and the metadata "
            "service is switched off");
    LVT_TRY_ASSIGN(std::string role, metadata(kPath));
    const std::string name = role.substr(0, role.find('\n'));
    LVT_TRY_ASSIGN(std::string text, metadata(fmt::format("{}{}", kPath, name), true));
    std::optional<AwsKeys> out = keys_of(text);
    if (!out) return transient(fmt::format("aws: keys of role {}: the response has none", name));
    return *std::move(out);
}

DiscoveryResult<void> AwsIdentity::fetch_metadata_token() {
    if (!settings_.boolean("prefer_imdsv2")) return {};
    const Milliseconds now = clock_.now().wall;
    if (!metadata_token_.empty() && now < metadata_token_end_) return {};
    metadata_token_.clear();
    const HttpRequest request{
        .method = "PUT",
        .url = metadata_base_ + "/latest/api/token",
        .headers =
            {{"X-aws-ec2-metadata-token-ttl-seconds", std::to_string(kMetadataTokenSeconds)}},
        .timeout = kMetadataTimeout,
        .secret_answer = true,
        .without_proxy = true};
    DiscoveryResult<HttpResponse> response = http_.perform(request);
    if (response.has_error() && response.error().failure == Failure::cancelled)
        return std::move(response).error();
    if (response.has_value() && response->ok()) {
        metadata_token_ = response->body;
        metadata_token_end_ = now + Milliseconds{kMetadataTokenSeconds * 900};
        return {};
    }
    log_.log(
        LogLevel::warning,
        "peer discovery: aws: no token of the metadata service ({}), asking without; in a "
        "container its hop limit must be 2",
        response.has_error() ? response.error().message
                             : fmt::format("status {}", response->status));
    return {};
}

DiscoveryResult<std::string> AwsIdentity::metadata(std::string_view path, bool secret) {
    LVT_TRY(fetch_metadata_token());
    HttpRequest request{
        .url = metadata_base_ + std::string{path},
        .timeout = kMetadataTimeout,
        .secret_answer = secret,
        .without_proxy = true};
    if (!metadata_token_.empty())
        request.headers.emplace_back("X-aws-ec2-metadata-token", metadata_token_);
    LVT_TRY_ASSIGN(HttpResponse response, http_.perform(request));
    if (response.status == 401) metadata_token_.clear();
    if (!response.ok()) return fault_of(fmt::format("aws: metadata service: {}", path), response);
    if (response.body.empty())
        return transient(fmt::format("aws: metadata service: {}: nothing", path));
    return std::move(response.body);
}

DiscoveryResult<std::string> AwsIdentity::region() {
    if (!region_.empty()) return region_;
    const AwsProfiles profiles(environment_);
    for (const std::string& said :
         {settings_.text("region"),
          variable("AWS_REGION"),
          variable("AWS_DEFAULT_REGION"),
          profiles.value(profiles.selected(), "region")}) {
        if (said.empty()) continue;
        region_ = said;
        return region_;
    }
    if (variable("AWS_EC2_METADATA_DISABLED") == "true") return std::string{"us-east-1"};
    DiscoveryResult<std::string> found = region_of_instance();
    if (found.has_error()) return found;
    region_ = *std::move(found);
    log_.log(LogLevel::info, "peer discovery: aws: the region is {}", region_);
    return region_;
}

DiscoveryResult<std::string> AwsIdentity::region_of_instance() {
    DiscoveryResult<std::string> region = metadata("/latest/meta-data/placement/region");
    if (region.has_value() || region.error().status != 404) return region;
    // What stands in for the metadata service may not have it.
    DiscoveryResult<std::string> zone = metadata("/latest/meta-data/placement/availability-zone");
    if (zone.has_error()) return zone;
    return region_of_zone(*zone);
}

/// A partition that is newer than this program is known to its own instances.
DiscoveryResult<std::string> AwsIdentity::domain() {
    if (!domain_.empty()) return domain_;
    DiscoveryResult<std::string> where = region();
    if (where.has_error()) return where;
    domain_ = domain_of_region(*where);
    if (!domain_.empty()) return domain_;
    DiscoveryResult<std::string> found = std::string{"amazonaws.com"};
    if (variable("AWS_EC2_METADATA_DISABLED") != "true")
        found = metadata("/latest/meta-data/services/domain");
    if (found.has_error()) {
        if (found.error().status != 404) return found;
        found = std::string{"amazonaws.com"};
    }
    domain_ = *found;
    log_.log(LogLevel::info, "peer discovery: aws: endpoints of {} are in {}", *where, domain_);
    return domain_;
}

DiscoveryResult<std::string> AwsIdentity::instance_id() {
    return metadata("/latest/meta-data/instance-id");
}

DiscoveryResult<std::string> AwsIdentity::endpoint(std::string_view service) {
    const std::string said = settings_.text(fmt::format("endpoint.{}", service));
    if (!said.empty()) return said.ends_with('/') ? said.substr(0, said.size() - 1) : said;
    DiscoveryResult<std::string> where = region();
    if (where.has_error()) return where;
    DiscoveryResult<std::string> ending = domain();
    if (ending.has_error()) return ending;
    return fmt::format("https://{}.{}.{}", service, *where, *ending);
}

}  // namespace lvt::discovery
