#include "broker/config/syntax/erlang_parser.h"

#include <gtest/gtest.h>

namespace lvt::broker {
namespace {

/// As Erlang would print it, but with <> around texts.
std::string term_shown(const ErlangTerm& term) {
    if (term.kind == ErlangTerm::Kind::text) return "<" + term.text + ">";
    if (term.is_scalar()) return term.text;
    std::string out;
    for (const ErlangTerm& item : term.items) out += (out.empty() ? "" : ",") + term_shown(item);
    return term.kind == ErlangTerm::Kind::list ? "[" + out + "]" : "{" + out + "}";
}

std::string parsed_term(std::string_view text) {
    const Result<ErlangTerm> term = parse_erlang_term(text);
    return term.has_value() ? term_shown(*term) : "error " + term.error().message;
}

TEST(ErlangParser, ReadsEveryKindOfTerm) {
    const std::pair<const char*, const char*> cases[] = {
        {"heartbeat.", "heartbeat"},
        {"'rabbit@a b'", "rabbit@a b"},
        {"[]", "[]"},
        {" { tcp , [ 5672 , -1 ] } . \n", "{tcp,[5672,-1]}"},
        {"\"a\" \"b\"", "<ab>"},
        {"<<\"x\">>", "<x>"},
        {"<<\"x\"/utf8, 65, \"y\">>", "<xAy>"},
        {"<<>>", "<>"},
        {"0.4", "0.4"},
        {"1.0e3", "1000"},
        {"16#ff", "255"},
        {"1_000_000", "1000000"},
        {"007", "7"},
        {"$a", "97"},
        {"\"q\\\"\\n\\x{e9}\\101\"",
         "<q\"\n\xc3\xa9"
         "A>"},
        {"#{a => 1, b => [c]}", "[{a,1},{b,[c]}]"},
        {"\xef\xbb\xbf% a comment ]\n[a] % and one more", "[a]"},
    };
    for (const auto& [text, expected] : cases) EXPECT_EQ(parsed_term(text), expected) << text;
}

TEST(ErlangParser, NamesTheLineAndNoWordOfTheText) {
    const std::pair<const char*, const char*> cases[] = {
        {"", "error 1: expected a term"},
        {"[{rabbit,\n [{default_pass, <<\"s3cret\">>}\n  {heartbeat, 1}]}].",
         "error 3: expected ',' or ']'"},
        {"{a, b", "error 1: expected ',' or '}'"},
        {"\"abc\n", "error 2: expected '\"' at the end of a string"},
        {"[a].\n[b].", "error 2: expected nothing after the term"},
        {"[a, ]", "error 1: expected a term"},
        {"fun() -> ok end", "error 1: expected nothing after the term"},
        {"99#1", "error 1: expected a base from 2 to 36"},
        {"<<300>>", "error 1: expected a byte of a binary"},
    };
    for (const auto& [text, expected] : cases) EXPECT_EQ(parsed_term(text), expected) << text;
}

TEST(ErlangParser, EveryPieceOfATermIsATermOrAnError) {
    const std::string_view text =
        "%c\n[{a,'b c',<<\"d\"/utf8,1>>,\"e\\x{41}\\7\\x42\",16#f,-1.5e-3,$\\n,#{k=>[]}}].";
    ASSERT_TRUE(parse_erlang_term(text).has_value()) << parse_erlang_term(text).error().message;
    for (std::size_t size = 0; size + 1 < text.size(); ++size)
        EXPECT_FALSE(parse_erlang_term(text.substr(0, size)).has_value()) << size;
}

TEST(ErlangParser, NestsAsDeepAsItSays) {
    const std::string good = std::string(kErlangDepthMax, '[') + std::string(kErlangDepthMax, ']');
    EXPECT_TRUE(parse_erlang_term(good).has_value());
    EXPECT_EQ(
        parsed_term(std::string(100'000, '[')),
        "error 1: expected fewer levels of lists and tuples");
}

}  // namespace
}  // namespace lvt::broker
