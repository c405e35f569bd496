// Checks a word of a request against its valid values, and suggests the nearest one.
#pragma once

#include "protocol/base/bytes.h"

#include <span>
#include <string_view>
#include <vector>

namespace lvt::testkit {

using WordList = std::span<const std::string_view>;

/// Splits a list whose words are separated by single spaces.
std::vector<std::string_view> words_of(std::string_view list, char separator = ' ');
bool has_word(std::string_view list, std::string_view word);

/// Returns the valid word that is most like `given`. Requires at least one valid word.
std::string_view nearest_word(std::string_view given, WordList valid);
/// Returns an empty string if `given` is valid. Otherwise the text calls it an unknown `what`,
/// lists the valid words and names the nearest. Requires at least one valid word.
Bytes check_word(std::string_view what, std::string_view given, WordList valid);

}  // namespace lvt::testkit
