#include "broker/testkit/words.h"

#include "protocol/base/edit_distance.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>

namespace lvt::testkit {

namespace {

constexpr std::size_t kComparedBytesMax = 100;

Bytes folded_word(std::string_view word) {
    Bytes out(word.substr(0, kComparedBytesMax));
    for (char& one : out) one = static_cast<char>(std::tolower(static_cast<unsigned char>(one)));
    return out;
}

}  // namespace

std::vector<std::string_view> words_of(std::string_view list, char separator) {
    std::vector<std::string_view> out;
    while (!list.empty()) {
        out.push_back(list.substr(0, list.find(separator)));
        list.remove_prefix(std::min(list.size(), out.back().size() + 1));
    }
    return out;
}

bool has_word(std::string_view list, std::string_view word) {
    return std::ranges::count(words_of(list), word) > 0;
}

std::string_view nearest_word(std::string_view given, WordList valid) {
    constexpr std::size_t part_bytes_min = 3;
    const Bytes wanted = folded_word(given);
    // A word that contains the given one is nearer than one that differs by two typos.
    return *std::ranges::min_element(valid, {}, [&](std::string_view one) {
        const Bytes word = folded_word(one);
        const bool contains = wanted.size() >= part_bytes_min && word.find(wanted) != Bytes::npos;
        const std::size_t edits = edits_between(wanted, word);
        return std::pair(contains ? std::min<std::size_t>(edits, 1) : edits, edits);
    });
}

Bytes check_word(std::string_view what, std::string_view given, WordList valid) {
    if (std::ranges::find(valid, given) != valid.end()) return {};
    return fmt::format(
        "unknown {} '{}'; did you mean '{}'? The choices are {}",
        what,
        given,
        nearest_word(given, valid),
        fmt::join(valid, ", "));
}

}  // namespace lvt::testkit
