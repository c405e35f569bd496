#include "tests/broker/app/library/c_client_cases.h"

#include <semaphore.h>
#include <string.h>

#define REQUIRE(condition)                                    \
    do {                                                      \
        if (!(condition)) {                                   \
            report_c_failure(__FILE__, __LINE__, #condition); \
            return;                                           \
        }                                                     \
    } while (0)
#define REQUIRE_OK(call) REQUIRE((call) == LEVERET_OK)

static const uint32_t kWaitMs = 60000;

static leveret_message text_for(const char* queue, const char* text) {
    return (leveret_message){.routing_key = queue, .body = text, .size = strlen(text)};
}

static leveret_status send_text(leveret_client* client, const char* queue, const char* text) {
    const leveret_message message = text_for(queue, text);
    return leveret_publish(client, &message);
}

/* Returns nullptr if no message arrives. */
static leveret_delivery* next_of(leveret_client* client, const char* queue) {
    leveret_delivery* delivery = nullptr;
    leveret_get(client, queue, kWaitMs, &delivery);
    return delivery;
}

static bool has_body(const leveret_delivery* delivery, const char* text) {
    if (!delivery) return false;
    const leveret_message* message = leveret_delivery_message(delivery);
    return message->size == strlen(text) && memcmp(message->body, text, message->size) == 0;
}

static bool same(const char* left, const char* right) { return strcmp(left, right) == 0; }

/* Compares two lists. The names of a table must be in alphabetical order. */
static bool same_fields(const leveret_field* sent, const leveret_field* got) {
    for (; sent->type != LEVERET_END; ++sent, ++got) {
        if (sent->type != got->type || !same(sent->name ? sent->name : "", got->name)) return false;
        if (sent->integer != got->integer || sent->real != got->real) return false;
        if (sent->scale != got->scale || sent->size != got->size) return false;
        if (sent->string && memcmp(sent->string, got->string, sent->size) != 0) return false;
        if (sent->fields && !same_fields(sent->fields, got->fields)) return false;
    }
    return got->type == LEVERET_END;
}

void check_properties_and_headers(leveret_client* client) {
    const leveret_field array[] = {
        {nullptr, LEVERET_INTEGER, .integer = -1}, {nullptr, LEVERET_VOID}, {}};
    const leveret_field table[] = {{"list", LEVERET_ARRAY, .fields = array}, {}};
    const leveret_field headers[] = {
        {"boolean", LEVERET_BOOLEAN, .integer = 1},
        {"decimal", LEVERET_DECIMAL, .integer = 1999, .scale = 2},
        {"real", LEVERET_REAL, .real = 0.5},
        {"string", LEVERET_STRING, .string = "a\0b", .size = 3},
        {"table", LEVERET_TABLE, .fields = table},
        {"time", LEVERET_TIMESTAMP, .integer = 1700000000},
        {}};
    const leveret_message sent = {
        .routing_key = "jobs",
        .transient = true,
        .headers = headers,
        .content_type = "text/plain",
        .content_encoding = "utf-8",
        .priority = 3,
        .correlation_id = "c",
        .reply_to = "r",
        .expiration = "3600000",
        .message_id = "m",
        .timestamp = 17,
        .type = "t",
        .user_id = "guest",
        .app_id = "a"};
    REQUIRE_OK(leveret_publish(client, &sent));

    leveret_delivery* delivery = next_of(client, "jobs");
    REQUIRE(has_body(delivery, ""));
    const leveret_message* got = leveret_delivery_message(delivery);
    REQUIRE(same_fields(headers, got->headers));
    REQUIRE(leveret_find_field(got->headers, "real")->real == 0.5);
    REQUIRE(leveret_find_field(got->headers, "absent") == nullptr);
    REQUIRE(same(got->exchange, "") && same(got->routing_key, "jobs") && got->transient);
    REQUIRE(same(got->content_type, "text/plain") && same(got->content_encoding, "utf-8"));
    REQUIRE(got->priority == 3 && got->timestamp == 17 && same(got->expiration, "3600000"));
    REQUIRE(same(got->correlation_id, "c") && same(got->reply_to, "r"));
    REQUIRE(same(got->message_id, "m") && same(got->type, "t"));
    REQUIRE(same(got->user_id, "guest") && same(got->app_id, "a"));
    REQUIRE(leveret_delivery_offset(delivery) == -1);
    REQUIRE(leveret_ack(delivery));
}

void check_settlement(leveret_client* client) {
    const leveret_field arguments[] = {
        {"x-dead-letter-exchange", LEVERET_STRING},
        {"x-dead-letter-routing-key", LEVERET_STRING, .string = "jobs"},
        {}};
    REQUIRE_OK(leveret_declare_queue(client, "first", 0, arguments, nullptr));
    REQUIRE_OK(send_text(client, "first", "1"));

    leveret_delivery* delivery = next_of(client, "first");
    REQUIRE(has_body(delivery, "1") && !leveret_delivery_redelivered(delivery));
    REQUIRE(!leveret_delivery_message(delivery)->transient);
    REQUIRE(leveret_requeue(delivery));
    delivery = next_of(client, "first");
    REQUIRE(has_body(delivery, "1") && leveret_delivery_redelivered(delivery));
    leveret_drop(delivery);
    REQUIRE(leveret_reject(next_of(client, "first")));

    delivery = next_of(client, "jobs");
    REQUIRE(has_body(delivery, "1"));
    REQUIRE(leveret_find_field(leveret_delivery_message(delivery)->headers, "x-death") != nullptr);
    REQUIRE(leveret_ack(delivery));
    REQUIRE_OK(leveret_get(client, "jobs", 0, &delivery));
    REQUIRE(delivery == nullptr);
}

void check_topology(leveret_client* client) {
    leveret_queue queue;
    REQUIRE_OK(leveret_declare_queue(client, nullptr, LEVERET_EXCLUSIVE, nullptr, &queue));
    REQUIRE_OK(leveret_declare_exchange(client, "events", "topic", LEVERET_TRANSIENT, nullptr));
    REQUIRE(leveret_declare_exchange(client, "events", "topic", 0, nullptr) == LEVERET_INVALID);
    const leveret_binding binding = {
        .exchange = "events", .queue = queue.name, .routing_key = "a.*"};
    REQUIRE_OK(leveret_bind(client, &binding));
    leveret_message event = {.exchange = "events", .routing_key = "a.b"};
    REQUIRE_OK(leveret_publish(client, &event));
    leveret_queue info;
    REQUIRE_OK(leveret_queue_info(client, queue.name, &info));
    REQUIRE(info.messages == 1 && info.consumers == 0);

    REQUIRE_OK(leveret_unbind(client, &binding));
    REQUIRE(leveret_publish(client, &event) == LEVERET_UNROUTABLE);
    event.may_be_unroutable = true;
    REQUIRE_OK(leveret_publish(client, &event));
    uint32_t removed = 0;
    REQUIRE_OK(leveret_purge_queue(client, queue.name, &removed));
    REQUIRE(removed == 1);
    REQUIRE_OK(leveret_delete_queue(client, queue.name, nullptr));
    REQUIRE(leveret_queue_info(client, queue.name, &info) == LEVERET_NOT_FOUND);
    REQUIRE(strstr(leveret_last_error(), queue.name) != nullptr);
    REQUIRE_OK(leveret_delete_exchange(client, "events"));
    REQUIRE(leveret_publish(client, &event) == LEVERET_NOT_FOUND);
}

/* Carries up to four values from a thread of the client to the test's. */
struct Mailbox {
    sem_t filled;
    size_t put;
    size_t taken;
    leveret_delivery* deliveries[4];
    leveret_status statuses[4];
};

static void put_delivery(void* context, leveret_delivery* delivery) {
    struct Mailbox* box = context;
    box->deliveries[box->put++] = delivery;
    sem_post(&box->filled);
}

static void put_status(void* context, leveret_status status, const char* reason) {
    struct Mailbox* box = context;
    box->statuses[box->put++] = (status == LEVERET_OK) == (*reason == 0) ? status : LEVERET_FAILED;
    sem_post(&box->filled);
}

/* Waits for the next value, and returns its index. */
static size_t await_value(struct Mailbox* box) {
    while (sem_wait(&box->filled) != 0) continue;
    return box->taken++;
}

void check_consumer_and_callbacks(leveret_client* client) {
    static struct Mailbox results;
    static struct Mailbox jobs;
    results = jobs = (struct Mailbox){};
    sem_init(&results.filled, 0, 0);
    sem_init(&jobs.filled, 0, 0);
    leveret_consumer* consumer = nullptr;
    REQUIRE_OK(leveret_consume(client, "jobs", nullptr, put_delivery, &jobs, &consumer));

    const leveret_message routable = text_for("jobs", "1");
    const leveret_message unroutable = text_for("nowhere", "2");
    REQUIRE_OK(leveret_publish_async(client, &routable, put_status, &results));
    REQUIRE(results.statuses[await_value(&results)] == LEVERET_OK);
    REQUIRE_OK(leveret_publish_async(client, &unroutable, put_status, &results));
    REQUIRE_OK(leveret_flush(client));
    REQUIRE(results.statuses[await_value(&results)] == LEVERET_UNROUTABLE);

    leveret_delivery* delivery = jobs.deliveries[await_value(&jobs)];
    leveret_cancel(consumer);
    REQUIRE(has_body(delivery, "1"));
    REQUIRE(leveret_ack(delivery));
}

void check_stream(leveret_client* client) {
    const leveret_field arguments[] = {{"x-queue-type", LEVERET_STRING, .string = "stream"}, {}};
    REQUIRE_OK(leveret_declare_queue(client, "log", 0, arguments, nullptr));
    REQUIRE_OK(send_text(client, "log", "zero"));
    REQUIRE_OK(send_text(client, "log", "one"));

    static struct Mailbox box;
    box = (struct Mailbox){};
    sem_init(&box.filled, 0, 0);
    const leveret_consume_options options = {.offset = {.type = LEVERET_INTEGER, .integer = 1}};
    leveret_consumer* consumer = nullptr;
    REQUIRE_OK(leveret_consume(client, "log", &options, put_delivery, &box, &consumer));
    leveret_delivery* delivery = box.deliveries[await_value(&box)];
    REQUIRE(has_body(delivery, "one") && leveret_delivery_offset(delivery) == 1);
    REQUIRE(leveret_ack(delivery));
    leveret_cancel(consumer);
}

void check_transactions(leveret_client* client) {
    REQUIRE_OK(leveret_declare_queue(client, "done", 0, nullptr, nullptr));
    REQUIRE_OK(send_text(client, "jobs", "job"));
    static struct Mailbox box;
    box = (struct Mailbox){};
    sem_init(&box.filled, 0, 0);
    const leveret_consume_options options = {.prefetch = 1, .transactional = true};
    leveret_consumer* consumer = nullptr;
    REQUIRE_OK(leveret_consume(client, "jobs", &options, put_delivery, &box, &consumer));

    const leveret_message result = text_for("done", "result");
    leveret_transaction* transaction = nullptr;
    REQUIRE_OK(leveret_begin(client, &transaction));
    REQUIRE_OK(leveret_transaction_publish(transaction, &result));
    leveret_rollback(transaction);
    REQUIRE_OK(leveret_begin(client, &transaction));
    REQUIRE_OK(leveret_transaction_publish(transaction, &result));
    REQUIRE_OK(leveret_transaction_ack(transaction, box.deliveries[await_value(&box)]));
    REQUIRE_OK(leveret_commit(transaction));
    leveret_cancel(consumer);

    leveret_queue info;
    REQUIRE_OK(leveret_queue_info(client, "done", &info));
    REQUIRE(info.messages == 1);
    REQUIRE_OK(leveret_queue_info(client, "jobs", &info));
    REQUIRE(info.messages == 0);
}

static bool refuses_headers(leveret_client* client, const leveret_field* headers, const char* why) {
    const leveret_message message = {.routing_key = "jobs", .headers = headers};
    return leveret_publish(client, &message) == LEVERET_INVALID &&
           strstr(leveret_last_error(), why);
}

void check_typed_options(leveret_client* client) {
    leveret_queue_options options = {.max_attempts = 2, .backoff_min_ms = 1, .max_length = 1};
    REQUIRE(leveret_declare_queue_with(client, "work", &options, nullptr) == LEVERET_INVALID);
    options.dead_letter_queue = "dead";
    REQUIRE_OK(leveret_declare_queue_with(client, "work", &options, nullptr));
    REQUIRE_OK(send_text(client, "work", "fails"));
    REQUIRE(send_text(client, "work", "too many") == LEVERET_NACKED);
    leveret_drop(next_of(client, "work"));
    leveret_drop(next_of(client, "work"));
    options = (leveret_queue_options){.dead_letter_queue = "dead", .message_ttl_ms = 1};
    leveret_delivery* dead = next_of(client, "dead");
    REQUIRE(has_body(dead, "fails") && leveret_ack(dead));
    REQUIRE_OK(leveret_declare_queue_with(client, "brief", &options, nullptr));
    REQUIRE_OK(send_text(client, "brief", "expires"));
    dead = next_of(client, "dead");
    REQUIRE(has_body(dead, "expires") && leveret_ack(dead));
}

static void answer_with_pong(void* context, leveret_delivery* request) {
    (void)context;
    const leveret_message pong = {.body = "pong", .size = 4, .type = "answer"};
    if (leveret_reply(request, &pong) != LEVERET_OK) leveret_reject(request);
}

void check_requests(leveret_client* client) {
    const leveret_message ping = text_for("jobs", "ping");
    const leveret_message* answer = &ping;
    REQUIRE(leveret_request(client, &ping, 1, &answer) == LEVERET_TIMEOUT && !answer);
    leveret_consumer* server = nullptr;
    REQUIRE_OK(leveret_consume(client, "jobs", nullptr, answer_with_pong, nullptr, &server));
    REQUIRE_OK(send_text(client, "jobs", "no request"));
    REQUIRE_OK(leveret_request(client, &ping, kWaitMs, &answer));
    REQUIRE(answer->size == 4 && memcmp(answer->body, "pong", 4) == 0);
    REQUIRE(same(answer->type, "answer"));
    leveret_free_answer(answer);
    leveret_cancel(server);
}

void check_wrong_arguments(leveret_client* client) {
    REQUIRE(send_text(nullptr, "jobs", "1") == LEVERET_INVALID);
    REQUIRE(same(leveret_last_error(), "the client is NULL"));
    REQUIRE(leveret_publish(client, nullptr) == LEVERET_INVALID);
    REQUIRE(leveret_publish(client, &(leveret_message){.size = 1}) == LEVERET_INVALID);
    REQUIRE(leveret_get(client, "jobs", 0, nullptr) == LEVERET_INVALID);
    REQUIRE(
        leveret_declare_queue(client, "q", LEVERET_INTERNAL, nullptr, nullptr) == LEVERET_INVALID);
    leveret_consumer* consumer = nullptr;
    REQUIRE(
        leveret_consume(client, "jobs", nullptr, nullptr, nullptr, &consumer) == LEVERET_INVALID);
    REQUIRE(!leveret_ack(nullptr));

    REQUIRE(refuses_headers(client, (leveret_field[]){{nullptr, LEVERET_VOID}, {}}, "no name"));
    REQUIRE(refuses_headers(client, (leveret_field[]){{"a", .integer = 1}, {}}, "no type"));
    REQUIRE(refuses_headers(client, (leveret_field[]){{"a", 15}, {}}, "unknown type"));
    const leveret_field decimal[] = {{"a", LEVERET_DECIMAL, .integer = INT64_MAX}, {}};
    REQUIRE(refuses_headers(client, decimal, "32 bits"));
    leveret_field cycle[] = {{"a", LEVERET_TABLE}, {}};
    cycle[0].fields = cycle;
    REQUIRE(refuses_headers(client, cycle, "too deeply"));
    REQUIRE_OK(send_text(client, "jobs", "the client still works"));
}
