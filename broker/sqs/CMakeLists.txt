# Amazon SQS's API: its two protocols, and what its actions do to queues.
leveret_app_sources(feature.cc)
if(NOT LEVERET_SQS)
    return()
endif()
leveret_app_sources(server.cc)

leveret_library(leveret_sqs CORE_HEADERS
    SOURCES
        auth/access.cc
        auth/signature.cc
        endpoint.cc
        handler.cc
        queues/deduplicator.cc
        queues/fifo_queue.cc
        queues/group_search.cc
        queues/lapsed_leases.cc
        queues/lease_book.cc
        queues/leased_queue.cc
        queues/message_settings.cc
        queues/publisher.cc
        queues/standard_queue.cc
        router.cc
        wire/action.cc
        wire/answer.cc
        wire/digest.cc
        wire/fields.cc
        wire/hexadecimal.cc
        wire/json_writer.cc
        wire/message_answers.cc
        wire/message_form.cc
        wire/peer_message.cc
        wire/query_form.cc
        wire/read_action.cc
        wire/read_message.cc
        wire/request.cc
        wire/xml_answer.cc
    COLD_SOURCES
        auth/access_policy.cc
        endpoint_moves.cc
        endpoint_queues.cc
        queues/move_tasks.cc
        queues/queue_notes.cc
        wire/api_error.cc
        wire/query_json.cc
    LIBRARIES leveret_session leveret_auth leveret_http Boost::json OpenSSL::Crypto)
