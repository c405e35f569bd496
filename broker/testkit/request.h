// Request reads the keys of a call's JSON object, and keeps the first error. A key whose value is
// null counts as absent.
#pragma once

#include "broker/testkit/answer.h"
#include "broker/testkit/words.h"
#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"
#include "protocol/base/json_reader.h"

#include <vector>

namespace lvt::testkit {

class Request final : public JsonReader {
public:
    /// The object must outlive the request.
    explicit Request(const boost::json::object& object) : object_(object) {}

    std::optional<Bytes> word(std::string_view key, WordList valid);
    /// Reads one value of this kind, or a list of them. `int64` stands for all whole numbers.
    std::optional<boost::json::array> list(std::string_view key, boost::json::kind kind);
    Milliseconds timeout(Milliseconds fallback = Milliseconds(5000));
    /// Rejects null for these keys, which are separated by spaces. A filter without them would
    /// match more than its author meant.
    void refuse_null(std::string_view keys);

    void reject(Bytes reason);
    /// Returns the first rejection, whatever keys have not been read.
    std::optional<Answer> error() const;
    /// Returns the first error, which may be a key that has not been read.
    std::optional<Answer> finish();

private:
    const boost::json::value* find(std::string_view key) override;
    void on_wrong(std::string_view key, boost::json::kind expected, std::uint64_t max) override;

    const boost::json::object& object_;
    std::vector<std::string_view> known_;
    Bytes error_;
};

}  // namespace lvt::testkit
