#include "broker/core/matching/topic_trie.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

namespace lvt::broker {
namespace {

Destination numbered(std::size_t i) { return {reinterpret_cast<QueueEntry*>(i + 1), nullptr}; }

bool matches(const std::string& pattern, const std::string& key) {
    TopicTrie trie;
    trie.insert(pattern, numbered(0));
    std::vector<Destination> out;
    trie.match(key, out);
    return !out.empty();
}

TEST(TopicTrie, TreatsEmptyWordsAsRabbitMqDoes) {
    EXPECT_TRUE(matches("#", ""));
    EXPECT_FALSE(matches("*", ""));
    EXPECT_TRUE(matches("a.*", "a."));
    EXPECT_TRUE(matches("a.#", "a"));
    EXPECT_TRUE(matches("#.b.#", "a.b.c.d"));
    EXPECT_FALSE(matches("*.b", "a.a.b"));
}

TEST(TopicTrie, ManyKeysAppendEachPatternOnce) {
    TopicTrie trie;
    trie.insert("#", numbered(0));
    trie.insert("b", numbered(1));
    trie.insert("d", numbered(2));
    std::vector<Destination> out;
    trie.match_any(std::vector<Bytes>{"a", "b", "c"}, out);
    EXPECT_EQ(out, (std::vector{numbered(0), numbered(1)}));
}

TEST(TopicTrie, WhatAKeyLedToIsForgottenWithEachChange) {
    TopicTrie trie;
    trie.insert("a.*", numbered(0));
    const auto found = [&] {
        std::vector<Destination> out{numbered(9)};  // what others have found stays
        trie.match("a.b", out);
        return out.size() - 1;
    };
    EXPECT_EQ(found(), 1u);
    EXPECT_EQ(found(), 1u);
    trie.insert("#.b", numbered(1));
    EXPECT_EQ(found(), 2u);
    trie.erase("a.*", numbered(0));
    EXPECT_EQ(found(), 1u);
}

TEST(TopicTrie, ManyHashesCostNoMoreThanTheirNodes) {
    std::string pattern = "#";
    std::string key = "a";
    for (int i = 0; i < 60; ++i) {
        pattern += i % 2 == 0 ? ".a" : ".#";
        key += ".a";
    }
    EXPECT_TRUE(matches(pattern, key));
    EXPECT_FALSE(matches(pattern + ".b", key));
}

TEST(TopicTrie, ALongKeyVisitsEachNodeOnlyTwice) {
    std::string tail;
    for (int i = 0; i < 120; ++i) tail += ".a";
    TopicTrie trie;
    trie.insert("#" + tail, numbered(0));
    std::vector<Destination> out;
    const std::size_t visits = trie.match("a" + tail, out);
    EXPECT_EQ(out, std::vector{numbered(0)});
    EXPECT_GT(visits, 120u);
    EXPECT_LE(visits, 2 * 122u);
}

TEST(DestinationSet, CountsBindingsOfFewAndOfMany) {
    DestinationSet set;
    constexpr std::size_t kCount = 100;
    for (std::size_t i = 0; i < 2 * kCount; ++i) set.insert(numbered(i % kCount));
    for (std::size_t i = 0; i < kCount; ++i) set.erase(numbered(i));
    for (std::size_t i = 0; i < kCount; i += 2) set.erase(numbered(i));
    std::vector<Destination> out;
    set.append_to(out);
    EXPECT_EQ(out.size(), kCount / 2);
    for (std::size_t i = 1; i < kCount; i += 2)
        EXPECT_EQ(std::count(out.begin(), out.end(), numbered(i)), 1);
    for (std::size_t i = 1; i < kCount; i += 2) set.erase(numbered(i));
    EXPECT_TRUE(set.empty());
}

/// The obvious way.
bool slow_match(
    const std::vector<std::string>& pattern, std::size_t p, const std::vector<std::string>& key,
    std::size_t k) {
    if (p == pattern.size()) return k == key.size();
    if (pattern[p] == "#") {
        for (std::size_t i = k; i <= key.size(); ++i) {
            if (slow_match(pattern, p + 1, key, i)) return true;
        }
        return false;
    }
    return k < key.size() && (pattern[p] == "*" || pattern[p] == key[k]) &&
           slow_match(pattern, p + 1, key, k + 1);
}

std::string join(const std::vector<std::string>& words) {
    std::string out;
    for (const auto& word : words) out += (&word == &words[0] ? "" : ".") + word;
    return out;
}

TEST(TopicTrie, AgreesWithAScan) {
    const std::uint64_t seed = std::random_device{}();
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937_64 random(seed);
    const auto words = [&](std::vector<std::string> alphabet) {
        std::vector<std::string> out(1 + random() % 5);
        for (auto& word : out) word = alphabet[random() % alphabet.size()];
        return out;
    };
    TopicTrie trie;
    std::vector<std::vector<std::string>> patterns;
    for (std::size_t i = 0; i < 300; ++i) {
        patterns.push_back(words({"a", "b", "c", "*", "#"}));
        trie.insert(join(patterns.back()), numbered(i));
    }
    for (std::size_t i = 0; i < 300; i += 3) trie.erase(join(patterns[i]), numbered(i));
    for (int round = 0; round < 1000; ++round) {
        const auto key = words({"a", "b", "c", "d"});
        std::vector<Destination> found;
        trie.match(join(key), found);
        std::vector<Destination> again;
        trie.match(join(key), again);
        ASSERT_EQ(found, again);
        for (std::size_t i = 0; i < 300; ++i) {
            const bool expected = i % 3 != 0 && slow_match(patterns[i], 0, key, 0);
            const bool actual = std::find(found.begin(), found.end(), numbered(i)) != found.end();
            ASSERT_EQ(actual, expected) << join(patterns[i]) << " and " << join(key);
        }
    }
}

TEST(TopicTrie, AgreesWithAScanForKeysOfSeveralParts) {
    std::mt19937_64 random(1);
    std::size_t matched = 0;
    std::size_t missed = 0;
    for (std::size_t size = 55; size < 200; ++size) {
        std::vector<std::string> key(size);
        for (auto& word : key) word = random() % 8 == 0 ? "b" : "a";
        TopicTrie trie;
        // Each pattern is the key with wildcards in it, and perhaps with a wrong word.
        std::vector<std::vector<std::string>> patterns(20, key);
        for (std::size_t i = 0; i < patterns.size(); ++i) {
            auto& pattern = patterns[i];
            for (const char* const word : {"*", "*", "b", "#", "#"}) {
                if (random() % 3 == 0) continue;
                const std::size_t at = random() % pattern.size();
                const std::size_t more = *word == '#' ? random() % (pattern.size() - at) : 0;
                const auto first = pattern.begin() + static_cast<std::ptrdiff_t>(at);
                *pattern.erase(first, first + static_cast<std::ptrdiff_t>(more)) = word;
            }
            trie.insert(join(pattern), numbered(i));
        }
        for (int change = 0; change < 2; ++change, key.pop_back()) {
            std::vector<Destination> found;
            trie.match(join(key), found);
            for (std::size_t i = 0; i < patterns.size(); ++i) {
                const bool expected = slow_match(patterns[i], 0, key, 0);
                ASSERT_EQ(std::ranges::count(found, numbered(i)), expected ? 1 : 0)
                    << join(patterns[i]) << " and " << join(key);
                ++(expected ? matched : missed);
            }
        }
    }
    EXPECT_GT(matched, 1000u);
    EXPECT_GT(missed, 1000u);
}

}  // namespace
}  // namespace lvt::broker
