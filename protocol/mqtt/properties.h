// The properties of MQTT 5, which are kept in their wire form: a list of identifiers and values.
#pragma once

#include "protocol/mqtt/packet.h"

namespace lvt::mqtt {

enum class PropertyId : std::uint8_t {
    payload_format = 1,
    message_expiry = 2,
    content_type = 3,
    response_topic = 8,
    correlation_data = 9,
    subscription_id = 11,
    session_expiry = 17,
    assigned_client_id = 18,
    authentication_method = 21,
    authentication_data = 22,
    request_problem_information = 23,
    will_delay = 24,
    request_response_information = 25,
    server_reference = 28,
    reason_string = 31,
    receive_maximum = 33,
    topic_alias_maximum = 34,
    topic_alias = 35,
    user_property = 38,
    maximum_packet_size = 39,
};

struct Property {
    PropertyId id = PropertyId::user_property;
    std::uint32_t number = 0;
    /// This is a string, binary data, or the value of a user property.
    ByteView text = {};
    /// Only a user property has a name.
    ByteView name = {};
};

/// A view of valid properties, without their length.
class Properties {
public:
    Properties() = default;

    /// Reads the length and the properties of a packet that a client may send.
    static Properties read(PacketReader& reader, PacketType packet);
    /// Returns nothing unless `bytes` are valid properties of that packet.
    static std::optional<Properties> of(ByteView bytes, PacketType packet);

    ByteView bytes() const { return bytes_; }
    std::optional<std::uint32_t> number(PropertyId id) const;
    std::optional<ByteView> text(PropertyId id) const;
    template <class Visit>
    void for_each(Visit visit) const {
        for (PacketReader reader(bytes_); !reader.at_end();) visit(next(reader));
    }

private:
    explicit Properties(ByteView bytes) : bytes_(bytes) {}
    static Property next(PacketReader& reader);
    std::optional<Failure> check(PacketType packet) const;
    std::optional<Property> find(PropertyId id) const;

    ByteView bytes_;
};

/// Requires that the value fits the property's type.
void append_property(Bytes& out, const Property& property);

}  // namespace lvt::mqtt
