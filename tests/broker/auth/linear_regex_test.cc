#include "broker/auth/linear_regex.h"

#include "broker/auth/regex.h"

#include <gtest/gtest.h>

#include <random>
#include <utility>

namespace lvt::broker {
namespace {

constexpr const char* kAtoms[] = {
    "a",      "b",    "A",   "1",   "-",     ".",      "\\.",    "[ab]",         "[^a]",  "[^\\w-]",
    "[a-b1]", "[]b]", "\\d", "\\W", "\\w",   "\\s",    "\\S",    "\\n",          "\\x61", "\\x{62}",
    "a{b",    "[-a]", "[$]", "\\$", "[^]$]", "[\\s1]", "[^\\S]", "[[:alpha:]$]", "[[:]",  "\\Q$\\E",
    "\\e"};
constexpr const char* kPlaces[] = {
    "^", "$", "\\b", "\\B", "\\A", "\\z", "\\Z", "(?i)", "(?s)", "(?-i)"};
constexpr const char* kGroups[] = {"(", "(?:", "(?i:", "(?s-i:", "(?m:"};
constexpr const char* kRepeats[] = {
    "*", "+", "?", "{2}", "{0,2}", "{1,}", "*?", "+?", "{0}", "{2,3}?"};

/// Generates patterns that both libraries can run, and subjects of printable ASCII.
class RandomPattern {
public:
    explicit RandomPattern(unsigned seed) : random_(seed) {}

    Bytes pattern(int depth = 3) {
        Bytes out;
        const unsigned branches = number(4) == 0 ? 2 : 1;
        for (unsigned i = 0; i < branches; ++i) {
            if (i > 0) out += '|';
            for (unsigned parts = number(4); parts > 0; --parts) out += part(depth);
        }
        return out;
    }
    Bytes subject() {
        Bytes out;
        for (unsigned left = number(9); left > 0; --left) out += "aabbA1- .$"[number(10)];
        return out;
    }

private:
    unsigned number(unsigned below) { return static_cast<unsigned>(random_() % below); }
    Bytes part(int depth) {
        if (number(5) == 0) return kPlaces[number(std::size(kPlaces))];
        const bool is_group = depth > 0 && number(3) == 0;
        Bytes out = is_group ? kGroups[number(std::size(kGroups))] + pattern(depth - 1) + ")"
                             : kAtoms[number(std::size(kAtoms))];
        if (number(3) == 0) out += kRepeats[number(std::size(kRepeats))];
        return out;
    }

    std::mt19937 random_;
};

TEST(LinearRegex, FindsWhatPcreFinds) {
    unsigned compared = 0;
    for (unsigned seed = 0; seed < 5'000; ++seed) {
        RandomPattern random(seed);
        const Bytes pattern = random.pattern();
        const auto regex = Regex::parse(pattern);
        if (regex.has_error()) continue;
        const auto linear = LinearRegex::compile(pattern, false);
        ASSERT_TRUE(linear) << pattern;
        for (int i = 0; i < 10; ++i) {
            const Bytes subject = random.subject();
            ASSERT_EQ(linear->find_in(subject), regex->find_in(subject))
                << "seed " << seed << ": '" << pattern << "' in '" << subject << "'";
            ++compared;
        }
    }
    EXPECT_GT(compared, 25'000u);
}

TEST(LinearRegex, ReadsPcreSyntax) {
    const std::pair<const char*, const char*> matches[] = {
        {"^a$", "a\n"},
        {"^a\\Z", "a\n"},
        {"^\\s[\\s]$", "\v\v"},
        {"^\\e[\\e][\\b]$", "\x1b\x1b\b"},
        {"^(?<name>amq\\.gen-.*|[\\w.-]{1,255})$", "amq.gen-1"},
        {"^..\\xff$", "\xc3\xa4\xff"}};
    for (const auto& [pattern, subject] : matches) {
        const auto linear = LinearRegex::compile(pattern, false);
        ASSERT_TRUE(linear) << pattern;
        EXPECT_TRUE(linear->find_in(subject)) << pattern;
        EXPECT_FALSE(linear->find_in("?")) << pattern;
    }
    EXPECT_TRUE(LinearRegex::compile("^queue", true)->find_in("QUEUE"));
}

TEST(LinearRegex, RejectsWhatNeedsBacktracking) {
    for (const char* const pattern :
         {"(?=a)a",
          "(?!a)b",
          "(?<=a)b",
          "(?<!a)b>",
          "(?>a+)a",
          "a++a",
          "a{2}+a",
          "(?|a|b)",
          "(*UTF)a",
          "(?x) a",
          "\\Ka",
          "\\R",
          "(?<n>a)(?P=n)",
          "(a{100}){100}"})
        EXPECT_FALSE(LinearRegex::compile(pattern, false)) << pattern;
}

TEST(LinearRegex, DoesNotChangeLaterResultsOfARegex) {
    // RE2 takes 0xc3 and 0xe3 for the two cases of one letter, and PCRE2 does not.
    const auto regex = Regex::parse("(?i)^\\xc3|(a+)+$");
    EXPECT_EQ(regex->find_in("\xe3"), false);
    EXPECT_EQ(regex->find_in(Bytes(200, 'a').append("!")), false);
    EXPECT_EQ(regex->find_in("\xe3"), false);
}

}  // namespace
}  // namespace lvt::broker
