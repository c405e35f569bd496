/* Runs a complete AMQP 0-9-1 broker inside this process, for any language that can call C.
 * leveret/leveret_client.h publishes and consumes. C++ programs can use leveret/broker.h instead.
 *
 *     char error[256];
 *     leveret_broker* broker = leveret_start(NULL, error, sizeof error);
 *     connect_to(leveret_url(broker));
 *     leveret_stop(broker);
 *
 * This broker keeps everything in memory, and listens on a free loopback port. Its URL looks like
 * amqp://guest:guest@127.0.0.1:41235/%2F.
 *
 * Link with -lleveret. A process may run any number of brokers, and any thread may call these
 * functions.
 */
#pragma once

#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct leveret_broker leveret_broker;

/* Starts a broker, and returns when clients can connect. `settings` is NULL, or text in the syntax
 * of leveret.conf, for example "listeners.tcp.default = 127.0.0.1:5672\ndata_dir = /srv/queues\n".
 * Without data_dir the broker keeps everything in memory and writes no file. It reads no
 * environment variables or configuration files. `leveret inspect` and `leveret ctl` reach a broker
 * that has a data_dir, unless you set "control_socket = false".
 *
 * Returns NULL if the broker cannot start. `error`, which has `error_size` bytes and may be NULL,
 * then holds one line with the reason. */
leveret_broker* leveret_start(const char* settings, char* error, size_t error_size);

/* Returns the broker's URL with the default user and virtual host, or an empty string if the
 * settings leave no listener. The string is valid until leveret_stop(). */
const char* leveret_url(const leveret_broker* broker);

/* Starts a test broker (docs/testing.md), and otherwise works like leveret_start(). Besides
 * configuration keys, `settings` may have like, strict, plugins, tls, nodes, definitions and
 * record_bytes. A data directory and peer discovery are refused. */
leveret_broker* leveret_test_start(const char* settings, char* error, size_t error_size);

/* Makes a call of docs/testing-protocol.md, such as POST /test/settle, or of the HTTP API, and
 * returns its HTTP status. `json` may be NULL. Unless `answer` is NULL, it receives the reply, which
 * the caller passes to leveret_free(). A broker from leveret_start() replies 404 to every call.
 * All calls must have returned before leveret_stop(). */
int leveret_call(
    leveret_broker* broker, const char* method, const char* path, const char* json, char** answer);

/* Frees an answer of leveret_call(). NULL is allowed. */
void leveret_free(char* answer);

/* Closes all connections, makes everything durable, and frees the broker. NULL is allowed. */
void leveret_stop(leveret_broker* broker);

#ifdef __cplusplus
}
#endif
