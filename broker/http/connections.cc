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
      stall_timer_(loop, [this] { check_stalls(); }) {}

/// A flood of unauthenticated connections leaves half of the limit to the known ones.
void Connections::evict_if_full() {
    if (unauthenticated.size() + known.size() < options.connections_max) return;
    const bool is_flood = unauthenticated.size() > options.connections_max / 2;
    const std::shared_ptr<ListedConnection> oldest =
        (is_flood || known.empty() ? unauthenticated : known).front();
    oldest->close();
}

void Connections::watch_memory() {
    if (!options.memory || std::exchange(watches_memory_, true)) return;
    const Milliseconds now = clock_.now().monotonic;
    stall_timer_.arm_at_latest(now + options.stall_check_interval, now);
}

void Connections::check_stalls() {
    watches_memory_ = false;
    if (!handler) return;
    const std::uint64_t refusals = options.memory->refusals();
    if (std::exchange(refusals_seen_, refusals) != refusals)
        shortage_checks_ = ListedConnection::kIdleChecksMax + 1;
    const bool wanted = shortage_checks_ > 0 && shortage_checks_-- > 0;
    bool any_holds = false;
    for (List* const all : {&unauthenticated, &known}) {
        // A connection that closes removes itself from the list.
        for (auto at = all->begin(); at != all->end();) {
            const std::shared_ptr<ListedConnection> connection = *at++;
            any_holds |= connection->check_stall(wanted);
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
    for (List* const all : {&unauthenticated, &known}) {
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
    for (List* const all : {&unauthenticated, &known}) {
        for (const auto& connection : *all) connection->close();
        all->clear();
    }
}

}  // namespace lvt::http
