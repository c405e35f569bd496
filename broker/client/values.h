// Converts between the values of the public headers and their wire form, and checks them.
#pragma once

#include "broker/amqp_client/endpoint.h"
#include "broker/core/message/message.h"
#include "leveret/client.h"

namespace lvt::api {

// Within this namespace, these names mean the public types.
using leveret::Error;
using leveret::ErrorCode;
using leveret::Result;

/// A message that has been checked and encoded.
struct Outgoing : broker::MessageContent {
    bool mandatory = true;
    bool has_bcc = false;

    std::size_t size() const { return properties.size() + body.size(); }
};

// These three fail with ErrorCode::invalid for what AMQP cannot carry. A broker would close the
// whole connection for it.
Result<Outgoing> encode(leveret::Message&& message);
Result<amqp::Table> encode(const leveret::Table& table);
Result<void> check_names(amqp::Method& method);

/// Returns the arguments of queue.declare. Fails if an option has no meaning, contradicts another,
/// or is misspelt.
Result<leveret::Table> arguments_of(std::string_view queue, const leveret::QueueOptions& options);

[[nodiscard]] leveret::Properties decode_properties(ByteView properties);
[[nodiscard]] leveret::Message decode(const broker::Message& message);

/// Returns a name such as "leveret.gen-" and random characters, which no other client has.
[[nodiscard]] std::string generated_name(std::string_view kind);

/// Converts the reply code and text of channel.close or connection.close. The code of a broken
/// socket is 0.
[[nodiscard]] Error error_of_reply(std::uint16_t code, std::string text);

[[nodiscard]] inline Error invalid(std::string text) {
    return {std::move(text), ErrorCode::invalid};
}

[[nodiscard]] inline Error cancelled_error() {
    return {"the call was cancelled", ErrorCode::cancelled};
}

}  // namespace lvt::api
