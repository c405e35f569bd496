# Amazon SQS's API: its two protocols, and what its actions do to queues. HTTP costs so much more that nobody would notice -O3.
find_package(Boost 1.81 REQUIRED COMPONENTS json)

leveret_library(leveret_sqs COLD CORE_HEADERS
    SOURCES
        access.cc
        access_policy.cc
        action.cc
        amqp_call.cc
        api_error.cc
        core_session.cc
        deduplicator.cc
        digest.cc
        endpoint.cc
        endpoint_messages.cc
        endpoint_moves.cc
        endpoint_queues.cc
        fields.cc
        fifo_queue.cc
        handler.cc
        lapsed_leases.cc
        lease_book.cc
        leased_queue.cc
        message_form.cc
        move_tasks.cc
        publisher.cc
        query_form.cc
        queue_notes.cc
        read_action.cc
        read_message.cc
        request.cc
        signature.cc
        standard_queue.cc
        xml_answer.cc
    LIBRARIES leveret_core leveret_auth leveret_http Boost::json OpenSSL::Crypto)
