// Leveret's extension of AMQP that requeues a delivery after a delay.
//
// AMQP has no such method. So the client sends queue.bind with no-wait on the delivery's channel,
// names a pseudo queue, and gives the integer arguments `delivery-tag` and `delay`. The broker
// treats that as basic.reject with requeue, and holds the message for so many milliseconds.
#pragma once

#include "protocol/amqp/method.h"

#include <cstdint>
#include <optional>

namespace lvt::amqp {

/// A broker that understands the extension lists this capability.
inline constexpr ShortView kPostponeCapability = "leveret.requeue_after";
inline constexpr ByteView kPostponeQueue = "amq.leveret.requeue-after";

struct Postpone {
    std::uint64_t delivery_tag = 0;
    std::uint64_t delay_ms = 0;

    /// Returns nothing if the method is malformed.
    static std::optional<Postpone> of(const QueueBind& method) {
        const auto number = [&method](ByteView name) {
            const auto field = method.arguments.find(name);
            return field ? field->integer().value_or(-1) : -1;
        };
        const std::int64_t tag = number("delivery-tag");
        const std::int64_t delay = number("delay");
        if (!method.no_wait || tag < 0 || delay < 0) return std::nullopt;
        return Postpone{static_cast<std::uint64_t>(tag), static_cast<std::uint64_t>(delay)};
    }

    QueueBind method() const {
        QueueBind bind;
        bind.queue = kPostponeQueue;
        bind.no_wait = true;
        bind.arguments.add_long("delivery-tag", static_cast<std::int64_t>(delivery_tag))
            .add_long("delay", static_cast<std::int64_t>(delay_ms));
        return bind;
    }
};

}  // namespace lvt::amqp
