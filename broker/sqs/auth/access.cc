#include "broker/sqs/auth/access.h"

#include "broker/core/topology/vhost_parameter.h"
#include "protocol/base/json_fields.h"

#include <boost/json/object.hpp>
#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

namespace lvt::sqs {

namespace json = boost::json;

namespace {

Bytes key_parameter(ByteView vhost, ByteView id) {
    return broker::global_name({Bytes(vhost), Bytes(broker::kAccessKeyComponent), Bytes(id)})
        .value_or(Bytes());
}

}  // namespace

std::optional<AccessKey> find_access_key(
    const broker::Topology& topology, ByteView vhost, ByteView id) {
    const auto found = topology.global_parameters().find(key_parameter(vhost, id));
    if (found == topology.global_parameters().end()) return std::nullopt;
    boost::system::error_code error;
    const json::value value = json::parse(found->second, error);
    if (error || !value.is_object()) return std::nullopt;
    AccessKey key{Bytes(id), string_field(value.get_object(), "secret")};
    key.user = string_field(value.get_object(), "user");
    return key.secret.empty() || key.user.empty() ? std::nullopt : std::optional(std::move(key));
}

broker::MetadataCommand put_access_key(ByteView vhost, const AccessKey& key) {
    return broker::PutGlobalParameter{
        key_parameter(vhost, key.id),
        json::serialize(json::object{{"user", key.user}, {"secret", key.secret}})};
}

broker::MetadataCommand delete_access_key(ByteView vhost, ByteView id) {
    return broker::DeleteGlobalParameter{key_parameter(vhost, id)};
}

std::optional<AccessKey> Access::key_of(const std::optional<Signature>& signature) const {
    if (!signature) return std::nullopt;
    return find_access_key(topology_, rules_.vhost, signature->access_key);
}

bool Access::admits_without_key(bool is_signed, Origin origin) {
    if (rules_.accepts_any_key && is_signed && !origin.is_page) return true;
    const broker::User* const user = topology_.find_user(rules_.default_user);
    if (!origin.loopback || rules_.keys_only || !user) return false;
    return public_password_.matches(user->password_hash);
}

bool Access::may_admit(const std::optional<Signature>& signature, Origin origin) {
    return admits_without_key(signature.has_value(), origin) || key_of(signature);
}

ApiResult<Bytes> Access::user_of(
    const std::optional<Signature>& signature, Origin origin, Milliseconds wall) {
    const std::optional<AccessKey> key = key_of(signature);
    if (!key && admits_without_key(signature.has_value(), origin)) return rules_.default_user;
    if (!signature)
        return ApiError{
            ErrorCode::missing_authentication_token, "Request is missing Authentication Token"};
    if (!key)
        return ApiError{
            ErrorCode::invalid_client_token_id,
            "The security token included in the request is invalid."};
    if (!is_signed_with(*signature, key->secret, wall))
        return ApiError{
            ErrorCode::signature_does_not_match,
            "The request signature we calculated does not match the signature you provided. Check "
            "your AWS Secret Access Key, signing method and clock."};
    if (!origin.loopback && rules_.loopback_users.contains(key->user))
        return ApiError{ErrorCode::access_denied, "User can only log in via localhost"};
    return key->user;
}

}  // namespace lvt::sqs
