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
    Bytes text(ByteView name);
    bool has(ByteView name) const { return find(name) != nullptr; }
    /// Records missing_parameter if the field is absent or empty.
    Bytes required_text(ByteView name);
    std::optional<std::int64_t> number(ByteView name);
    /// Records invalid_parameter_value if the number is outside of [from, to].
    std::optional<std::int64_t> number(ByteView name, std::int64_t from, std::int64_t to);
    std::vector<Bytes> texts(ByteView name);
    Texts text_map(ByteView name);
    /// These return null if the field is absent.
    const boost::json::array* array(ByteView name);
    const boost::json::object* object(ByteView name);

    /// Returns the first error that was recorded.
    const std::optional<ApiError>& fault() const { return fault_; }
    void note(ErrorCode code, std::string message);

private:
    const boost::json::value* find(ByteView name) const;
    void note_type(ByteView name);

    const boost::json::object& object_;
    std::optional<ApiError> fault_;
};

}  // namespace lvt::sqs
