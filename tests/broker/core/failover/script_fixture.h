// ScriptTest: a cluster in which a client ends while its script with no-wait has yet to run.
#pragma once

#include "tests/broker/core/failover/failover_fixture.h"

namespace lvt::broker {

inline amqp::QueueDeclare declaration_of(Bytes queue) {
    return {.queue = std::move(queue), .durable = true, .no_wait = true};
}

inline amqp::QueueBind binding_of(Bytes queue, Bytes exchange, Bytes key) {
    return {
        .queue = std::move(queue),
        .exchange = std::move(exchange),
        .routing_key = std::move(key),
        .no_wait = true};
}

/// Node 1 leads "jobs", which has one message, and the empty queues "0" to "19".
class ScriptTest : public FailoverTest {
protected:
    ScriptTest() {
        for (const Bytes& name : names) client.declare_queue(1, name);
        client.declare_queue(1, "jobs");
        client.publish(1, "", "jobs", "old");
        pass(300);
    }
    /// Defers the next commands behind a forwarded purge, and keeps node 1 from applying changes.
    void begin_script() {
        nodes.stall(0, 1);
        nodes.hold_metadata(1, true);
        client.send(1, amqp::QueuePurge{.queue = "q", .no_wait = true});
    }
    void purge_and_close() {
        client.send(1, amqp::QueuePurge{.queue = "jobs", .no_wait = true});
        client.send(0, amqp::ConnectionClose{});
        pass(100);
    }
    void end_script() {
        nodes.unstall_all();
        nodes.hold_metadata(1, false);
        pass(1000);
    }
    /// Ends the script with a purge and an exit. The job of the next program must survive that purge.
    void expect_purge_at_exit() {
        purge_and_close();
        client.drop();
        pass(100);
        nodes.client(1).publish(1, "", "jobs", "new");
        pass(100);
        end_script();
        EXPECT_EQ(rest("jobs"), std::vector<Bytes>{"new"});
    }
    void delete_all(bool if_empty) {
        for (const Bytes& name : names)
            client.send(1, amqp::QueueDelete{.queue = name, .if_empty = if_empty, .no_wait = true});
    }
    /// Closes behind a declaration and a publish, just after another client has sent its own.
    template <class Declare>
    void race(const Declare& own, const Declare& rival, ByteView exchange) {
        begin_script();
        client.send(1, own);
        client.publish(1, exchange, "new", "job");
        client.send(0, amqp::ConnectionClose{});
        nodes.client(1).send(1, rival);
        pass(100);
        nodes.unstall_all();
        pass(100);
        end_script();
    }
    /// Begins a script with a declaration that node 0 will send back, because node 1 has yet to
    /// learn that its queue is deleted.
    void begin_with_stale_declaration() {
        home.declare_queue(1, "gone");
        nodes.stall(0, 1);
        nodes.hold_metadata(1, true);
        nodes.client(0).send(1, amqp::QueueDelete{.queue = "gone"});
        pass(100);
        client.send(1, declaration_of("gone"));
    }
    /// The change keeps the close waiting until the first answer of node 0 has arrived.
    void exit_behind_change() {
        client.send(1, amqp::ExchangeDeclare{.exchange = "x", .type = "direct", .no_wait = true});
        nodes.run();
        client.drop();
        pass(100);
    }
    void limit_queues(std::int64_t most) {
        nodes.node(1).begin(
            ChangeDefinitions{
                {PutLimits{false, "/", amqp::Table().add_long("max-queues", most)}}, {}});
        pass(100);
    }
    bool is_purged() { return entry(1, "jobs").here->order.ready() == 0; }
    bool exists(ByteView queue) {
        return nodes.node(2).core().topology().find_vhost("/")->find_queue(queue) != nullptr;
    }

    const std::vector<Bytes> names = numbers(0, 20);
};

}  // namespace lvt::broker
