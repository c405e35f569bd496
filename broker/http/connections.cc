#include "broker/http/connections.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace lvt::http {

Connections::Connections(
    broker::EventLoop& loop, const Clock& clock, ServerOptions options, Handler& handler)
    : loop(loop),
      options(std::move(options)),
      handler(&handler),
      clock_(clock),
      late_ones_(loop, [this] { end_late_ones(); }),
      looks_(loop, [this] { look_at_memory(); }) {}

/// A flood of strangers leaves half of the places to those who are known.
void Connections::make_room() {
    if (strangers.size() + known.size() < options.connections_max) return;
    const bool is_flood = strangers.size() > options.connections_max / 2;
    const std::shared_ptr<ListedConnection> oldest =
        (is_flood || known.empty() ? strangers : known).front();
    oldest->close();
}

void Connections::watch_memory() {
    if (!options.memory || std::exchange(watches_memory_, true)) return;
    const Milliseconds now = clock_.now().monotonic;
    looks_.arm_at_latest(now + options.look_interval, now);
}

void Connections::look_at_memory() {
    watches_memory_ = false;
    if (!handler) return;
    const std::uint64_t refusals = options.memory->refusals();
    if (std::exchange(refusals_seen_, refusals) != refusals)
        wanted_looks_ = ListedConnection::kIdleLooksMax + 1;
    const bool wanted = wanted_looks_ > 0 && wanted_looks_-- > 0;
    bool any_holds = false;
    for (List* const all : {&strangers, &known}) {
        // Who is closed leaves the list.
        for (auto at = all->begin(); at != all->end();) {
            const std::shared_ptr<ListedConnection> connection = *at++;
            any_holds |= connection->look(wanted);
        }
    }
    if (any_holds) watch_memory();
}

Milliseconds Connections::call_after(Milliseconds time) {
    const Milliseconds now = clock_.now().monotonic;
    late_ones_.arm_at_latest(now + time, now);
    return now + time;
}

void Connections::end_late_ones() {
    const Milliseconds now = clock_.now().monotonic;
    std::optional<Milliseconds> next;
    for (List* const all : {&strangers, &known}) {
        for (auto at = all->begin(); at != all->end();) {
            const std::shared_ptr<ListedConnection> connection = *at++;
            const std::optional<Milliseconds> deadline = connection->deadline();
            if (!deadline) continue;
            if (*deadline <= now) {
                connection->close();
            } else {
                next = std::min(next.value_or(*deadline), *deadline);
            }
        }
    }
    if (next) late_ones_.arm_at_latest(*next, now);
}

void Connections::close() {
    handler = nullptr;
    for (List* const all : {&strangers, &known}) {
        for (const auto& connection : *all) connection->close();
        all->clear();
    }
}

}  // namespace lvt::http
