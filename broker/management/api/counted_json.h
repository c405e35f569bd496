// Parses JSON whose memory is charged to its request, because parsed JSON can take a hundred times
// the size of its text.
#pragma once

#include "broker/http/memory_budget.h"
#include "broker/management/json/definitions.h"

#include <boost/json/object.hpp>
#include <boost/json/storage_ptr.hpp>
#include <boost/json/value.hpp>

#include <memory>
#include <new>
#include <string_view>

namespace lvt::broker {

/// counted_storage() throws this if the budget is exhausted. `bytes` includes what the value has
/// allocated so far, which is freed.
struct JsonBudgetExceeded : std::bad_alloc {
    explicit JsonBudgetExceeded(std::uint64_t wanted_bytes) : bytes(wanted_bytes) {}
    const char* what() const noexcept override { return "no room for JSON"; }

    std::uint64_t bytes;
};

/// Returns a storage that charges its values to `memory` as long as they live. If `memory` is null,
/// it returns the default storage.
[[nodiscard]] boost::json::storage_ptr counted_storage(std::shared_ptr<http::MemoryShare> memory);

/// Estimates the memory of a value in the default storage.
[[nodiscard]] std::uint64_t memory_of(const boost::json::value& value);
[[nodiscard]] std::uint64_t memory_of(const boost::json::object& object);

/// The body of a PUT, POST or DELETE.
struct RequestJson {
    /// It is empty if there is no body, or after an error.
    boost::json::object object;
    /// Describes the error in the text. It is empty if the text is valid.
    std::string_view fault = {};
    /// If the memory did not suffice, the value needs at least this much in addition to the text.
    std::uint64_t missing_bytes = 0;
};
[[nodiscard]] RequestJson read_request_json(
    std::string_view text, std::shared_ptr<http::MemoryShare> memory = nullptr);

/// Returns the memory that definitions may take while they are read, at a time when little else is
/// in use. `total_bytes` is the broker's memory, or 0 if that is unknown.
[[nodiscard]] std::uint64_t definitions_memory_max(std::uint64_t total_bytes);

/// Works like read_definitions(), but also fails with `invalid` above `memory_max` bytes.
[[nodiscard]] Result<ReadDefinitions> read_definitions_within(
    std::uint64_t memory_max, std::string_view text, std::string_view vhost, Random& random,
    const PasswordRule& passwords, ImportScope scope = ImportScope::broker);

}  // namespace lvt::broker
