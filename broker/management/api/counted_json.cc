#include "broker/management/api/counted_json.h"

#include "broker/core/api/nested_json.h"
#include "protocol/amqp/table.h"

#include <boost/container/pmr/memory_resource.hpp>
#include <boost/json/array.hpp>
#include <boost/json/parser.hpp>
#include <fmt/format.h>

namespace lvt::broker {

namespace json = boost::json;

namespace {

/// The allocator adds this much to each allocation.
constexpr std::size_t kPieceOverhead = 16;
/// This limit for definitions applies if the broker's memory is unknown.
constexpr std::uint64_t kWhereUnknown = std::uint64_t{1} << 30;
/// Strings up to this size are stored inside their value.
constexpr std::size_t kShortString = 14;

class CountedMemory final : public boost::container::pmr::memory_resource {
public:
    explicit CountedMemory(std::shared_ptr<http::MemoryShare> share) : share_(std::move(share)) {}

private:
    // No allocation needs more than the default alignment of new.
    void* do_allocate(std::size_t bytes, std::size_t /*alignment*/) override {
        if (!share_->add(bytes + kPieceOverhead))
            throw JsonBudgetExceeded(own_bytes_ + bytes + kPieceOverhead);
        own_bytes_ += bytes + kPieceOverhead;
        return ::operator new(bytes);
    }
    void do_deallocate(void* piece, std::size_t bytes, std::size_t /*alignment*/) override {
        ::operator delete(piece);
        share_->remove(bytes + kPieceOverhead);
        own_bytes_ -= bytes + kPieceOverhead;
    }
    bool do_is_equal(const boost::container::pmr::memory_resource& other) const noexcept override {
        return this == &other;
    }

    const std::shared_ptr<http::MemoryShare> share_;
    /// It needs no lock, because only one thread at a time uses the values.
    std::uint64_t own_bytes_ = 0;
};

}  // namespace

json::storage_ptr counted_storage(std::shared_ptr<http::MemoryShare> memory) {
    if (!memory) return {};
    return json::make_shared_resource<CountedMemory>(std::move(memory));
}

std::uint64_t memory_of(const json::value& value) {
    if (const json::object* const object = value.if_object()) return memory_of(*object);
    if (const json::string* const text = value.if_string())
        return text->size() > kShortString ? text->size() + kPieceOverhead : 0;
    const json::array* const array = value.if_array();
    if (!array) return 0;
    std::uint64_t bytes = kPieceOverhead + array->capacity() * sizeof(json::value);
    for (const json::value& element : *array) bytes += memory_of(element);
    return bytes;
}

std::uint64_t memory_of(const json::object& object) {
    std::uint64_t bytes = kPieceOverhead + object.capacity() * sizeof(json::key_value_pair);
    for (const auto& [key, value] : object)
        bytes += key.size() + 1 + kPieceOverhead + memory_of(value);
    return bytes;
}

std::uint64_t definitions_memory_max(std::uint64_t total_bytes) {
    return total_bytes == 0 ? kWhereUnknown : total_bytes / 2;
}

Result<ReadDefinitions> read_definitions_within(
    std::uint64_t memory_max, std::string_view text, std::string_view vhost, Random& random,
    const PasswordRule& passwords, ImportScope scope) {
    http::MemoryBudget budget(memory_max, {});
    const auto memory = std::make_shared<http::MemoryShare>(&budget);
    memory->add_anyway(text.size());
    try {
        return read_definitions(text, vhost, random, passwords, scope, counted_storage(memory));
    } catch (const JsonBudgetExceeded&) {
        return Error{
            ErrorKind::invalid,
            fmt::format(
                "takes more than {} bytes of memory, a share of what the broker may use "
                "(total_memory_available_override_value); import it in parts",
                memory_max)};
    }
}

RequestJson read_request_json(std::string_view text, std::shared_ptr<http::MemoryShare> memory) {
    if (text.empty() || text == "null" || text == "undefined") return {};
    json::parse_options options;
    options.max_depth = 2 * amqp::kNestingMax;
    const json::storage_ptr storage = counted_storage(std::move(memory));
    try {
        // The parser's temporary stack is charged too.
        json::parser parser(storage, options);
        parser.reset(storage);
        boost::system::error_code error;
        parser.write(text, error);
        if (error) return {.fault = "not_json"};
        json::value value = parser.release();
        if (!value.is_object() || has_infinite_number(value)) return {.fault = "not_json"};
        return {.object = std::move(value.get_object())};
    } catch (const JsonBudgetExceeded& none) {
        return {.missing_bytes = none.bytes};
    }
}

}  // namespace lvt::broker
