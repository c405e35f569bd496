// Messages as the HTTP API shows and takes them.
#pragma once

#include "broker/core/api/effect.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/result.h"

#include <boost/json/object.hpp>

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

namespace lvt::broker {

/// How got messages are to be shown.
struct GetForm {
    /// Else payloads that are UTF-8 stay text.
    bool base64 = false;
    /// Octets of a payload that are shown.
    std::uint64_t payload_max = ~std::uint64_t{0};
};

/// Got messages as the text of an array, part by part: a payload is never there whole as text.
class MessageListText {
public:
    static constexpr std::size_t kPartBytes = 64 * 1024;

    /// Adds what is to be told of the message of that index, in place of its message_count.
    using MoreFields = std::function<void(std::size_t at, boost::json::object& out)>;

    MessageListText(std::vector<GotMessage> got, GetForm form, MoreFields more = {})
        : got_(std::move(got)), form_(form), more_(std::move(more)) {}

    /// Empty: that was all. What has been written lets its message go.
    std::string next_part();

private:
    void begin_message(std::string& out);
    /// A slice of the payload of the message that was begun.
    void go_on(std::string& out);

    std::vector<GotMessage> got_;
    const GetForm form_;
    const MoreFields more_;
    std::size_t at_ = 0;
    bool begun_ = false;
    bool ended_ = false;
    /// Of the message `at_`, while it is being written.
    bool in_payload_ = false;
    bool as_text_ = false;
    ByteView left_;
};

/// Those that there are. No property at all is an empty list: that is how RabbitMQ's clients know it.
boost::json::value json_of_properties(const amqp::Properties& all);

/// Properties in wire form. Numbers may be texts. invalid where one is of a wrong type or too long.
Result<Bytes> properties_of(const boost::json::object& properties);

}  // namespace lvt::broker
