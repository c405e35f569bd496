// Runs the cases of c_client_cases.c, and tests the ways to connect from C.
#include "tests/broker/app/library/c_client_cases.h"

#include <gtest/gtest.h>

#include <memory>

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

TEST_F(CClient, OutlivesItsBroker) {
    broker.reset();
    EXPECT_NE(leveret_queue_info(client, "jobs", nullptr), LEVERET_OK);
}

}  // namespace
