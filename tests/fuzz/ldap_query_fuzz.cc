// An LDAP query is rejected or can be evaluated, a term survives being written, and no name leaves
// its place in a DN or a filter. The HTTP backend's replies and redirects are read from the same
// bytes.
#include "broker/config/syntax/erlang_writer.h"
#include "broker/logins/http_user_service.h"
#include "broker/logins/ldap/query_evaluator.h"
#include "cluster/outbound/url.h"
#include "protocol/base/assert.h"

#include <algorithm>

namespace lvt::broker {
namespace {

/// Every search finds its own base.
class EchoDirectory final : public Directory {
public:
    Result<SearchResult> search(const DirectorySearch& search) override {
        ASSERT(std::ranges::count(search.filter, '(') == 1);
        return SearchResult({DirectoryEntry{search.base, {search.base}}});
    }
};

void check(ByteView text) {
    LdapVariables variables = variables_of_user(text);
    const Bytes dn = variables["user_dn"] = filled_dn("uid=${username}", variables);
    ASSERT(dn.find_first_of(ByteView(",+=\0", 4), 4) == Bytes::npos);
    ASSERT(unescaped_dn(dn) == "uid=" + Bytes(text));
    ASSERT(comparable_dn(comparable_dn(dn)) == comparable_dn(dn));
    if (const Result<ErlangTerm> term = parse_erlang_term(text); term.has_value()) {
        const Result<ErlangTerm> again = parse_erlang_term(erlang_text(*term));
        ASSERT(again.has_error() || erlang_text(*again) == erlang_text(*term));
    }
    EchoDirectory directory;
    QueryEvaluator evaluator(directory, variables, "dc=x");
    if (const Result<LdapQuery> query = parse_ldap_query(text); query.has_value())
        ASSERT(evaluator.evaluate(*query).has_value());
    if (const Result<TagQueries> tags = parse_tag_queries(text); tags.has_value())
        for (const auto& [tag, query] : *tags) ASSERT(evaluator.evaluate(query).has_value());
    const Account claimed{"u", "s3cret"};
    const ServiceReply reply = read_http_verdict({200, Bytes(text)}, &claimed);
    ASSERT(reply.reason.find(claimed.password) == Bytes::npos);
    if (const auto target = redirect_target("https://host/a?b", text))
        ASSERT(target->starts_with("https://host/"));
    if (const auto url = parse_url(text))
        ASSERT(
            text.starts_with(url->scheme) && text.ends_with(url->query) &&
            text.contains(Bytes(url->address).append(url->path)));
}

}  // namespace
}  // namespace lvt::broker

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    lvt::broker::check({reinterpret_cast<const char*>(data), size});
    return 0;
}
