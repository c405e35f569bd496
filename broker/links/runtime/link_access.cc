#include "broker/links/runtime/link_access.h"

#include "broker/core/api/direct_login.h"
#include "broker/core/topology/topology.h"
#include "broker/net/io/socket_address.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

namespace {

std::string use_tls_defaults(const RabbitMqFeatures& features, LinkUri& uri) {
    const auto is_given = [&](ByteView key) { return std::ranges::count(uri.query_keys, key) > 0; };
    for (const auto& [key, value] : features.link_tls_options) {
        // The configured key belongs to the configured certificate.
        if (is_given(key) || (key == "keyfile" && is_given("certfile"))) continue;
        if (!set_url_option(key, value, uri.url).value_or(false))
            return fmt::format("amqp_client.ssl_options.{} has a wrong value", key);
    }
    return {};
}

/// The broker connects from its own machine, which the author may be unable to do.
bool borrows_loopback(
    const LinkUri& uri, const LinkAuthor& author, const std::set<Bytes>& loopback_users) {
    return loopback_users.contains(uri.url.user) && !author.is_same_user({uri.url.user});
}

/// Returns a fault, or an empty string.
std::string limit_to_author(const LinkPlanning& planning, const LinkAuthor& author, LinkUri& uri) {
    if (author.has_tag(planning.topology, "administrator")) return {};
    if (uri.is_direct()) {
        for (const ByteView tag : {kImpersonatorTag, kMonitoringTag})
            if (!author.has_tag(planning.topology, tag)) uri.withheld_tags.emplace(tag);
        uri.has_user = true;
        uri.url.user = author.user;
    } else if (borrows_loopback(uri, author, planning.loopback_users)) {
        uri.url.avoids_loopback = true;
    }
    return exceeds_author(uri, author, planning.loopback_users);
}

}  // namespace

std::string exceeds_author(
    const LinkUri& uri, const LinkAuthor& author, const std::set<Bytes>& loopback_users) {
    const AmqpUrl& url = uri.url;
    const auto refusal = [&](ByteView what) {
        return fmt::format(
            "a link has its author's rights, so a URI of user '{}' must {}", author.user, what);
    };
    if (uri.is_direct()) {
        // A direct connection has the rights of the internal user with the author's name.
        if (!author.backend.empty())
            return refusal("have a user and a password, or be set by an administrator");
        const bool is_other = uri.has_user && url.user != author.user;
        return is_other ? refusal("name no other user without a password") : std::string();
    }
    if ((uri.local || is_loopback_host(url.host)) && borrows_loopback(uri, author, loopback_users))
        return refusal("name a user who is not one of the loopback_users");
    if (url.mechanism == "EXTERNAL" || std::ranges::count(uri.query_keys, "certfile") > 0)
        return refusal("have neither certfile nor auth_mechanism=external");
    return {};
}

std::string refusal_of_events(const LinkPlanning& planning, std::span<const LinkUri> uris) {
    const auto lacks_tag = [](const LinkUri& uri) {
        return uri.withheld_tags.contains(Bytes(kMonitoringTag));
    };
    if (planning.features.events_for_all_readers || std::ranges::none_of(uris, lacks_tag))
        return {};
    return fmt::format("the user who set the link needs the tag monitoring for {}", kEventExchange);
}

void prepare_uris(
    const LinkPlanning& planning, std::span<const VhostParameter> parameters,
    std::span<LinkUri> uris, LinkPlan& plan) {
    const auto fail = [&](std::string fault) {
        if (plan.fault.empty()) plan.fault = std::move(fault);
    };
    for (LinkUri& uri : uris) {
        if (uri.url.tls) fail(use_tls_defaults(planning.features, uri));
        if (plan.warning.empty()) plan.warning = uri.warning;
    }
    const std::optional<LinkAuthor> first = author_of(planning.topology, parameters.front());
    for (const VhostParameter& parameter : parameters) {
        const std::optional<LinkAuthor> author = author_of(planning.topology, parameter);
        if (!author) continue;
        // A set can direct its upstream, with that upstream's password, to any queue or exchange.
        if (!first || !first->is_same_user(*author))
            fail(
                fmt::format(
                    "a link has its author's rights, so a set of user '{}' may list only that "
                    "user's "
                    "upstreams",
                    author->user));
        for (LinkUri& uri : uris) fail(limit_to_author(planning, *author, uri));
    }
    // The link restarts when its rights change.
    for (const LinkUri& uri : uris) {
        if (uri.is_direct()) plan.settings += ' ' + direct_response(uri);
        if (uri.url.avoids_loopback) plan.settings += " avoids loopback";
    }
}

}  // namespace lvt::broker
