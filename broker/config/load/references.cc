#include "broker/config/load/references.h"

#include "broker/config/host/text_file.h"
#include "broker/config/syntax/conf_file.h"
#include "protocol/base/text.h"

#include <fmt/format.h>

namespace lvt::broker {
namespace {

/// Other text between the parentheses may be a part of a password, which no error may quote.
bool is_usual_reference(std::string_view name) {
    constexpr std::string_view kLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";
    return name.starts_with("</") ||
           (!name.empty() && name.find_first_not_of(kLetters) == std::string_view::npos);
}

Result<std::string> referenced_text(
    std::string_view name, const std::map<std::string, std::string>& environment) {
    const std::string shown = fmt::format("$({})", is_usual_reference(name) ? name : "...");
    if (name.starts_with('<')) {
        const auto text = read_text_file(trimmed(name.substr(1), " "), kConfBytesMax);
        if (text.has_value()) return std::string(trimmed(*text, " \t\r\n"));
        return Error{
            ErrorKind::invalid, shown + " names no readable file; create it, or write the value"};
    }
    const auto found = environment.find(std::string(name));
    if (found != environment.end()) return found->second;
    return Error{ErrorKind::invalid, shown + " names no variable; set it, or write the value"};
}

}  // namespace

Result<void> resolve_references(
    Assignment& given, const std::map<std::string, std::string>& environment) {
    const auto fault = [&given](std::string_view why) {
        return Error{ErrorKind::invalid, fmt::format("{}: {}: {}", given.source, given.key, why)};
    };
    std::string& value = given.value;
    for (std::size_t at = value.find("$("); at != std::string::npos; at = value.find("$(", at)) {
        const std::size_t end = value.find(')', at);
        if (end == std::string::npos) break;
        const std::string name(trimmed(std::string_view(value).substr(at + 2, end - at - 2), " "));
        if (given.level != Level::file) {
            if (is_usual_reference(name))
                return fault(
                    fmt::format(
                        "$({}) is replaced only in the syntax of rabbitmq.conf; pass the value "
                        "itself",
                        name));
            at += 2;
            continue;
        }
        const Result<std::string> text = referenced_text(name, environment);
        if (text.has_error()) return fault(text.error().message);
        value.replace(at, end + 1 - at, *text);
        if (value.empty()) return fault("the variable or file that it names is empty; fill it");
        at += text->size();
    }
    return {};
}

}  // namespace lvt::broker
