#include "cluster/outbound/url.h"

#include "protocol/base/parse_number.h"
#include "protocol/base/text.h"

#include <boost/url/parse.hpp>
#include <boost/url/url.hpp>
#include <boost/url/url_view.hpp>

#include <algorithm>

namespace lvt {
namespace {

constexpr std::string_view kAuthorityMark = "://";

/// Boost.URL is strict, but people write passwords and virtual hosts without escapes. So it gets a
/// copy of the same length, in which only the delimiters of those parts are left.
std::string with_plain_parts(std::string_view text) {
    std::string plain(text);
    const std::size_t begin = text.find(kAuthorityMark) + kAuthorityMark.size();
    const std::size_t end = std::min(text.find_first_of("/?", begin), text.size());
    const std::size_t host = std::max(begin, text.substr(0, end).rfind('@') + 1);
    for (std::size_t at = begin; at < plain.size(); ++at) {
        const bool is_address_part = at + 1 >= host && at < end;
        if (!is_address_part && !std::string_view(":/?").contains(plain[at])) plain[at] = 'x';
    }
    // Boost 1.81 ends a name such as "10.0.0.1.nip.io" after the address with which it begins.
    if (host < end && plain[host] >= '0' && plain[host] <= '9') plain[host] = 'x';
    return plain;
}

std::string origin_of(const Url& url) {
    const std::string scheme = lower_case(url.scheme);
    const int usual_port = scheme == "https" ? 443 : 80;
    return scheme + ' ' + lower_case(url.host) + ' ' +
           std::to_string(url.port == 0 ? usual_port : url.port);
}

/// Returns the position at which the path of the parsed `text` begins.
std::size_t path_offset(std::string_view text, const Url& url) {
    return static_cast<std::size_t>(url.address.data() - text.data()) + url.address.size();
}

/// Escapes all that Boost.URL would reject in a path or a query.
std::string escaped_reference(std::string_view text) {
    return percent_encoded(text, "~%/?:@!$&'()*+,;=");
}

}  // namespace

std::optional<Url> parse_url(std::string_view text) {
    if (!text.contains(kAuthorityMark)) return std::nullopt;
    const std::string plain = with_plain_parts(text);
    const auto parsed = boost::urls::parse_absolute_uri(plain);
    if (parsed.has_error() || parsed->scheme().size() != text.find(kAuthorityMark))
        return std::nullopt;
    // Boost 1.81's port_number() wraps around for some numbers that are too large.
    const std::uint16_t port = parse_number<std::uint16_t>(parsed->port()).value_or(0);
    if (parsed->has_port() && port == 0) return std::nullopt;
    // Boost 1.81 takes what follows a port or an IPv6 address for a path, even without a slash.
    if (!parsed->encoded_path().empty() && parsed->encoded_path().front() != '/')
        return std::nullopt;
    // The parts follow each other, with a delimiter between some of them.
    const auto take = [&text](std::size_t size, std::size_t delimiter) {
        const std::string_view part = text.substr(0, size);
        text.remove_prefix(std::min(size + delimiter, text.size()));
        return part;
    };
    Url url{.scheme = take(parsed->scheme().size(), kAuthorityMark.size())};
    if (parsed->has_userinfo()) url.user = take(parsed->encoded_user().size(), 1);
    if (parsed->has_password()) url.password = take(parsed->encoded_password().size(), 1);
    url.host = trimmed(text.substr(0, parsed->encoded_host().size()), "[]");
    url.address = take(parsed->encoded_host_and_port().size(), 0);
    url.port = port;
    url.path = take(parsed->encoded_path().size(), 1);
    url.query = text;
    return url;
}

bool is_web_url(std::string_view text) {
    const std::optional<Url> url = parse_url(text);
    return url && (url->scheme == "http" || url->scheme == "https") && !url->host.empty();
}

std::optional<std::string> redirect_target(std::string_view url, std::string_view location) {
    const std::optional<Url> from = parse_url(url);
    const auto is_blank = [](char one) { return static_cast<unsigned char>(one) <= ' '; };
    if (!from || location.empty() || std::ranges::any_of(location, is_blank)) return std::nullopt;
    std::string reference(location.substr(0, location.find('#')));
    if (reference.starts_with("//")) reference.insert(0, std::string(from->scheme) + ':');
    const std::string prefix(url.substr(0, path_offset(url, *from)));
    if (const std::optional<Url> to = parse_url(reference)) {
        if (origin_of(*to) != origin_of(*from)) return std::nullopt;
        return prefix + (to->path.empty() ? "/" : "") +
               reference.substr(path_offset(reference, *to));
    }
    const std::string base = "http://host" + escaped_reference(url.substr(prefix.size()));
    reference = escaped_reference(reference);
    const auto parsed_base = boost::urls::parse_uri(base);
    const auto relative = boost::urls::parse_relative_ref(reference);
    boost::urls::url target;
    if (parsed_base.has_error() || relative.has_error() ||
        boost::urls::resolve(*parsed_base, *relative, target).has_error())
        return std::nullopt;
    const std::string rest(target.encoded_target());
    return prefix + (rest.starts_with('/') ? "" : "/") + rest;
}

}  // namespace lvt
