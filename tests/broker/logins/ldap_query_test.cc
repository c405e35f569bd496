#include "broker/logins/ldap/query_evaluator.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

class FailingDirectory final : public Directory {
public:
    Result<SearchResult> search(const DirectorySearch& /*search*/) override {
        return Error{ErrorKind::io, "down"};
    }
};

Result<QueryEvaluator::Truth> evaluated(ByteView query, ByteView user, ByteView name) {
    FailingDirectory directory;
    LdapVariables variables = variables_of_user(user);
    variables["user_dn"] = "uid=u";
    variables["name"] = name;
    return QueryEvaluator(directory, variables, "dc=x").evaluate(parse_ldap_query(query).value());
}

TEST(LdapText, EscapesValuesInDnsAndFilters) {
    const LdapVariables variables{{"username", " a,b=${x}\\"}, {"x", "y"}, {"user_dn", "a=b,c=d"}};
    EXPECT_EQ(
        filled_dn("uid=${username},${user_dn}", variables), R"(uid=\20a\2Cb\3D${x}\5C,a=b,c=d)");
    EXPECT_EQ(filled_dn("${ad_domain}\\${ad_user}", variables_of_user("D\\a,b")), "D\\a,b");
    EXPECT_EQ(equality_filter("uid", ByteView("*)(\\\0", 5)), R"((uid=\2A\29\28\5C\00))");
}

TEST(LdapText, ComparesDnsWithoutCaseSpacesAndEscapes) {
    EXPECT_EQ(comparable_dn("CN=A\\,b, OU = x"), comparable_dn("cn=a\\2Cb,ou=x"));
    EXPECT_NE(comparable_dn("cn=a\\,ou\\=x"), comparable_dn("cn=a,ou=x"));
}

TEST(LdapText, GivesEachNameOneSpelling) {
    EXPECT_EQ(canonical_name("aNN", {"anna", "Ann"}), "Ann");
    EXPECT_EQ(canonical_name("aNN", {}), "ann");
    EXPECT_EQ(canonical_name("a  b", {"a b"}), std::nullopt);
    for (const ByteView name : {"ann ", "a  b", "\uff41nn"})
        EXPECT_EQ(canonical_name(name, {}), std::nullopt) << name;
}

TEST(LdapQuery, NamesWhatItDoesNotUnderstand) {
    for (const Bytes wrong :
         {R"({constant, maybe})",
          R"({in_group, "x", "a)(b"})",
          R"({in_group_nested, "x", "member", everywhere})",
          R"({match, "x", "("})",
          R"({string, "x"})"}) {
        EXPECT_EQ(
            parse_ldap_query("{'not', " + wrong + "}").error().message,
            "the query " + wrong + " is not understood");
    }
    EXPECT_TRUE(parse_ldap_query("{for, [{colour, red, {constant, true}}]}").has_error());
    EXPECT_TRUE(parse_tag_queries("[administrator]").has_error());
}

TEST(LdapQuery, MatchesANameLiterally) {
    const ByteView query = R"({match, "${name}", "^${username}-"})";
    EXPECT_EQ(evaluated(query, "d.e", "d.e-1").value(), QueryEvaluator::Truth::yes);
    EXPECT_EQ(evaluated(query, "d.e", "dxe-1").value(), QueryEvaluator::Truth::no);
    EXPECT_EQ(evaluated(query, "x|", "other-1").value(), QueryEvaluator::Truth::no);
}

TEST(LdapQuery, AnUnknownVariableGrantsNothingAtAnyDepth) {
    const Bytes unknown = R"({equals, "${client_id}", "x"})";
    const auto grants = [](const Bytes& query) {
        return evaluated(query, "u", "q").value() == QueryEvaluator::Truth::yes;
    };
    EXPECT_FALSE(grants(R"({equals, "${client_id}", "${client_id}"})"));
    EXPECT_FALSE(grants("{'not', " + unknown + "}"));
    EXPECT_FALSE(grants("{'not', {'or', [" + unknown + ", {constant, false}]}}"));
    EXPECT_FALSE(grants("{'not', {'and', [" + unknown + ", {constant, true}]}}"));
    EXPECT_FALSE(
        grants("{'not', {'or', [{for, [{client_id, x, " + unknown + "}]}, {constant, false}]}}"));
    // The result of these two is the same for every value.
    EXPECT_TRUE(grants("{'or', [" + unknown + ", {constant, true}]}"));
    EXPECT_TRUE(grants("{'not', {'and', [" + unknown + ", {constant, false}]}}"));
}

TEST(LdapQuery, IgnoresTheCaseOfTheDomain) {
    for (const ByteView query :
         {R"({equals, "CORP", "${ad_domain}"})",
          R"({match, "${ad_domain}", "^CORP$"})",
          R"({match, "${name}", "^${ad_domain}-q$"})",
          R"({for, [{ad_domain, "CORP", {constant, true}}]})"})
        EXPECT_EQ(evaluated(query, "corp\\u", "CORP-q").value(), QueryEvaluator::Truth::yes)
            << query;
    EXPECT_EQ(
        evaluated(R"({match, "${name}", "^${ad_domain}-q$"})", "corp\\u", "CORP-Q").value(),
        QueryEvaluator::Truth::no);
}

TEST(LdapQuery, IgnoresTheCaseOfAUserButNotOfAQueue) {
    using Truth = QueryEvaluator::Truth;
    EXPECT_EQ(evaluated(R"({equals, "${username}", "ANN"})", "ann", "q").value(), Truth::yes);
    for (const ByteView query :
         {R"({equals, "${name}", "${username}"})",
          R"({match, "${name}", "^${username}"})",
          R"({match, "${username}", "^[A-Z]+$"})"})
        EXPECT_EQ(evaluated(query, "ann", "ANN").value(), Truth::no) << query;
}

TEST(LdapQuery, AFailureOfTheServerGrantsNothing) {
    for (const ByteView query :
         {R"({'not', {'and', [{exists, "a=b"}, {constant, true}]}})",
          R"({'not', {in_group_nested, "a=b"}})",
          R"({'not', {equals, "x", {attribute, "a=b", "cn"}}})"})
        EXPECT_TRUE(evaluated(query, "u", "q").has_error()) << query;
}

}  // namespace
}  // namespace lvt::broker
