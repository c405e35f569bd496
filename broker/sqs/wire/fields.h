// Fields reads the fields of a request one by one. A number may be a string, as it is in the query
// protocol.
#pragma once

#include "broker/sqs/wire/action.h"

#include <boost/json/object.hpp>

namespace lvt::sqs {

class Fields {
public:
    /// `object` must outlive this reader.
    explicit Fields(const boost::json::object& object) : object_(object) {}

    // A field of the wrong type is recorded in fault(), and read as if it were absent.

    /// Returns an empty string if the field is absent.
    Bytes text(const char* name);
    /// Records missing_parameter if the field is absent or empty.
    Bytes required_text(const char* name);
    std::optional<std::int64_t> number(const char* name);
    /// Records invalid_parameter_value if the number is outside of [from, to].
    std::optional<std::int64_t> number(const char* name, std::int64_t from, std::int64_t to);
    std::vector<Bytes> texts(const char* name);
    Texts text_map(const char* name);
    /// These return null if the field is absent.
    const boost::json::array* array(const char* name);
    const boost::json::object* object(const char* name);

    /// Returns the first error that was recorded.
    const std::optional<ApiError>& fault() const { return fault_; }
    void note(ErrorCode code, std::string message);

private:
    const boost::json::value* find(const char* name) const;
    void note_type(const char* name);

    const boost::json::object& object_;
    std::optional<ApiError> fault_;
};

}  // namespace lvt::sqs
