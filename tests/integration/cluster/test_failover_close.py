"""What close-ok means to a client without confirms while nodes work, hang or are lost."""

import signal

import pika
from pika.frame import Method
from pika.spec import Connection, Queue

import leveret_broker
from cluster_nodes import OperateCase, connect, hang_up
from leveret_broker import needs_own_broker
from polling import await_true
from raw_amqp import RawConnection, publish_bytes


@needs_own_broker
class FailoverCloseTest(OperateCase):
    def channel(self, node):
        connection = connect(node)
        self.addCleanup(hang_up, connection)
        return connection.channel()

    def test_a_leader_that_hung_retries_the_publishes_of_its_clients(self):
        leader, other, _ = self.cluster(replicate="durable").nodes
        publisher = self.channel(leader)
        publisher.queue_declare("q", durable=True)
        witness = self.channel(other)
        witness.confirm_delivery()
        witness.basic_publish("", "q", b"before")
        leveret_broker.suspend(leader.broker.process)
        try:
            # This confirm can only come from a new leader.
            witness.basic_publish("", "q", b"during")
            bodies = [str(number).encode() for number in range(50)]
            for number, body in enumerate(bodies):
                mode = pika.BasicProperties(delivery_mode=1 + number % 2)
                publisher.basic_publish("", "q", body, mode)
        finally:
            leader.broker.process.send_signal(signal.SIGCONT)
        publisher.connection.close()
        stored = list(iter(lambda: witness.basic_get("q", auto_ack=True)[2], None))
        self.assertEqual([b"before", b"during", *bodies], stored)

    def test_a_publish_to_a_lost_node_denies_close_ok(self):
        home, other, _ = self.cluster(replicate="none").nodes
        self.channel(home).queue_declare("q", durable=True)
        publisher = self.channel(other)
        await_true(lambda: "q" in self.ctl(other, "-q", "list_queues", "name").split(), other.log)
        home.broker.kill()
        publisher.basic_publish("", "q", b"lost", pika.BasicProperties(delivery_mode=2))
        with self.assertRaises(pika.exceptions.ConnectionClosedByBroker) as raised:
            publisher.close()
        self.assertEqual(320, raised.exception.reply_code)
        self.assertIn("may not have been stored", raised.exception.reply_text)

    def test_a_close_runs_a_publish_only_after_the_binding_before_it(self):
        group = self.cluster(size=2)
        group.await_streams()
        home, other = group.nodes
        witness = self.channel(home)
        witness.queue_declare("q", durable=True)
        client = RawConnection(other.broker.host_port)
        self.addCleanup(client.socket.close)
        client.declare_queue("q")
        # The close arrives while the declaration waits for the queue's node.
        client.send(Method(1, Queue.Declare(queue="q", durable=True, nowait=True)).marshal()
                    + Method(1, Queue.Bind(queue="q", exchange="amq.fanout", nowait=True)).marshal()
                    + publish_bytes("amq.fanout", "", b"result")
                    + Method(0, Connection.Close(200, "", 0, 0)).marshal())
        client.expect(10, 51)
        self.assertEqual(b"result", witness.basic_get("q")[2])


if __name__ == "__main__":
    leveret_broker.main()
