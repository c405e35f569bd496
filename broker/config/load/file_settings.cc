#include "broker/config/load/file_settings.h"

#include "broker/config/host/text_file.h"
#include "broker/config/load/erlang_terms.h"
#include "broker/config/syntax/conf_file.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

Result<void> read_terms(
    const std::filesystem::path& file, const std::string& text, FileSettings& out, Faults& faults) {
    Result<ErlangSettings> settings = read_erlang_config(text);
    if (settings.has_error())
        return Error{
            ErrorKind::invalid, fmt::format("{}:{}", file.string(), settings.error().message)};
    const auto source = [&file](unsigned line) {
        return fmt::format("{}:{}", file.string(), line);
    };
    for (const RefusedTerm& one : settings->refused)
        report_term(source(one.line), one.name, faults, out.warnings);
    for (ErlangSetting& one : settings->keys)
        out.assignments.push_back(
            {std::move(one.key), std::move(one.value), source(one.line), Level::terms});
    return {};
}

Result<void> read_config_file(
    const std::filesystem::path& file, Level level, FileSettings& out, Faults& faults) {
    out.files.push_back(file);
    Result<std::string> text = read_text_file(file, kConfBytesMax);
    if (text.has_error()) return Error{ErrorKind::invalid, text.error().message};
    if (level == Level::terms || is_erlang_config(*text))
        return read_terms(file, *text, out, faults);
    std::vector<std::string> malformed;
    LVT_TRY_ASSIGN(std::vector<ConfLine> lines, parse_conf(*text, file.string(), malformed));
    for (const std::string& one : malformed) faults.add(one);
    for (ConfLine& line : lines)
        out.assignments.push_back(
            {std::move(line.key),
             std::move(line.value),
             fmt::format("{}:{}", file.string(), line.line),
             level});
    return {};
}

/// Returns whether the assignment overrides related keys regardless of its position, as in
/// RabbitMQ. Such assignments are applied last.
bool wins_in_files(const Assignment& one) {
    const std::string key = canonical_key(one.key);
    if (key == "vm_memory_high_watermark.absolute" || key == "disk_free_limit.absolute")
        return true;
    return key.ends_with("listeners.tcp") || key.ends_with("listeners.ssl");
}

}  // namespace

FileSettings read_config_files(const ConfigSources& sources, Faults& faults) {
    FileSettings out;
    const auto read = [&](const std::filesystem::path& file, Level level) {
        const Result<void> done = read_config_file(file, level, out, faults);
        if (done.has_value()) return;
        faults.add(done.error().message);
        faults.mark_rejected({});
    };
    if (!sources.image_file.empty()) read(sources.image_file, Level::image);
    for (const Setting& one : sources.image_settings)
        out.assignments.push_back({one.key, one.value, one.source, Level::image});
    for (const std::filesystem::path& file : sources.files)
        read(file, file.extension() == ".config" ? Level::terms : Level::file);
    std::ranges::stable_sort(out.assignments, {}, [](const Assignment& one) {
        return std::pair(one.level, one.level == Level::file && wins_in_files(one));
    });
    return out;
}

}  // namespace lvt::broker
