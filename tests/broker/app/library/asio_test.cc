// Tests leveret/asio.h with coroutines and callbacks on an io_context of the test.
#include "leveret/asio.h"

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <gtest/gtest.h>

#include <exception>
#include <thread>

namespace {

namespace net = boost::asio;

class AsioClient : public testing::Test {
protected:
    AsioClient() { client.declare_queue("jobs").value(); }

    void run(net::awaitable<void> coroutine) {
        net::co_spawn(context, std::move(coroutine), [](const std::exception_ptr& failure) {
            if (failure) std::rethrow_exception(failure);
        });
        context.run();
    }
    /// Returns a handler that stores the code of its error.
    auto store_error(std::optional<leveret::ErrorCode>& code) {
        return net::bind_executor(
            context, [&code](const auto& result) { code = result.error().code; });
    }

    net::io_context context;
    leveret::Broker broker = leveret::Broker::start({.listen = false}).value();
    leveret::Client client = broker.connect().value();
    const leveret::Message job{.routing_key = "jobs", .body = "job 17"};
};

net::awaitable<void> publish_and_get(
    leveret::Client& client, leveret::Message job, std::string& body) {
    const std::thread::id thread = std::this_thread::get_id();
    (co_await leveret::async_publish(client, std::move(job), net::use_awaitable)).value();
    EXPECT_EQ(std::this_thread::get_id(), thread);
    auto got =
        co_await leveret::async_get(client, "jobs", std::chrono::minutes(1), net::use_awaitable);
    EXPECT_EQ(std::this_thread::get_id(), thread);
    body = got.value().value().body();
    EXPECT_TRUE(got.value()->ack());
}

TEST_F(AsioClient, ACoroutinePublishesAndGetsOnItsOwnThread) {
    std::string body;
    run(publish_and_get(client, job, body));
    EXPECT_EQ(body, "job 17");
}

net::awaitable<void> receive_three(leveret::AsyncConsumer& jobs, std::string& bodies) {
    for (int i = 0; i < 3; ++i) {
        leveret::Delivery delivery = (co_await jobs.async_receive(net::use_awaitable)).value();
        bodies += delivery.body();
        delivery.ack();
    }
}

TEST_F(AsioClient, ACoroutineReceivesInOrder) {
    for (const char* const body : {"1", "2", "3"})
        client.publish({.routing_key = "jobs", .body = body}).value();
    auto jobs = leveret::AsyncConsumer::start(client, "jobs", {.prefetch = 2}).value();
    std::string bodies;
    run(receive_three(jobs, bodies));
    EXPECT_EQ(bodies, "123");
}

TEST_F(AsioClient, WhatWasNotReceivedDoesNotCountAsDelivered) {
    for (const char* const body : {"1", "2", "3", "4"})
        client.publish({.routing_key = "jobs", .body = body}).value();
    auto jobs = leveret::AsyncConsumer::start(client, "jobs").value();
    std::string bodies;
    run(receive_three(jobs, bodies));
    jobs.cancel();
    const auto left = client.get("jobs", std::chrono::minutes(1)).value();
    EXPECT_TRUE(left && left->body() == "4" && !left->redelivered());
}

TEST_F(AsioClient, AHandlerNeverRunsWithinTheCall) {
    client.close().value();
    std::optional<leveret::ErrorCode> code;
    leveret::async_publish(client, job, store_error(code));
    EXPECT_FALSE(code);
    context.run();
    EXPECT_EQ(code, leveret::ErrorCode::closed);
}

TEST_F(AsioClient, ASignalCancelsOneReceiveAndLosesNothing) {
    auto jobs = leveret::AsyncConsumer::start(client, "jobs").value();
    net::cancellation_signal signal;
    std::optional<leveret::ErrorCode> code;
    jobs.async_receive(net::bind_cancellation_slot(signal.slot(), store_error(code)));
    signal.emit(net::cancellation_type::terminal);
    context.run();
    context.restart();

    for (int i = 0; i < 3; ++i) client.publish({.routing_key = "jobs", .body = "x"}).value();
    std::string bodies;
    run(receive_three(jobs, bodies));
    EXPECT_EQ(code, leveret::ErrorCode::cancelled);
    EXPECT_EQ(bodies, "xxx");
}

TEST_F(AsioClient, CancelEndsEveryReceive) {
    auto jobs = leveret::AsyncConsumer::start(client, "jobs").value();
    std::optional<leveret::ErrorCode> before;
    std::optional<leveret::ErrorCode> after;
    jobs.async_receive(store_error(before));
    jobs.cancel();
    jobs.async_receive(store_error(after));
    context.run();
    EXPECT_EQ(before, leveret::ErrorCode::closed);
    EXPECT_EQ(after, leveret::ErrorCode::closed);
}

TEST_F(AsioClient, TheEndOfTheClientOrTheBrokerEndsEveryReceive) {
    auto other = broker.connect().value();
    auto jobs = leveret::AsyncConsumer::start(client, "jobs").value();
    auto others = leveret::AsyncConsumer::start(other, "jobs").value();
    std::optional<leveret::ErrorCode> closed;
    std::optional<leveret::ErrorCode> stopped;
    jobs.async_receive(store_error(closed));
    others.async_receive(store_error(stopped));
    client.close().value();
    context.run_one();
    EXPECT_EQ(closed, leveret::ErrorCode::closed);
    broker.stop();
    context.run();
    EXPECT_EQ(stopped, leveret::ErrorCode::closed);
}

net::awaitable<void> move_one_job(leveret::Client& client) {
    const auto await = [](auto call) {
        return leveret::async(std::move(call), net::use_awaitable);
    };
    (co_await await(client.async_declare_queue("done"))).value();
    const leveret::ConsumeOptions options{.transactional = true};
    auto jobs =
        (co_await await(leveret::AsyncConsumer::async_start(client, "jobs", options))).value();
    leveret::Delivery job = (co_await jobs.async_receive(net::use_awaitable)).value();
    leveret::Transaction step = client.transaction();
    step.publish({.routing_key = "done", .body = job.body()});
    step.ack(std::move(job));
    (co_await await(step.async_commit())).value();
    (co_await await(jobs.async_cancel())).value();
    (co_await await(client.async_close())).value();
}

TEST_F(AsioClient, ACoroutineDeclaresCommitsAndClosesWithoutBlocking) {
    client.publish(job).value();
    auto other = broker.connect({.executor = leveret::post_to(context.get_executor())}).value();
    run(move_one_job(other));
    EXPECT_EQ(broker.peek("done")->at(0).body, "job 17");
    EXPECT_EQ(client.queue_info("jobs")->messages, 0u);
}

TEST_F(AsioClient, ASignalCancelsAnyCall) {
    net::cancellation_signal signal;
    std::optional<leveret::ErrorCode> code;
    leveret::async(
        client.async_request(job, std::chrono::hours(1)),
        net::bind_cancellation_slot(signal.slot(), store_error(code)));
    signal.emit(net::cancellation_type::terminal);
    context.run();
    EXPECT_EQ(code, leveret::ErrorCode::cancelled);
}

TEST_F(AsioClient, HandlersRunOnTheHostsExecutor) {
    auto other = broker.connect({.executor = leveret::post_to(context.get_executor())}).value();
    std::thread::id thread;
    const auto handler = [&](leveret::Delivery delivery) {
        thread = std::this_thread::get_id();
        delivery.ack();
    };
    const auto consumer = other.consume("jobs", {}, handler).value();
    client.publish(job).value();
    const auto work = net::make_work_guard(context);
    while (thread == std::thread::id()) context.run_one();
    EXPECT_EQ(thread, std::this_thread::get_id());
}

}  // namespace
