// Runs the cases of c_client_cases.c, and tests the ways to connect from C.
#include "tests/broker/app/library/c_client_cases.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

void report_c_failure(const char* file, int line, const char* condition) {
    ADD_FAILURE_AT(file, line) << condition << "\nlast error: " << leveret_last_error();
}

namespace {

using OwnedCBroker = std::unique_ptr<leveret_broker, decltype(&leveret_stop)>;

class CClient : public testing::Test {
protected:
    void SetUp() override {
        ASSERT_EQ(leveret_connect(broker.get(), nullptr, &client), LEVERET_OK);
        ASSERT_EQ(leveret_declare_queue(client, "jobs", 0, nullptr, nullptr), LEVERET_OK);
    }
    void TearDown() override { leveret_close(client); }

    OwnedCBroker broker{leveret_start(nullptr, nullptr, 0), leveret_stop};
    leveret_client* client = nullptr;
};

TEST_F(CClient, KeepsPropertiesAndHeaders) { check_properties_and_headers(client); }
TEST_F(CClient, AcksRejectsRequeuesAndDrops) { check_settlement(client); }
TEST_F(CClient, DeclaresBindsAndDeletes) { check_topology(client); }
TEST_F(CClient, CallsHandlersAndCallbacks) { check_consumer_and_callbacks(client); }
TEST_F(CClient, ReadsAStreamFromAnOffset) { check_stream(client); }
TEST_F(CClient, CommitsAndRollsBack) { check_transactions(client); }
TEST_F(CClient, TakesTypedOptions) { check_typed_options(client); }
TEST_F(CClient, RequestsAndReplies) { check_requests(client); }
TEST_F(CClient, RefusesWrongArguments) { check_wrong_arguments(client); }

TEST_F(CClient, ConnectsToAUrl) {
    const char* const url = leveret_url(broker.get());
    leveret_client* remote = nullptr;
    ASSERT_EQ(leveret_connect_urls(&url, 1, nullptr, &remote), LEVERET_OK);
    check_properties_and_headers(remote);
    EXPECT_EQ(leveret_close(remote), LEVERET_OK);
}

TEST_F(CClient, ConnectsToATestBroker) {
    const OwnedCBroker kit(leveret_test_start(nullptr, nullptr, 0), leveret_stop);
    leveret_client* other = nullptr;
    ASSERT_EQ(leveret_connect(kit.get(), nullptr, &other), LEVERET_OK);
    EXPECT_EQ(leveret_queue_info(other, "jobs", nullptr), LEVERET_NOT_FOUND);
    EXPECT_EQ(leveret_close(other), LEVERET_OK);
}

TEST_F(CClient, AFailedConnectLeavesNoClient) {
    const leveret_client_options options{.vhost = "absent"};
    leveret_client* other = client;
    EXPECT_NE(leveret_connect(broker.get(), &options, &other), LEVERET_OK);
    EXPECT_EQ(other, nullptr);
}

TEST_F(CClient, LooksInsideItsBroker) {
    EXPECT_FALSE(leveret_is_durable(broker.get()));
    EXPECT_EQ(leveret_backup(broker.get(), "anywhere"), LEVERET_INVALID);
    const leveret_field limit[]{{.name = "max-length", .type = LEVERET_INTEGER, .integer = 1}, {}};
    const leveret_policy policy{.name = "cap", .pattern = "jobs", .definition = limit};
    ASSERT_EQ(leveret_set_policy(broker.get(), &policy), LEVERET_OK);
    for (const char* const body : {"1", "2"}) {
        const leveret_message message{.routing_key = "jobs", .body = body, .size = 1};
        ASSERT_EQ(leveret_publish(client, &message), LEVERET_OK);
    }
    std::string seen;
    const auto note_queue = [](void* text, const leveret_queue_status* queue) {
        *static_cast<std::string*>(text) += queue->name + std::to_string(queue->ready);
    };
    const auto note_body = [](void* text, const leveret_message* message) {
        static_cast<std::string*>(text)->append(
            static_cast<const char*>(message->body), message->size);
    };
    EXPECT_EQ(leveret_list_queues(broker.get(), note_queue, &seen), LEVERET_OK);
    EXPECT_EQ(leveret_peek(broker.get(), "jobs", 5, note_body, &seen), LEVERET_OK);
    EXPECT_EQ(seen, "jobs12");
    std::uint64_t left = 0;
    EXPECT_EQ(leveret_retry_messages(broker.get(), "jobs", 0, nullptr, &left), LEVERET_OK);
    EXPECT_EQ(left, 1u);
}

TEST_F(CClient, ConnectsInTheBackgroundRetriesLaterAndStops) {
    const char* const url = leveret_url(broker.get());
    leveret_client* remote = nullptr;
    ASSERT_EQ(
        leveret_connect_in_background(&url, 1, nullptr, nullptr, nullptr, &remote), LEVERET_OK);
    const leveret_message message{.routing_key = "jobs"};
    EXPECT_EQ(leveret_publish(remote, &message), LEVERET_OK);
    for (const std::uint32_t attempt : {1u, 2u}) {
        leveret_delivery* job = nullptr;
        EXPECT_EQ(leveret_get(remote, "jobs", 60'000, &job), LEVERET_OK);
        EXPECT_EQ(job ? leveret_delivery_attempts(job) : 0, attempt);
        EXPECT_TRUE(leveret_requeue_after(job, 1));
    }
    EXPECT_EQ(leveret_stop_client(remote, 60'000), LEVERET_OK);
    EXPECT_EQ(leveret_publish(remote, &message), LEVERET_CLOSED);
    leveret_close(remote);
}

TEST_F(CClient, OutlivesItsBroker) {
    broker.reset();
    EXPECT_NE(leveret_queue_info(client, "jobs", nullptr), LEVERET_OK);
}

}  // namespace
