// Fields: the fields of a request, read one by one. A number may be a text, as the query protocol has it.
#pragma once

#include "broker/sqs/wire/action.h"

#include <boost/json/object.hpp>

namespace lvt::sqs {

class Fields {
public:
    /// Must outlive it.
    explicit Fields(const boost::json::object& object) : object_(object) {}

    // What is of a wrong type is noted, and read as if it were not there: see fault().

    /// Empty where it is absent.
    Bytes text(const char* name);
    /// missing_parameter is noted where it is absent or empty.
    Bytes required_text(const char* name);
    std::optional<std::int64_t> number(const char* name);
    /// invalid_parameter_value is noted where it is outside of [from, to].
    std::optional<std::int64_t> number(const char* name, std::int64_t from, std::int64_t to);
    std::vector<Bytes> texts(const char* name);
    Texts text_map(const char* name);
    /// Null where it is absent.
    const boost::json::array* array(const char* name);
    const boost::json::object* object(const char* name);

    /// The first thing that was wrong.
    const std::optional<ApiError>& fault() const { return fault_; }
    void note(ErrorCode code, std::string message);

private:
    const boost::json::value* find(const char* name) const;
    void note_type(const char* name);

    const boost::json::object& object_;
    std::optional<ApiError> fault_;
};

}  // namespace lvt::sqs
