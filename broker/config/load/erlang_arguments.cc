#include "broker/config/load/erlang_arguments.h"

#include "broker/config/syntax/erlang_parser.h"

#include <fmt/format.h>

#include <vector>

namespace lvt::broker {
namespace {

constexpr std::string_view kBlanksOfArguments = " \t\r\n";

/// Splits the arguments into words. White space within quotes and brackets belongs to a word.
std::vector<std::string_view> argument_words(std::string_view text) {
    std::vector<std::string_view> words;
    for (std::size_t at = 0;
         (at = text.find_first_not_of(kBlanksOfArguments, at)) != std::string_view::npos;) {
        std::size_t end = at;
        int depth = 0;
        for (char quote = 0; end < text.size(); ++end) {
            const char c = text[end];
            if (quote != 0) {
                if (c == quote) quote = 0;
            } else if (c == '"' || c == '\'') {
                quote = c;
            } else if (c == '[' || c == '{') {
                ++depth;
            } else if (c == ']' || c == '}') {
                --depth;
            } else if (depth <= 0 && kBlanksOfArguments.find(c) != std::string_view::npos) {
                break;
            }
        }
        words.push_back(text.substr(at, end - at));
        at = end;
    }
    return words;
}

/// Parses a word as a term. If that fails because a shell has removed its quotes, it is a string.
ErlangTerm argument_term(std::string_view word) {
    if (word.starts_with("\\\"")) {
        std::string bare;
        for (const char c : word)
            if (c != '\\') bare += c;
        return argument_term(bare);
    }
    Result<ErlangTerm> term = parse_erlang_term(word);
    if (term.has_value()) {
        // '"/x"' and "'/x'" were quoted twice.
        if (term->kind == ErlangTerm::Kind::atom && term->text.starts_with('"'))
            return argument_term(term->text);
        return std::move(*term);
    }
    return {ErlangTerm::Kind::text, std::string{word}, {}, 1};
}

}  // namespace

ErlangArguments read_erlang_arguments(std::string_view text) {
    ErlangArguments out;
    const std::vector<std::string_view> words = argument_words(text);
    for (std::size_t i = 0; i < words.size(); ++i) {
        const std::string_view next = i + 1 < words.size() ? words[i + 1] : std::string_view{};
        if (words[i] == "-proto_dist") {
            out.encrypts_links |= next == "inet_tls" || next == "inet6_tls";
            ++i;
        } else if (words[i] == "-setcookie" && !next.empty()) {
            out.settings.keys.push_back({"cluster.secret", argument_term(next).text, 1});
            ++i;
        } else if (words[i] == "-config" || words[i] == "-args_file") {
            out.file_option = words[i];
        } else if (
            !words[i].starts_with("-rabbit") && words[i] != "-kernel" && words[i] != "-ssl") {
            out.has_others = true;
        } else {
            // The pairs of "-rabbit KEY VALUE KEY VALUE" extend to the next flag.
            const std::string application{words[i].substr(1)};
            const auto is_flag = [](std::string_view word) {
                return word.size() > 1 && (word[0] == '-' || word[0] == '+') &&
                       !(word[1] >= '0' && word[1] <= '9');
            };
            while (i + 2 < words.size() && !is_flag(words[i + 1])) {
                take_erlang_term(
                    fmt::format("{}.{}", application, words[i + 1]),
                    argument_term(words[i + 2]),
                    out.settings);
                i += 2;
            }
        }
    }
    return out;
}

}  // namespace lvt::broker
