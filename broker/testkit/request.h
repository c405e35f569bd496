// Request reads the keys of a call's JSON object, and keeps the first error. A key whose value is
// null counts as absent.
#pragma once

#include "broker/testkit/answer.h"
#include "broker/testkit/words.h"
#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace lvt::testkit {

class Request {
public:
    /// The object must outlive the request.
    explicit Request(const boost::json::object& object) : object_(object) {}

    std::optional<std::uint64_t> number(std::string_view key, std::uint64_t max);
    std::optional<bool> flag(std::string_view key);
    std::optional<Bytes> text(std::string_view key);
    std::optional<Bytes> word(std::string_view key, WordList valid);
    /// Returns null if the key is absent or its value is not an object.
    const boost::json::object* object(std::string_view key);
    /// Reads one value of this kind, or a list of them. `int64` stands for all whole numbers.
    std::optional<boost::json::array> list(std::string_view key, boost::json::kind kind);
    Milliseconds timeout();

    void reject(Bytes reason);
    /// Returns the first rejection, whatever keys have not been read.
    std::optional<Answer> error() const;
    /// Returns the first error, which may be a key that has not been read.
    std::optional<Answer> finish();

private:
    const boost::json::value* take(std::string_view key);

    const boost::json::object& object_;
    std::vector<std::string_view> known_;
    Bytes error_;
};

}  // namespace lvt::testkit
