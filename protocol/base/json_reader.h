// JsonReader reads typed fields of a JSON object from a client. A derived class finds the fields,
// and words the errors as its API does.
#pragma once

#include <boost/json/value.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace lvt {

/// A getter returns nothing, or null, for a field that is absent or wrong.
class JsonReader {
public:
    std::optional<std::string> text(std::string_view key) {
        const boost::json::value* const value = find_as(key, boost::json::kind::string);
        return value ? std::optional<std::string>(value->get_string()) : std::nullopt;
    }
    std::optional<bool> flag(std::string_view key) {
        const boost::json::value* const value = find_as(key, boost::json::kind::bool_);
        return value ? std::optional(value->get_bool()) : std::nullopt;
    }
    std::optional<std::uint64_t> number(std::string_view key, std::uint64_t max = 0xFFFFFFFF) {
        const boost::json::value* const value = find(key);
        if (!value) return std::nullopt;
        boost::system::error_code error;
        const auto whole = value->to_number<std::uint64_t>(error);
        if (!error && whole <= max) return whole;
        on_wrong(key, boost::json::kind::uint64, max);
        return std::nullopt;
    }
    const boost::json::object* object(std::string_view key) {
        const boost::json::value* const value = find_as(key, boost::json::kind::object);
        return value ? &value->get_object() : nullptr;
    }
    const boost::json::array* array(std::string_view key) {
        const boost::json::value* const value = find_as(key, boost::json::kind::array);
        return value ? &value->get_array() : nullptr;
    }

protected:
    ~JsonReader() = default;

    /// Returns null if the field counts as absent.
    virtual const boost::json::value* find(std::string_view key) = 0;
    /// `max` is the limit of a number.
    virtual void on_wrong(std::string_view key, boost::json::kind expected, std::uint64_t max) = 0;

private:
    const boost::json::value* find_as(std::string_view key, boost::json::kind kind) {
        const boost::json::value* const value = find(key);
        if (!value || value->kind() == kind) return value;
        on_wrong(key, kind, 0);
        return nullptr;
    }
};

}  // namespace lvt
