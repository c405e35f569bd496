// Implements leveret/leveret.h with leveret::Broker and leveret::TestBroker.
#include "broker/app/feature_list.h"
#include "broker/app/library/c_broker.h"
#include "broker/config/feature.h"
#include "broker/config/syntax/conf_file.h"
#include "broker/config/values.h"
#include "leveret/broker.h"
#include "leveret/leveret.h"
#include "leveret/testing.h"

#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <exception>
#include <map>
#include <sstream>
#include <string>
#include <variant>

namespace {

using SettingTexts = std::map<std::string, std::string>;

// The following functions throw std::runtime_error if the broker cannot start.

SettingTexts parse_settings(const char* settings) {
    const auto lines = lvt::broker::parse_conf(settings ? settings : "", "settings");
    if (lines.has_error()) throw std::runtime_error(lines.error().message);
    SettingTexts out;
    for (const lvt::broker::ConfLine& line : *lines) out.insert_or_assign(line.key, line.value);
    return out;
}

/// Removes the key from `settings`, and returns its value, or false if it is absent.
bool take_flag(SettingTexts& settings, const std::string& key, bool fallback = false) {
    const auto found = settings.extract(key);
    if (found.empty()) return fallback;
    if (found.mapped() == "false") return false;
    if (found.mapped() != "true") throw std::runtime_error(key + ": expected true or false");
    return true;
}

leveret_broker* start_broker(const char* settings) {
    leveret::BrokerOptions options;
    options.settings = parse_settings(settings);
    options.control_socket = take_flag(options.settings, "control_socket", options.control_socket);
    return new leveret_broker(leveret::Broker::start(std::move(options)).value());
}

leveret::Reply not_a_test_broker() {
    return {404, R"({"error":"not_found","reason":"not a test broker"})"};
}

#ifdef LEVERET_WITHOUT_KIT

leveret_broker* start_test_broker(const char* /*settings*/) {
    lvt::broker::install_built_in_features();
    throw std::runtime_error(lvt::broker::missing_part("LEVERET_KIT"));
}

leveret::Reply call_kit(leveret_broker*, const char*, const char*, const char*) {
    return not_a_test_broker();
}

#else

/// Removes the key from `settings`, and stores its value in `out`.
template <class Number>
void take_number(SettingTexts& settings, const std::string& key, std::int64_t max, Number& out) {
    const auto found = settings.extract(key);
    if (found.empty()) return;
    std::int64_t number = 0;
    const std::string expected = lvt::broker::parse_integer(found.mapped(), 1, max, number);
    if (!expected.empty()) throw std::runtime_error(key + ": expected " + expected);
    out = static_cast<Number>(number);
}

leveret_broker* start_test_broker(const char* settings) {
    leveret::TestOptions options;
    SettingTexts& keys = options.settings = parse_settings(settings);
    if (const auto like = keys.extract("like")) options.like = like.mapped();
    if (const auto file = keys.extract("definitions")) options.definitions = file.mapped();
    options.strict = take_flag(keys, "strict");
    options.tls = take_flag(keys, "tls");
    if (const auto plugins = keys.extract("plugins")) {
        std::istringstream names(plugins.mapped());
        for (std::string name; std::getline(names >> std::ws, name, ',');)
            options.plugins.push_back(name);
    }
    take_number(keys, "nodes", 5, options.nodes);
    take_number(keys, "record_bytes", INT64_MAX, options.record_bytes);
    return new leveret_broker(leveret::TestBroker::start(std::move(options)).value());
}

leveret::Reply call_kit(
    leveret_broker* broker, const char* method, const char* path, const char* json) {
    auto* const kit = broker ? std::get_if<leveret::TestBroker>(&broker->broker) : nullptr;
    if (!kit) return not_a_test_broker();
    return kit->call(method ? method : "", path ? path : "", json ? json : "");
}

#endif

leveret_broker* start_or_explain(
    leveret_broker* (*start)(const char*), const char* settings, char* error, size_t error_size) {
    try {
        return start(settings);
    } catch (const std::exception& failure) {
        if (error && error_size > 0) {
            std::strncpy(error, failure.what(), error_size - 1);
            error[error_size - 1] = '\0';
        }
        return nullptr;
    }
}

}  // namespace

leveret_broker* leveret_start(const char* settings, char* error, size_t error_size) {
    return start_or_explain(start_broker, settings, error, error_size);
}

leveret_broker* leveret_test_start(const char* settings, char* error, size_t error_size) {
    return start_or_explain(start_test_broker, settings, error, error_size);
}

const char* leveret_url(const leveret_broker* broker) { return broker->url.c_str(); }

int leveret_call(
    leveret_broker* broker, const char* method, const char* path, const char* json, char** answer) {
    if (answer) *answer = nullptr;
    try {
        const leveret::Reply reply = call_kit(broker, method, path, json);
        if (answer && !(*answer = ::strdup(reply.json.c_str()))) return 500;
        return reply.status;
    } catch (const std::exception&) {
        return 500;
    }
}

void leveret_free(char* answer) { std::free(answer); }

void leveret_stop(leveret_broker* broker) { delete broker; }
