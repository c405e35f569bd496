# Amazon SQS's API: its two protocols, and what its actions do to queues. HTTP costs so much more that nobody would notice -O3.
find_package(Boost 1.81 REQUIRED COMPONENTS json)

leveret_library(leveret_sqs COLD CORE_HEADERS
    SOURCES
        auth/access.cc
        auth/access_policy.cc
        wire/action.cc
        wire/api_error.cc
        queues/deduplicator.cc
        wire/digest.cc
        endpoint.cc
        endpoint_messages.cc
        endpoint_moves.cc
        endpoint_queues.cc
        wire/fields.cc
        queues/fifo_queue.cc
        queues/fifo_window.cc
        queues/group_search.cc
        handler.cc
        queues/lapsed_leases.cc
        queues/lease_book.cc
        queues/leased_queue.cc
        wire/message_form.cc
        queues/move_tasks.cc
        wire/peer_message.cc
        queues/publisher.cc
        wire/query_form.cc
        wire/query_json.cc
        queues/queue_notes.cc
        wire/read_action.cc
        wire/read_message.cc
        wire/request.cc
        router.cc
        auth/signature.cc
        queues/standard_queue.cc
        wire/xml_answer.cc
    LIBRARIES leveret_local leveret_auth leveret_http Boost::json OpenSSL::Crypto)
