#include "broker/sqs/auth/signature.h"

#include "broker/sqs/wire/digest.h"
#include "broker/sqs/wire/hexadecimal.h"
#include "protocol/base/parse_number.h"
#include "protocol/base/text.h"
#include "protocol/http/path.h"

#include <fmt/format.h>
#include <openssl/crypto.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <chrono>
#include <vector>

namespace lvt::sqs {

namespace {

constexpr const char* kAlgorithm = "AWS4-HMAC-SHA256";
constexpr std::size_t kScopeParts = 4;

std::vector<ByteView> split_at(ByteView text, char separator) {
    std::vector<ByteView> out;
    for (;;) {
        const std::size_t end = std::min(text.find(separator), text.size());
        out.push_back(text.substr(0, end));
        if (end == text.size()) return out;
        text.remove_prefix(end + 1);
    }
}

/// Returns "b" for the name "SignedHeaders=" in "Credential=a, SignedHeaders=b, Signature=c".
ByteView part_named(ByteView header, ByteView name) {
    const std::size_t found = header.find(name);
    if (found == ByteView::npos) return {};
    header.remove_prefix(found + name.size());
    header = header.substr(0, header.find(','));
    while (header.ends_with(' ')) header.remove_suffix(1);
    return header;
}

/// Percent-encodes as in RFC 3986. Tildes stay, and so do the slashes of a path.
Bytes encoded(ByteView text, bool is_path) { return percent_encoded(text, is_path ? "~/" : "~"); }

Bytes canonical_query(ByteView target) {
    const std::size_t question = target.find('?');
    if (question == ByteView::npos) return {};
    std::vector<std::pair<Bytes, Bytes>> pairs;
    for (const ByteView pair : split_at(target.substr(question + 1), '&')) {
        if (pair.empty() || pair.starts_with("X-Amz-Signature=")) continue;
        const std::size_t equals = std::min(pair.find('='), pair.size());
        const ByteView value = pair.substr(std::min(equals + 1, pair.size()));
        pairs.emplace_back(
            encoded(percent_decoded(pair.substr(0, equals), true), false),
            encoded(percent_decoded(value, true), false));
    }
    std::sort(pairs.begin(), pairs.end());
    Bytes out;
    for (const auto& [name, value] : pairs)
        out.append(out.empty() ? "" : "&").append(name).append("=").append(value);
    return out;
}

/// Trims the value, and collapses runs of spaces.
Bytes canonical_value(ByteView value) {
    Bytes out;
    for (const char c : value)
        if (c != ' ' || (!out.empty() && out.back() != ' ')) out += c;
    while (out.ends_with(' ')) out.pop_back();
    return out;
}

Bytes canonical_request(const http::Request& request, ByteView signed_headers) {
    const ByteView target = request.target;
    Bytes out = request.verb == http::Verb::get ? "GET\n" : "POST\n";
    out += encoded(target.substr(0, target.find('?')), true) + '\n';
    out += canonical_query(target) + '\n';
    for (const ByteView name : split_at(signed_headers, ';'))
        out += Bytes(name) + ':' + canonical_value(request.header(name)) + '\n';
    return out + '\n' + Bytes(signed_headers) + '\n' + sha256_of(request.body);
}

std::optional<Milliseconds> time_of(const Bytes& signed_at) {
    constexpr std::size_t stamp_size = 16;
    if (signed_at.size() != stamp_size || signed_at[8] != 'T' || signed_at.back() != 'Z')
        return std::nullopt;
    const auto number = [&](std::size_t from, std::size_t size) {
        return parse_number<int>(ByteView(signed_at).substr(from, size)).value_or(0);
    };
    for (std::size_t i = 0; i + 1 < stamp_size; ++i)
        if (i != 8 && !std::isdigit(static_cast<unsigned char>(signed_at[i]))) return std::nullopt;
    const std::chrono::year_month_day day{
        std::chrono::year(number(0, 4)),
        std::chrono::month(static_cast<unsigned>(number(4, 2))),
        std::chrono::day(static_cast<unsigned>(number(6, 2)))};
    if (!day.ok()) return std::nullopt;
    return std::chrono::sys_days(day).time_since_epoch() + std::chrono::hours(number(9, 2)) +
           std::chrono::minutes(number(11, 2)) + std::chrono::seconds(number(13, 2));
}

/// `signed_headers` is empty if the request is not signed with version 4.
std::optional<Signature> completed(
    Signature out, const http::Request& request, ByteView credential, ByteView signed_headers) {
    const std::size_t slash = credential.find('/');
    if (slash == 0 || slash == ByteView::npos) return std::nullopt;
    out.access_key = Bytes(credential.substr(0, slash));
    out.scope = Bytes(credential.substr(slash + 1));
    if (!signed_headers.empty())
        out.text = fmt::format(
            "{}\n{}\n{}\n{}",
            kAlgorithm,
            out.signed_at,
            out.scope,
            sha256_of(canonical_request(request, signed_headers)));
    return out;
}

std::optional<Signature> read_presigned(const http::Request& request) {
    constexpr std::chrono::seconds week = std::chrono::days(7);
    const http::Query query(request.target);
    if (query.text("X-Amz-Credential").empty()) return std::nullopt;
    Signature out;
    out.signed_at = Bytes(query.text("X-Amz-Date"));
    out.signature = Bytes(query.text("X-Amz-Signature"));
    const ByteView expires = query.text("X-Amz-Expires");
    std::uint32_t seconds = 0;
    std::from_chars(expires.data(), expires.data() + expires.size(), seconds);
    out.valid_for = std::min(std::chrono::seconds(seconds), week);
    const ByteView headers = query.text("X-Amz-SignedHeaders");
    const std::vector<ByteView> names = split_at(headers, ';');
    // An unsigned X-Amz-Target would let the holder of the URL choose another action.
    const bool covers_action = request.header("x-amz-target").empty() ||
                               std::ranges::find(names, ByteView("x-amz-target")) != names.end();
    const bool is_signed = query.text("X-Amz-Algorithm") == kAlgorithm && covers_action;
    return completed(
        std::move(out), request, query.text("X-Amz-Credential"), is_signed ? headers : ByteView());
}

}  // namespace

Bytes Signature::region() const {
    const std::vector<ByteView> parts = split_at(scope, '/');
    return parts.size() == kScopeParts ? Bytes(parts[1]) : Bytes();
}

std::optional<Signature> read_signature(const http::Request& request) {
    const ByteView header = request.header("authorization");
    if (header.empty()) return read_presigned(request);
    Signature out;
    out.signed_at = Bytes(request.header("x-amz-date"));
    out.signature = Bytes(part_named(header, "Signature="));
    return completed(
        std::move(out),
        request,
        part_named(header, "Credential="),
        header.starts_with(kAlgorithm) ? part_named(header, "SignedHeaders=") : ByteView());
}

bool is_signed_with(const Signature& signature, ByteView secret, Milliseconds wall) {
    constexpr std::chrono::minutes skew_max{15};
    const auto signed_at = time_of(signature.signed_at);
    const std::vector<ByteView> scope = split_at(signature.scope, '/');
    if (signature.text.empty() || !signed_at || scope.size() != kScopeParts ||
        scope[0] != ByteView(signature.signed_at).substr(0, scope[0].size()) ||
        *signed_at - wall > skew_max || wall - *signed_at > signature.valid_for)
        return false;
    const Bytes expected = hexadecimal(chained_hmac_sha256(
        "AWS4" + Bytes(secret), {scope[0], scope[1], scope[2], scope[3], signature.text}));
    return expected.size() == signature.signature.size() &&
           CRYPTO_memcmp(expected.data(), signature.signature.data(), expected.size()) == 0;
}

}  // namespace lvt::sqs
