#include "broker/config/syntax/environment_file.h"

#include "broker/config/host/text_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <sstream>
#include <string_view>

namespace lvt::broker {
namespace {

constexpr std::size_t kEnvironmentBytesMax = 1024 * 1024;
constexpr std::string_view kPrefix = "RABBITMQ_";
constexpr std::string_view kShellBlanks = " \t\r";

bool is_of_name(char c) {
    return (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_';
}

std::string with_prefix(std::string_view name) {
    return fmt::format("{}{}", name.starts_with(kPrefix) ? "" : kPrefix, name);
}

/// Evaluates one shell word. It has no value if it runs a command, names an unset variable, or if
/// more words follow.
class ShellWord {
public:
    /// The word is the value of the variable `name`.
    ShellWord(
        std::string_view text, std::string_view name,
        const std::map<std::string, std::string>& environment)
        : text_(text), name_(name), environment_(environment) {}

    std::optional<std::string> value() {
        char quote = 0;
        for (; at_ < text_.size(); ++at_) {
            const char c = text_[at_];
            // NOLINTBEGIN(bugprone-branch-clone): The order of these rules matters.
            if (c == quote)
                quote = 0;
            else if (quote == '\'')
                out_ += c;
            else if (quote == 0 && (c == '"' || c == '\''))
                quote = c;
            else if (quote == 0 && kShellBlanks.find(c) != std::string_view::npos)
                break;
            else if (c == '\\' && at_ + 1 < text_.size())
                out_ += text_[++at_];
            else if (c == '`' || (quote == 0 && std::string_view{";&|<>()"}.find(c) != text_.npos))
                return std::nullopt;
            else if (c != '$')
                out_ += c;
            else if (!put_variable())
                return std::nullopt;
            // NOLINTEND(bugprone-branch-clone)
        }
        const std::size_t more = text_.find_first_not_of(kShellBlanks, at_);
        if (quote != 0 || (more != std::string_view::npos && text_[more] != '#'))
            return std::nullopt;
        return out_;
    }

private:
    /// Expands $NAME or ${NAME}, and leaves `at_` at its last byte.
    bool put_variable() {
        const bool braces = text_.substr(at_ + 1).starts_with('{');
        const std::size_t begin = at_ + (braces ? 2 : 1);
        std::size_t end = begin;
        while (end < text_.size() && is_of_name(text_[end])) ++end;
        if (end == begin || (braces && (end == text_.size() || text_[end] != '}'))) return false;
        const std::string name{text_.substr(begin, end - begin)};
        const auto found = environment_.find(name);
        if (found != environment_.end()) out_ += found->second;
        at_ = braces ? end : end - 1;
        // A line may append to its own variable, whether or not that is set.
        return found != environment_.end() || with_prefix(name) == with_prefix(name_);
    }

    const std::string_view text_;
    const std::string_view name_;
    const std::map<std::string, std::string>& environment_;
    std::size_t at_ = 0;
    std::string out_;
};

}  // namespace

void read_environment_file(
    const std::filesystem::path& path, std::map<std::string, std::string>& environment,
    std::vector<std::string>& faults) {
    const Result<std::string> all = read_text_file(path, kEnvironmentBytesMax);
    if (all.has_error()) return faults.push_back(all.error().message);
    const std::map<std::string, std::string> inherited = environment;
    std::istringstream file(*all);
    std::string line;
    for (unsigned number = 1; std::getline(file, line); ++number) {
        std::string_view text = line;
        text.remove_prefix(std::min(text.find_first_not_of(kShellBlanks), text.size()));
        // The broker raises its limit of open files itself.
        if (text.empty() || text.front() == '#' || text.starts_with("ulimit ")) continue;
        if (text.starts_with("export ")) text.remove_prefix(std::string_view{"export "}.size());
        const std::size_t equals = text.find('=');
        const std::string name{text.substr(0, equals)};
        std::optional<std::string> value;
        if (equals != std::string_view::npos && std::ranges::all_of(name, is_of_name))
            value = ShellWord{text.substr(equals + 1), name, environment}.value();
        if (!value) {
            faults.push_back(
                fmt::format(
                    "{}:{}: it needs a shell, or names an unset variable; write it as NAME=VALUE",
                    path.string(),
                    number));
            continue;
        }
        const auto given = inherited.find(with_prefix(name));
        if (given == inherited.end() || given->second.empty())
            environment[with_prefix(name)] = *value;
        // Later lines may refer to the variable by the name that it has here.
        if (name.starts_with(kPrefix) || !inherited.contains(name)) environment[name] = *value;
    }
}

}  // namespace lvt::broker
