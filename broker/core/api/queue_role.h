// A queue's role says what it is for, and this file has every way in which that makes it differ
// from a plain queue. Other code reads a role's rules, and never a queue's name or arguments.
#pragma once

#include "protocol/amqp/table.h"

#include <array>
#include <cstdint>
#include <utility>

namespace lvt::broker {

enum class QueueRole : std::uint8_t {
    plain,
    fifo,           // It is a FIFO queue of SQS.
    table,          // It has MQTT's retained messages or sessions.
    subscriber,     // It serves an MQTT session, or a shared subscription with a persistent member.
    clean_group,    // It serves a shared subscription whose members all have clean sessions.
    shovel_source,  // It collects the messages of an exchange for a shovel.
    shovel_events,  // It collects the broker's events for a shovel.
    federation,     // It collects the messages of an exchange for a federation link.
    parking,        // It has the only copy of the messages that a link could not deliver.
};

/// The defaults describe a plain queue.
struct RoleRules {
    /// It keeps the last message of each routing key, and is used as tables.h describes.
    bool is_table = false;
    /// Exported definitions have it and its bindings.
    bool is_exported = true;
    /// Only an administrator or the broker itself may declare it.
    bool needs_administrator = false;
    /// Reading it needs the same tag as binding to the event exchange.
    bool has_events = false;
    /// It counts towards the quarter of the disk (see OwnQueueShare).
    bool shares_disk_quarter = false;
    /// Policies may make it discard messages.
    bool takes_discarding_policies = true;
    /// Deliveries can fail. Otherwise no delivery limit, retry delay or move to the tail applies.
    bool counts_failures = true;
    bool has_consumer_timeout = true;
    /// Its clients rely on its order, so a purge also takes what is prepared for their receives.
    bool keeps_order = false;
    /// It drops the repeats of a publish, and a publish that has other queues passes it over when
    /// it is full (see delivery/resent_publishes.h).
    bool takes_resent_publishes = false;
    /// A declaration with this role may change the x-expires of an existing queue.
    bool changes_expiry = false;
    /// It is deleted with its last consumer like an auto-delete queue, but can be replicated.
    bool ends_with_last_consumer = false;
};

/// The rows have the order of QueueRole. MQTT cannot fail a message, and its keep-alive detects a
/// client that is stuck.
// clang-format off
inline constexpr auto kRoleRules = std::to_array<RoleRules>({
    /* plain */          {},
    /* fifo */           {.keeps_order = true},
    /* table */          {.is_table = true, .is_exported = false,
                          .takes_discarding_policies = false},
    /* subscriber */     {.shares_disk_quarter = true, .counts_failures = false,
                          .has_consumer_timeout = false, .takes_resent_publishes = true,
                          .changes_expiry = true},
    /* clean_group */    {.shares_disk_quarter = true, .counts_failures = false,
                          .has_consumer_timeout = false, .takes_resent_publishes = true,
                          .ends_with_last_consumer = true},
    /* shovel_source */  {.is_exported = false, .shares_disk_quarter = true},
    /* shovel_events */  {.is_exported = false, .has_events = true, .shares_disk_quarter = true},
    /* federation */     {.shares_disk_quarter = true},
    /* parking */        {.needs_administrator = true, .shares_disk_quarter = true,
                          .takes_discarding_policies = false},
});
// clang-format on
static_assert(kRoleRules.size() == std::to_underlying(QueueRole::parking) + 1);

constexpr const RoleRules& rules_of(QueueRole role) { return kRoleRules[std::to_underlying(role)]; }

/// Derives the role from what is stored of a queue.
QueueRole role_of(ByteView name, const amqp::Table& arguments = {}, bool is_stream = false);

}  // namespace lvt::broker
