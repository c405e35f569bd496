// Compatibility is the one table of the conflicts between RabbitMQ 3.13 and 4.2, which the key
// rabbitmq_compatibility decides. Other code reads its rows and never compares versions.
#pragma once

#include <cstdint>
#include <string_view>

namespace lvt::broker {

class Compatibility {
    bool is_4_;

    template <class T>
    constexpr T pick(T in_3_13, T in_4_2) const {
        return is_4_ ? in_4_2 : in_3_13;
    }
    constexpr explicit Compatibility(bool is_4) : is_4_(is_4) {}

public:
    constexpr Compatibility() : Compatibility(false) {}
    static constexpr Compatibility rabbitmq_4_2() { return Compatibility(true); }

    // Defaults of other keys.

    std::string_view version = pick<std::string_view>("3.13.7", "4.2.5");
    std::uint32_t max_message_size = pick(128U << 20U, 16U << 20U);
    /// 0 turns the timeout off.
    std::uint32_t consumer_timeout_ms = pick(0U, 1'800'000U);
    bool offers_anonymous_login = pick(false, true);

    // Connections and publishes.

    std::uint32_t frame_max_min = pick(4096U, 8192U);
    bool accepts_any_delivery_mode = pick(false, true);
    /// Headers are sorted by name, and only the first one of each name stays.
    bool normalizes_headers = pick(false, true);
    /// A headers exchange treats an integer and a float of the same value as equal.
    bool matches_integers_with_floats = pick(true, false);
    /// A transaction's messages go to exactly the queues that existed when they were published.
    bool pins_transaction_routes = pick(false, true);
    /// A mandatory direct reply gets basic.return if its requester has disconnected.
    bool returns_lost_replies = pick(true, false);
    bool replies_use_up_delivery_tags = pick(false, true);

    // Quorum queues.

    /// A negative value means that there is no limit.
    std::int32_t default_delivery_limit = pick(-1, 20);
    bool quorum_queues_have_priorities = pick(false, true);
    /// A consumer with a higher x-priority replaces the single active consumer.
    bool active_consumer_follows_priority = pick(false, true);
    /// The first basic.get of a message has x-delivery-count = 0.
    bool first_get_has_delivery_count = pick(true, false);

    // Dead letters.

    /// The counts in an x-death header that a client has published continue at the next death.
    bool continues_published_deaths = pick(true, false);
    /// Each death reverses the older entries of x-death and sorts the keys of the new one.
    bool reorders_deaths = pick(true, false);
    /// A dead letter that gets another routing key still shows its CC header.
    bool dead_letters_keep_cc = pick(false, true);

    // Declarations and policies.

    /// A new classic queue gets the argument x-queue-type too.
    bool adds_queue_type = pick(false, true);
    bool accepts_mirroring_policies = pick(true, false);
    /// A policy with queue-leader-locator also applies to classic queues.
    bool locator_policies_match_classic_queues = pick(false, true);
    bool checks_ha_failover_argument = pick(true, false);
    bool unknown_exchange_type_closes_connection = pick(true, false);

    // Reply texts and exit codes.

    /// A refusal starts with "configure access", "write access" or "read access".
    bool refusals_name_permission = pick(false, true);
    std::string_view quorum_type_in_get_refusal =
        pick<std::string_view>("quorum", "<<\"quorum\">>");
    bool deleting_unknown_user_fails = pick(true, false);
    int delete_queue_condition_exit_code = pick(64, 69);
    int purge_unknown_queue_exit_code = pick(69, 65);
};

}  // namespace lvt::broker
