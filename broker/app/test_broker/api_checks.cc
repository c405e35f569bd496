#include "broker/app/test_broker/api_checks.h"

#include "broker/config/host/text_file.h"
#include "broker/management/json/json_file.h"
#include "broker/testkit/words.h"
#include "protocol/base/edit_distance.h"

#include <boost/json/parse.hpp>

#include <system_error>
#include <utility>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr std::string_view kPublishedProperties =
    "content_type content_encoding headers delivery_mode priority correlation_id reply_to "
    "expiration message_id timestamp type user_id app_id cluster_id";
constexpr std::string_view kDefinitionLists =
    "users vhosts permissions topic_permissions parameters global_parameters policies queues "
    "exchanges bindings";
constexpr std::pair<std::string_view, std::string_view> kDefinitionKeys[] = {
    {"queues", "vhost name type durable auto_delete arguments"},
    {"exchanges", "vhost name type durable auto_delete internal arguments"},
    {"bindings", "vhost source destination destination_type routing_key arguments"},
    {"policies", "vhost name pattern apply-to definition priority"}};

/// Exports have further keys, so only one that is almost a known key counts as a mistake.
std::string find_mistyped_key(const json::object& object, std::string_view known) {
    constexpr std::size_t edits_max = 2;
    const std::vector<std::string_view> words = testkit::words_of(known);
    for (const auto& field : object) {
        const std::string_view key = field.key();
        const std::string_view nearest = testkit::nearest_word(key, words);
        const std::size_t allowed = nearest.size() > 2 * edits_max + 1 ? edits_max : 1;
        if (key != nearest && key.size() <= nearest.size() + allowed &&
            edits_between(key, nearest) <= allowed)
            return testkit::check_word("key", key, words);
    }
    return {};
}

std::string check_imported(const json::object& definitions) {
    std::string mistake = find_mistyped_key(definitions, kDefinitionLists);
    for (const auto& [list, keys] : kDefinitionKeys) {
        const json::value* const entries = definitions.if_contains(list);
        if (!entries || !entries->is_array()) continue;
        for (const json::value& entry : entries->get_array())
            if (mistake.empty() && entry.is_object())
                mistake = find_mistyped_key(entry.get_object(), keys);
    }
    return mistake;
}

std::string check_published(const json::object& message) {
    const json::value* const properties = message.if_contains("properties");
    if (!properties || !properties->is_object()) return {};
    for (const auto& field : properties->get_object()) {
        std::string mistake =
            testkit::check_word("property", field.key(), testkit::words_of(kPublishedProperties));
        if (!mistake.empty()) return mistake;
    }
    // The HTTP API writes an empty table as an empty list.
    const json::value* const headers = properties->get_object().if_contains("headers");
    const bool is_table =
        !headers || headers->is_object() || headers->is_null() || *headers == json::array();
    return is_table ? "" : "'headers' must be an object";
}

Result<void> check_definition_file(const std::filesystem::path& file) {
    constexpr std::size_t bytes_max = std::size_t{64} * 1024 * 1024;
    std::error_code error;
    // A pipe can be read only once, and the import needs it.
    if (!std::filesystem::is_regular_file(file, error)) return {};
    const Result<std::string> text = read_text_file(file, bytes_max);
    if (text.has_error()) return {};
    const Result<json::value> parsed = parse_json_file(*text);
    if (parsed.has_error() || !parsed->is_object()) return {};
    const std::string mistake = check_imported(parsed->get_object());
    if (mistake.empty()) return {};
    return Error{ErrorKind::invalid, file.string() + ": " + mistake};
}

}  // namespace

Result<void> check_definition_files(const std::filesystem::path& path) {
    std::error_code error;
    if (!std::filesystem::is_directory(path, error)) return check_definition_file(path);
    for (const auto& entry : std::filesystem::directory_iterator(path, error)) {
        if (entry.path().extension() != ".json") continue;
        LVT_TRY(check_definition_file(entry.path()));
    }
    return {};
}

std::string check_api_call(const http::Request& request) {
    const std::string_view path = request.target;
    const bool imports = path.starts_with("/api/definitions");
    const bool publishes = path.starts_with("/api/exchanges/") && path.ends_with("/publish");
    if ((!imports && !publishes) || !request.header("authorization").empty()) return {};
    boost::system::error_code error;
    const json::value body = json::parse(request.body, error);
    if (!body.is_object()) return {};
    return imports ? check_imported(body.get_object()) : check_published(body.get_object());
}

}  // namespace lvt::broker
