#include "broker/testkit/client.h"

namespace lvt::testkit {

MethodNames names_of(const amqp::Method& method) {
    MethodNames out;
    const auto read = [&](const auto& one) {
        out.method = one.kName;
        if constexpr (requires { one.queue; }) out.queue = one.queue;
        if constexpr (requires { one.exchange; }) out.exchange = one.exchange;
        if constexpr (requires { one.source; }) out.exchange = one.source;
        if constexpr (requires { one.destination; }) out.destination = one.destination;
        if constexpr (requires { one.routing_key; }) out.routing_key = one.routing_key;
        if constexpr (requires { one.no_wait; }) out.no_wait = one.no_wait;
        if constexpr (requires { one.passive; }) out.passive = one.passive;
    };
    std::visit(read, method);
    return out;
}

}  // namespace lvt::testkit
