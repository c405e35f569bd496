// Tests how the next leader answers the publishes to a queue that rejects them when it is full.
#include "broker/core/api/queue_names.h"
#include "broker/core/api/tables.h"
#include "tests/broker/core/support/remote_queue_fixture.h"

namespace lvt::broker {
namespace {

/// Node 0 leads the queue, which has room for two messages. Node 1 has the publisher.
class FullQueueFailover : public RemoteQueueTest {
protected:
    FullQueueFailover() {
        amqp::Table arguments;
        arguments.add_long("x-max-length", 2).add_string("x-overflow", "reject-publish");
        declare(nodes.client(0), queue, arguments);
        confirm_mode(publisher);
    }
    void publish(int first, int count) {
        publish_numbers(publisher, queue, first, count);
        nodes.advance(Milliseconds{100});
    }
    /// Lets a consumer at node 2 hold three messages, which leaves the queue empty.
    void hold_three() {
        nodes.client(2).consume(1, queue);
        for (int number = 0; number < 3; ++number) publish(number, 1);
        ASSERT_EQ(confirms(publisher).first, 3U);
    }
    void kill_leader() {
        nodes.crash(0);
        nodes.unstall_all();
        nodes.advance(Milliseconds{2000});
    }

    const Bytes queue = Bytes(kSessionQueuePrefix) + "device";
    SimCluster nodes{replicating_options()};
    SimClient& publisher = nodes.client(1);
};

INSTANTIATE_TEST_SUITE_P(Modes, FullQueueFailover, remote_modes(), name_of_mode);

TEST_P(FullQueueFailover, ACommittedPublishIsConfirmed) {
    hold_three();
    nodes.stall(0, 1);
    publish(3, 1);
    kill_leader();
    publisher.expect<amqp::BasicAck>();
}

TEST_P(FullQueueFailover, ARejectedPublishStaysRejectedBehindACommittedOne) {
    publish(0, 2);
    ASSERT_EQ(confirms(publisher).first, 2U);
    nodes.stall(0, 1);
    publish(2, 1);
    ASSERT_TRUE(nodes.client(2).get(1, queue, true));
    publish(3, 1);
    kill_leader();
    EXPECT_EQ(publisher.expect<amqp::BasicNack>().delivery_tag, 3U);
    EXPECT_EQ(publisher.expect<amqp::BasicAck>().delivery_tag, 4U);
}

TEST_P(FullQueueFailover, TheUnacknowledgedMessagesOfASubscriberDoNotFillItsQueue) {
    hold_three();
    nodes.stall(1, 0);
    publish(3, 1);
    kill_leader();
    publisher.expect<amqp::BasicAck>();
}

}  // namespace
}  // namespace lvt::broker
