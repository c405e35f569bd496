#include "broker/logins/oauth2/jwt.h"

#include "protocol/base/base64.h"
#include "protocol/base/json_fields.h"

#include <boost/json/parse.hpp>

#include <algorithm>

namespace lvt::broker {
namespace {

Error malformed_token(const char* why) { return {ErrorKind::invalid, why}; }

std::optional<boost::json::object> decoded_object(ByteView part) {
    const std::optional<Bytes> text = base64url_decoded(part);
    return text ? parse_json_object(*text) : std::nullopt;
}

}  // namespace

std::optional<Bytes> base64url_decoded(ByteView text) {
    if (text.find_first_of("+/ \t\r\n") != ByteView::npos) return std::nullopt;
    Bytes standard(text);
    std::ranges::replace(standard, '-', '+');
    std::ranges::replace(standard, '_', '/');
    standard.append((4 - standard.size() % 4) % 4, '=');
    return base64_decoded(standard);
}

std::optional<boost::json::object> parse_json_object(ByteView text) {
    boost::system::error_code error;
    boost::json::value value = boost::json::parse(text, error);
    if (error || !value.is_object()) return std::nullopt;
    return std::move(value.get_object());
}

Result<Jwt> parse_jwt(ByteView text) {
    if (text.size() > kJwtBytesMax) return malformed_token("the token is longer than 64 KiB");
    if (std::ranges::count(text, '.') != 2)
        return malformed_token("the password is not a signed JSON web token");
    const std::size_t first = text.find('.');
    const std::size_t second = text.rfind('.');
    const auto header = decoded_object(text.substr(0, first));
    auto claims = decoded_object(text.substr(first + 1, second - first - 1));
    auto signature = base64url_decoded(text.substr(second + 1));
    if (!header || !claims || !signature)
        return malformed_token("the password is not a signed JSON web token");
    if (header->contains("crit"))
        return malformed_token("the token's header has critical extensions");
    Jwt token{
        string_field(*header, "alg"),
        string_field(*header, "kid"),
        std::move(*claims),
        Bytes(text.substr(0, second)),
        std::move(*signature)};
    if (token.algorithm.empty() || token.algorithm == "none" || token.signature.empty())
        return malformed_token("the token is not signed");
    return token;
}

}  // namespace lvt::broker
