// JSON whose memory is counted with the request that it belongs to: a few letters of text can become a hundred times as much.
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

/// What the memory of counted_storage() throws where there is no room. `bytes`: with all that the value has taken so far, which is given back.
struct NoRoom : std::bad_alloc {
    explicit NoRoom(std::uint64_t wanted_bytes) : bytes(wanted_bytes) {}
    const char* what() const noexcept override { return "no room for JSON"; }

    std::uint64_t bytes;
};

/// For values that count all they take on `memory`, as long as they live. Null: the usual, uncounted one.
[[nodiscard]] boost::json::storage_ptr counted_storage(std::shared_ptr<http::MemoryShare> memory);

/// What a value of the usual storage takes, about.
[[nodiscard]] std::uint64_t memory_of(const boost::json::value& value);
[[nodiscard]] std::uint64_t memory_of(const boost::json::object& object);

/// The body of a PUT, POST or DELETE.
struct RequestJson {
    /// Empty where there is no body, or a fault.
    boost::json::object object;
    /// What is wrong with the text; empty: it is sound.
    std::string_view fault = {};
    /// It takes more memory than there is: so much beside the text.
    std::uint64_t missing_bytes = 0;
};
[[nodiscard]] RequestJson read_request_json(
    std::string_view text, std::shared_ptr<http::MemoryShare> memory = nullptr);

/// What definitions may take while they are read, where nothing else takes much. `total_bytes`: what the broker may use; 0: nobody knows.
[[nodiscard]] std::uint64_t definitions_memory_max(std::uint64_t total_bytes);

/// As read_definitions; invalid too where it takes more than so much memory.
[[nodiscard]] Result<ReadDefinitions> read_definitions_within(
    std::uint64_t memory_max, std::string_view text, std::string_view vhost, Random& random,
    const PasswordRule& passwords);

}  // namespace lvt::broker
