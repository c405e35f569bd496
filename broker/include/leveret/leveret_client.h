/* Publishes and consumes from C, inside the broker's process or over the network. These functions
 * wrap leveret/client.h, whose rules for threads, confirms and reconnects apply.
 *
 *     leveret_client* client;
 *     if (leveret_connect(broker, NULL, &client) != LEVERET_OK) puts(leveret_last_error());
 *     leveret_declare_queue(client, "jobs", 0, NULL, NULL);
 *     leveret_publish(client, &(leveret_message){.routing_key = "jobs", .body = "17", .size = 2});
 *     leveret_close(client);
 *
 * In every struct, 0 and NULL select the default. A function copies what it needs from its
 * arguments before it returns. Brokers, clients, consumers, transactions and deliveries may be
 * freed in any order, but not while another call uses them.
 */
#pragma once

#include "leveret/leveret.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The names follow the conventions of C. */
/* NOLINTBEGIN(readability-identifier-naming) */

typedef struct leveret_client leveret_client;
typedef struct leveret_consumer leveret_consumer;
typedef struct leveret_delivery leveret_delivery;
typedef struct leveret_transaction leveret_transaction;

typedef enum leveret_status {
    LEVERET_OK = 0,
    LEVERET_FAILED = 1,
    /* An argument is wrong, or conflicts with what the broker has. */
    LEVERET_INVALID = 2,
    LEVERET_NOT_FOUND = 3,
    LEVERET_ACCESS_REFUSED = 4,
    /* No queue got the message. */
    LEVERET_UNROUTABLE = 5,
    /* The broker did not accept the message, for example because a queue is full. */
    LEVERET_NACKED = 6,
    LEVERET_TIMEOUT = 7,
    LEVERET_DISCONNECTED = 8,
    /* The client's embedded broker has stopped, or its connection has ended for good. */
    LEVERET_CLOSED = 9
} leveret_status;

/* Returns the reason of this thread's last failed call. It is valid until the next one fails. */
const char* leveret_last_error(void);

/* Receives a result on a thread of the client. `reason` is empty for LEVERET_OK, and is valid
 * during the call. */
typedef void (*leveret_callback)(void* context, leveret_status status, const char* reason);

/* Fields and messages */

typedef enum leveret_type {
    /* This type ends a list of fields. */
    LEVERET_END = 0,
    LEVERET_VOID = 1,
    LEVERET_BOOLEAN = 2,
    LEVERET_INTEGER = 3,
    LEVERET_REAL = 4,
    LEVERET_STRING = 5,
    LEVERET_TIMESTAMP = 6,
    LEVERET_DECIMAL = 7,
    LEVERET_ARRAY = 8,
    LEVERET_TABLE = 9
} leveret_type;

/* A header or an argument. A list of them ends with {0}, and NULL is an empty list. */
typedef struct leveret_field {
    /* The elements of an array need no name. */
    const char* name;
    leveret_type type;
    /* This is a boolean, an integer, the seconds of a timestamp, or the digits of a decimal. */
    int64_t integer;
    double real;
    /* If `size` is 0, the string ends at its first zero byte. A received one has both. */
    const char* string;
    size_t size;
    /* A decimal has this many digits after its point. */
    uint8_t scale;
    /* This list is the content of an array or a table. */
    const struct leveret_field* fields;
} leveret_field;

/* Returns the first field with this name, or NULL. */
const leveret_field* leveret_find_field(const leveret_field* fields, const char* name);

/* The strings of a received message are empty instead of NULL. */
typedef struct leveret_message {
    /* The default exchange routes to the queue that the routing key names. */
    const char* exchange;
    const char* routing_key;
    /* A received body does not end with a zero byte. */
    const void* body;
    size_t size;
    /* The message need not survive a restart. */
    bool transient;
    /* It is no error if no queue gets the message. */
    bool may_be_unroutable;
    const leveret_field* headers;
    const char* content_type;
    const char* content_encoding;
    uint8_t priority;
    const char* correlation_id;
    const char* reply_to;
    /* This is the message's time to live in milliseconds, as a decimal number. */
    const char* expiration;
    const char* message_id;
    /* These are seconds since 1970. */
    uint64_t timestamp;
    const char* type;
    const char* user_id;
    const char* app_id;
} leveret_message;

/* Connections */

typedef struct leveret_client_options {
    /* The broker lists the connection under this name. */
    const char* name;
    /* This limits each call. The default is 30 seconds. */
    uint32_t timeout_ms;
    /* A publish waits while this many messages, or bytes, are unconfirmed. */
    size_t max_unconfirmed;
    size_t max_unconfirmed_bytes;
    /* A lost connection closes the client. */
    bool no_reconnect;
    /* It receives the errors that no call can return, such as a lost connection. */
    leveret_callback on_error;
    void* context;
    /* Only leveret_connect() takes these three, since a URL has its own. */
    const char* user;
    const char* password;
    const char* vhost;
} leveret_client_options;

/* Connects to a broker in this process, without a socket. For a test broker it uses leveret_url().
 * `options` may be NULL. A failure sets `*client` to NULL. */
leveret_status leveret_connect(
    leveret_broker* broker, const leveret_client_options* options, leveret_client** client);

/* Connects to Leveret or RabbitMQ. It tries the `count` URLs in turn, also for each reconnect. */
leveret_status leveret_connect_urls(
    const char* const* urls, size_t count, const leveret_client_options* options,
    leveret_client** client);

/* Works like leveret_connect_urls(), but returns at once and keeps trying. `on_connection`, which
 * may be NULL, gets LEVERET_OK for each connection, and LEVERET_DISCONNECTED when it is lost. */
leveret_status leveret_connect_in_background(
    const char* const* urls, size_t count, const leveret_client_options* options,
    leveret_callback on_connection, void* context, leveret_client** client);

/* Stops the consumers, gives handlers and unconfirmed messages `limit_ms`, and ends the connection.
 * It returns LEVERET_TIMEOUT if a handler still runs. The client still needs leveret_close(). */
leveret_status leveret_stop_client(leveret_client* client, uint32_t limit_ms);

/* Stops the consumers, waits for handlers and unconfirmed messages, and frees the client, also if
 * it fails. NULL is allowed. */
leveret_status leveret_close(leveret_client* client);

/* Queues and exchanges */

/* These flags may be combined. Without them, a queue or an exchange is durable. */
enum {
    LEVERET_TRANSIENT = 1,
    LEVERET_AUTO_DELETE = 2,
    /* This one is for queues. */
    LEVERET_EXCLUSIVE = 4,
    /* This one is for exchanges. */
    LEVERET_INTERNAL = 8
};

typedef struct leveret_queue {
    char name[256];
    /* Unacknowledged messages are not counted. */
    uint32_t messages;
    uint32_t consumers;
} leveret_queue;

/* Creates the queue unless it exists, and generates a name if `name` is empty. The argument
 * x-queue-type makes it a quorum queue or a stream. `info` may be NULL. */
leveret_status leveret_declare_queue(
    leveret_client* client, const char* name, unsigned flags, const leveret_field* arguments,
    leveret_queue* info);

/* leveret::QueueOptions describes these options. */
typedef struct leveret_queue_options {
    /* This is "classic", "quorum" or "stream". */
    const char* type;
    unsigned flags;
    /* A message that has failed so often goes to `dead_letter_queue`, which must be set. */
    uint32_t max_attempts;
    /* The delay after a failure doubles from the first of these two up to the second. */
    uint32_t backoff_min_ms;
    uint32_t backoff_max_ms;
    /* The client creates this queue unless it exists. */
    const char* dead_letter_queue;
    uint64_t message_ttl_ms;
    /* While so many messages are ready, a publish fails with LEVERET_NACKED. */
    uint64_t max_length;
    const leveret_field* arguments;
} leveret_queue_options;

/* Works like leveret_declare_queue(). `options` may be NULL. */
leveret_status leveret_declare_queue_with(
    leveret_client* client, const char* name, const leveret_queue_options* options,
    leveret_queue* info);
leveret_status leveret_queue_info(leveret_client* client, const char* name, leveret_queue* info);
/* In these two, `removed` receives a number of messages, and may be NULL. */
leveret_status leveret_purge_queue(leveret_client* client, const char* name, uint32_t* removed);
leveret_status leveret_delete_queue(leveret_client* client, const char* name, uint32_t* removed);

/* The default type is "direct". */
leveret_status leveret_declare_exchange(
    leveret_client* client, const char* name, const char* type, unsigned flags,
    const leveret_field* arguments);
leveret_status leveret_delete_exchange(leveret_client* client, const char* name);

typedef struct leveret_binding {
    const char* exchange;
    /* Exactly one of these two names the destination. */
    const char* queue;
    const char* to_exchange;
    const char* routing_key;
    const leveret_field* arguments;
} leveret_binding;

leveret_status leveret_bind(leveret_client* client, const leveret_binding* binding);
leveret_status leveret_unbind(leveret_client* client, const leveret_binding* binding);

/* Publishing */

/* Returns when the broker has confirmed the message. */
leveret_status leveret_publish(leveret_client* client, const leveret_message* message);
/* Does not wait for the confirm. If it returns LEVERET_OK, `done` is called exactly once, and
 * otherwise never. If `done` is NULL, an error goes to the client's on_error. */
leveret_status leveret_publish_async(
    leveret_client* client, const leveret_message* message, leveret_callback done, void* context);
/* Waits until all earlier publishes have their result, and their callbacks have run. If it cannot
 * wait for a callback, it returns the error that this callback has yet to get. */
leveret_status leveret_flush(leveret_client* client);

/* Requests */

/* Publishes the message, and waits for the answer of leveret_reply(). The caller passes `*answer`
 * to leveret_free_answer(). A failure sets it to NULL. */
leveret_status leveret_request(
    leveret_client* client, const leveret_message* message, uint32_t timeout_ms,
    const leveret_message** answer);
/* NULL is allowed. */
void leveret_free_answer(const leveret_message* answer);
/* Sends the answer to the request's sender, and then acknowledges the request. If it fails, the
 * request stays unsettled, and the caller still owns it. Otherwise it frees the request. */
leveret_status leveret_reply(leveret_delivery* request, const leveret_message* answer);

/* Consuming */

typedef struct leveret_consume_options {
    /* The consumer holds at most this many unacknowledged deliveries. The default is 100. */
    uint16_t prefetch;
    /* A stream needs this one field, without a name: "first", "last", "next", an age such as "1h",
     * an integer, or a timestamp. */
    leveret_field offset;
    bool exclusive;
    /* The deliveries may be passed to leveret_transaction_ack(). */
    bool transactional;
    /* leveret_drop() requeues a message after this time. The default is one second. */
    uint32_t retry_delay_ms;
    const leveret_field* arguments;
} leveret_consume_options;

/* Runs on the consumer's own thread, for one delivery at a time, and owns the delivery. */
typedef void (*leveret_handler)(void* context, leveret_delivery* delivery);

/* `options` may be NULL. The handler may run before this function has returned. */
leveret_status leveret_consume(
    leveret_client* client, const char* queue, const leveret_consume_options* options,
    leveret_handler handler, void* context, leveret_consumer** consumer);
/* Ends and frees the consumer. It waits for a running handler, unless a handler or callback of the
 * same client calls it. NULL is allowed. */
void leveret_cancel(leveret_consumer* consumer);

/* Takes the next message. If the queue stays empty for `wait_ms`, it returns LEVERET_OK and sets
 * `*delivery` to NULL. */
leveret_status leveret_get(
    leveret_client* client, const char* queue, uint32_t wait_ms, leveret_delivery** delivery);

/* The message is valid until the delivery is freed. */
const leveret_message* leveret_delivery_message(const leveret_delivery* delivery);
bool leveret_delivery_redelivered(const leveret_delivery* delivery);
/* Returns one more than its failures. A queue that does not count attempts stops at 2. */
uint32_t leveret_delivery_attempts(const leveret_delivery* delivery);
/* Returns the message's position in its stream, or -1 if it comes from another kind of queue. */
int64_t leveret_delivery_offset(const leveret_delivery* delivery);

/* Each of these five frees the delivery, and allows NULL. The first four return false if its
 * channel is known to be lost, so that the message is delivered again. */
bool leveret_ack(leveret_delivery* delivery);
/* Discards the message, or dead-letters it if its queue says so. */
bool leveret_reject(leveret_delivery* delivery);
bool leveret_requeue(leveret_delivery* delivery);
/* The broker holds the message for at least the delay. */
bool leveret_requeue_after(leveret_delivery* delivery, uint32_t delay_ms);
/* Requeues the message after its queue's back-off, or else the consumer's retry delay. */
void leveret_drop(leveret_delivery* delivery);

/* Transactions. The broker sees nothing of one before its commit. */

leveret_status leveret_begin(leveret_client* client, leveret_transaction** transaction);
leveret_status leveret_transaction_publish(
    leveret_transaction* transaction, const leveret_message* message);
/* Frees the delivery, also if it fails. All deliveries must come from one transactional consumer. */
leveret_status leveret_transaction_ack(
    leveret_transaction* transaction, leveret_delivery* delivery);
/* Waits until everything is durable, and frees the transaction, also if it fails.
 * In the broker's process, a commit that is refused applies nothing, and an unroutable message
 * gives LEVERET_NACKED. Over the network, LEVERET_UNROUTABLE means that all acks and all other
 * publishes have been committed. */
leveret_status leveret_commit(leveret_transaction* transaction);
/* Drops the transaction's deliveries, and frees it. NULL is allowed. */
void leveret_rollback(leveret_transaction* transaction);

/* Looking inside a broker from leveret_start(). These functions act in its default virtual host. */

/* Returns false if the broker has no data directory, and so loses all messages when it stops. */
bool leveret_is_durable(const leveret_broker* broker);

typedef struct leveret_queue_status {
    const char* name;
    uint64_t ready;
    uint64_t unacknowledged;
    uint64_t consumers;
} leveret_queue_status;

/* These two call `visit` for each queue or message, which is valid during that call. */
leveret_status leveret_list_queues(
    leveret_broker* broker, void (*visit)(void* context, const leveret_queue_status* queue),
    void* context);
/* Shows the queue's first `count` ready messages, and leaves them in the queue. */
leveret_status leveret_peek(
    leveret_broker* broker, const char* queue, size_t count,
    void (*visit)(void* context, const leveret_message* message), void* context);

/* Moves `count` dead letters, or with 0 all, from this queue back to the queues in which they died.
 * `moved` and `left` may be NULL. */
leveret_status leveret_retry_messages(
    leveret_broker* broker, const char* queue, uint64_t count, uint64_t* moved, uint64_t* left);

typedef struct leveret_policy {
    const char* name;
    const char* pattern;
    const leveret_field* definition;
    /* The default is "all". */
    const char* apply_to;
    int32_t priority;
} leveret_policy;

leveret_status leveret_set_policy(leveret_broker* broker, const leveret_policy* policy);

/* Copies all that is durable into a new or empty directory, on which a broker can start. */
leveret_status leveret_backup(leveret_broker* broker, const char* directory);

/* NOLINTEND(readability-identifier-naming) */

#ifdef __cplusplus
}
#endif
