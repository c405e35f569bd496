// JsonWriter writes JSON without building a tree first. Its output equals that of Boost.JSON's
// serializer. The caller must balance objects and arrays, and give each member a key.
#pragma once

#include "protocol/base/bytes.h"

#include <boost/json/value.hpp>

#include <algorithm>
#include <utility>

namespace lvt::sqs {

class JsonWriter {
public:
    /// The output grows beyond `expected_bytes` if necessary.
    explicit JsonWriter(std::size_t expected_bytes) : buffer_(expected_bytes, '\0') {}

    JsonWriter& begin_object() { return begin("{"); }
    JsonWriter& end_object() { return end("}"); }
    JsonWriter& begin_array() { return begin("["); }
    JsonWriter& end_array() { return end("]"); }
    /// `name` must need no escapes.
    [[gnu::always_inline]] JsonWriter& key(ByteView name) {
        return begin("\"").append(name).append("\":");
    }
    JsonWriter& string(ByteView text);
    JsonWriter& value(const boost::json::value& tree);

    /// Returns the output. The writer must not be used afterwards.
    [[nodiscard]] Bytes take() {
        buffer_.resize(size_);
        return std::move(buffer_);
    }

private:
    [[gnu::always_inline]] JsonWriter& begin(ByteView token) {
        if (std::exchange(needs_comma_, false)) append(",");
        return append(token);
    }
    [[gnu::always_inline]] JsonWriter& end(ByteView token) {
        needs_comma_ = true;
        return append(token);
    }
    /// Unlike std::string::append, this compiles to a few instructions for a literal.
    [[gnu::always_inline]] JsonWriter& append(ByteView bytes) {
        const std::size_t at = std::exchange(size_, size_ + bytes.size());
        if (size_ > buffer_.size()) buffer_.resize(size_ + size_ / 2);
        std::ranges::copy(bytes, buffer_.data() + at);
        return *this;
    }

    /// The output is the first size_ bytes of the buffer.
    Bytes buffer_;
    std::size_t size_ = 0;
    bool needs_comma_ = false;
};

}  // namespace lvt::sqs
