// Fields reads the fields of a request one by one. A number may be a string, as it is in the query
// protocol.
#pragma once

#include "broker/sqs/wire/action.h"
#include "protocol/base/json_reader.h"

namespace lvt::sqs {

class Fields final : private JsonReader {
public:
    /// `object` must outlive this reader.
    explicit Fields(const boost::json::object& object) : object_(object) {}

    // A field of the wrong type is recorded in fault(), and read as if it were absent.

    /// Returns an empty string if the field is absent.
    Bytes text(ByteView name) { return JsonReader::text(name).value_or(Bytes()); }
    bool has(ByteView name) { return find(name) != nullptr; }
    /// Records missing_parameter if the field is absent or empty.
    Bytes required_text(ByteView name);
    std::optional<std::int64_t> number(ByteView name);
    /// Records invalid_parameter_value if the number is outside of [from, to].
    std::optional<std::int64_t> number(ByteView name, std::int64_t from, std::int64_t to);
    std::vector<Bytes> texts(ByteView name);
    Texts text_map(ByteView name);
    using JsonReader::array;
    using JsonReader::object;

    /// Returns the first error that was recorded.
    const std::optional<ApiError>& fault() const { return fault_; }
    void note(ErrorCode code, std::string message);

private:
    const boost::json::value* find(ByteView name) override;
    void on_wrong(ByteView name, boost::json::kind expected, std::uint64_t max) override;

    const boost::json::object& object_;
    std::optional<ApiError> fault_;
};

}  // namespace lvt::sqs
