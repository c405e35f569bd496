#include "broker/app/node/unreplicated_messages.h"

#include "broker/core/topology/topology.h"

#include <fmt/format.h>

namespace lvt::broker {
namespace {

constexpr std::size_t kNamedMax = 10;

}  // namespace

std::string describe_held_messages(const Core& core) {
    std::string out;
    std::size_t count = 0;
    core.topology().for_each_queue([&](const Queue& queue) {
        const std::uint64_t delayed = queue.delayed ? queue.delayed->size() : 0;
        const std::uint64_t messages = queue.order.ready() + queue.unacked + delayed;
        if (queue.entry.exclusive || queue.entry.replicated || messages == 0 || ++count > kNamedMax)
            return;
        out += fmt::format(
            "{}{} in {} '{}' in vhost '{}'",
            out.empty() ? "" : ", ",
            messages,
            queue.delayed ? "exchange" : "queue",
            queue.delayed ? queue.delayed->exchange().name() : queue.entry.name,
            queue.entry.vhost->name());
    });
    if (count > kNamedMax) out += fmt::format(", and in {} more", count - kNamedMax);
    return out;
}

}  // namespace lvt::broker
