// ParameterReader reads the JSON object of a shovel or an upstream, and collects what is wrong
// with it in RabbitMQ's words.
#pragma once

#include "broker/links/transfer/transfer.h"
#include "protocol/base/json_reader.h"

#include <initializer_list>
#include <set>

namespace lvt::broker {

/// This is the result of validating a parameter.
struct ParameterCheck {
    /// Each line names a key and the reason. The parameter is refused unless this is empty.
    std::string fault;
    /// RabbitMQ accepts the value, but it cannot run here. An import keeps it with a warning.
    std::string unsupported;
    /// These are all valid URIs of the parameter.
    std::vector<LinkUri> uris;
    /// A link may bind to amq.rabbitmq.event of this broker without a password.
    bool reads_events = false;
};

/// A getter returns nothing, or its default, for a key that is missing or wrong.
class ParameterReader final : private JsonReader {
public:
    /// `value` must outlive the reader. `name` is the parameter's name.
    ParameterReader(const boost::json::value& value, Bytes name);

    /// Returns the value, and marks the key as known.
    const boost::json::value* find(ByteView key) override;
    /// Reads a string of at most 255 bytes.
    std::optional<Bytes> text(ByteView key);
    using JsonReader::flag;
    using JsonReader::number;
    /// Returns the position of the value among `words`, or 0 if the key is missing.
    std::size_t choice(ByteView key, std::initializer_list<ByteView> words);
    amqp::Table table(ByteView key);
    /// Reads a required URI or list of URIs. One without a path gets `default_vhost`.
    std::vector<LinkUri> uris(ByteView key, ByteView default_vhost);
    /// Reads `ack-mode`.
    AckMode ack_mode();
    /// Reads `reconnect-delay`, whose default is five seconds.
    Milliseconds reconnect_delay();

    void refuse(const std::string& reason);
    void refuse_value(ByteView key, ByteView expected);
    /// Refuses the keys that no getter has asked for, and returns the result.
    ParameterCheck finish();

private:
    void on_wrong(ByteView key, boost::json::kind expected, std::uint64_t max) override;

    const boost::json::object* object_;
    Bytes name_;
    std::set<Bytes, std::less<>> known_;
    ParameterCheck check_;
};

}  // namespace lvt::broker
