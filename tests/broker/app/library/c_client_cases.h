/* These cases of the C client are written in C. c_client_test.cc runs each with a new broker. */
#pragma once

#include "leveret/leveret_client.h"

#ifdef __cplusplus
extern "C" {
#endif

/* c_client_test.cc defines it, and records a failure of the running test. */
void report_c_failure(const char* file, int line, const char* condition);

/* The client has declared the queue "jobs". */
void check_properties_and_headers(leveret_client* client);
void check_settlement(leveret_client* client);
void check_topology(leveret_client* client);
void check_consumer_and_callbacks(leveret_client* client);
void check_stream(leveret_client* client);
void check_transactions(leveret_client* client);
void check_typed_options(leveret_client* client);
void check_requests(leveret_client* client);
void check_wrong_arguments(leveret_client* client);

#ifdef __cplusplus
}
#endif
