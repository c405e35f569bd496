// Converts messages and fields between the structs of the C client and those of the C++ client.
#pragma once

#include "leveret/client.h"
#include "leveret/leveret_client.h"

#include <forward_list>
#include <string>
#include <vector>

namespace lvt::c_client {

/// NULL becomes an empty string.
inline const char* or_empty(const char* text) { return text != nullptr ? text : ""; }

// These three throw std::invalid_argument for a struct that is malformed.
leveret::Value value_from_c(const leveret_field& field);
leveret::Table table_from_c(const leveret_field* fields);
leveret::Message message_from_c(const leveret_message& message);

/// Shows a delivery as a leveret_message, and owns what that points to, except for the body.
class MessageView {
public:
    /// The delivery must outlive the view.
    explicit MessageView(const leveret::Delivery& delivery)
        : MessageView(
              delivery.exchange(), delivery.routing_key(), delivery.body(), delivery.properties()) {
    }
    /// The body must outlive the view.
    MessageView(
        std::string_view exchange, std::string_view routing_key, std::string_view body,
        leveret::Properties properties);
    MessageView(const MessageView&) = delete;
    MessageView& operator=(const MessageView&) = delete;

    const leveret_message& get() const { return message_; }

private:
    leveret_field show(const char* name, const leveret::Value& value);
    const leveret_field* show(const leveret::Table& table);
    const leveret_field* show(const leveret::Array& array);
    /// Ends the list, and keeps it for the view's lifetime.
    const leveret_field* keep(std::vector<leveret_field> list);

    std::string exchange_;
    std::string routing_key_;
    leveret::Properties properties_;
    std::forward_list<std::vector<leveret_field>> lists_;
    leveret_message message_{};
};

}  // namespace lvt::c_client
