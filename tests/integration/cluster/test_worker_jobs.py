"""A cluster loses neither a worker's job, nor its result, nor the next job with the same ID."""

import socket
import time

import pika

import leveret_broker
from cluster_nodes import OperateCase, connect, hang_up, suspended
from file_faults import ctl
from leveret_broker import LEVERET, needs_own_broker, spawn
from link_peers import depth
from polling import await_true, eventually
from raw_amqp import (FRAME_BODY, FRAME_HEADER, RawConnection, frame, method, publish_bytes,
                      short_string, table)

WITH_ID = pika.BasicProperties(delivery_mode=2, headers={"x-deduplication-header": "nightly"})
DEDUPLICATING = {"x-message-deduplication": True}
HOLDS_ONE = {"x-max-length": 1, "x-overflow": "reject-publish"}
CLASSIC = {"x-queue-type": "classic"}
RESULT = publish_bytes("", "results", b"result")
COMMIT = method(1, 90, 20)


def publish_with_id(queue, body):
    return (method(1, 60, 40, b"\0\0\0" + short_string(queue) + b"\0")
            + pika.frame.Header(1, len(body), WITH_ID).marshal() + frame(FRAME_BODY, 1, body))


def await_earlier_frames(raw):
    """Opens a second channel, which gets its reply even if the first one waits."""
    raw.send(method(2, 20, 10, b"\0"))
    while raw.read_frame().channel != 2:
        pass


class JobsCase(OperateCase):
    def start(self, replicate="quorum", **options):
        self.group = self.cluster(replicate=replicate, **options)
        return self.group.nodes

    def channel(self, node):
        connection = connect(node)
        self.addCleanup(hang_up, connection)
        channel = connection.channel()
        channel.confirm_delivery()
        return channel

    def raw(self, node):
        raw = RawConnection(node.broker.host_port)
        self.addCleanup(raw.socket.close)
        return raw

    def declare(self, leader, queue, arguments=None, *bodies):
        channel = self.channel(leader)
        channel.queue_declare(queue, durable=True,
                              arguments={"x-queue-type": "quorum", **(arguments or {})})
        self.ctl(leader, "await_online_quorum_plus_one")
        for body in bodies:
            channel.basic_publish("", queue, body, WITH_ID)

    def recover(self, survivor, lost):
        for node in lost:
            node.broker.kill()
        await_true(lambda: ctl(survivor.data, "recover_cluster").returncode == 0, survivor.log, 0.5)
        await_true(lambda: survivor.broker.starts == 2, survivor.log)

    def assert_delivered(self, node, queue, body):
        deliveries = self.channel(node).consume(queue, auto_ack=True, inactivity_timeout=60)
        self.assertIn(body, iter(lambda: next(deliveries)[2], None))


@needs_own_broker
class Successors(JobsCase):
    def test_a_chain_of_jobs_continues_after_a_failover(self):
        leader, other, _ = self.start()
        self.declare(leader, "jobs", DEDUPLICATING, b"0")
        self.declare(leader, "probe")
        worker = self.channel(other)
        job = worker.basic_get("jobs")[0]
        with suspended(leader):
            # This confirm can only come from a new leader.
            self.channel(other).basic_publish("", "probe", b"")
            # The ack is delayed only after the new leader has taken over the delivery.
            time.sleep(0.5)
            for successor in b"1", b"2", b"3":
                worker.basic_ack(job.delivery_tag)
                worker.basic_publish("", "jobs", successor, WITH_ID)
                job, _, body = worker.basic_get("jobs")
                if body == b"0":  # A failover may repeat the first job.
                    worker.basic_ack(job.delivery_tag)
                    job, _, body = worker.basic_get("jobs")
                self.assertEqual(successor, body)

    def test_a_chain_that_a_lost_worker_has_forked_merges_again(self):
        leader, other, _ = self.start()
        self.declare(leader, "jobs", DEDUPLICATING, b"first")
        lost, worker = self.raw(other), self.channel(other).connection.channel()
        lost.call(90, 10, b"", 11)
        lost.qos(1)
        lost.consume("jobs")
        lost.ack(lost.read_delivery().tag)
        with suspended(leader):
            lost.send(publish_with_id("jobs", b"next") + COMMIT)
            lost.socket.shutdown(socket.SHUT_WR)
            lost.socket.recv(1)
        eventually(lambda: worker.queue_declare("jobs", passive=True).method,
                   lambda queue: queue.consumer_count == 0)
        worker.tx_select()

        def run_job():
            worker.basic_ack(eventually(lambda: worker.basic_get("jobs")[0]).delivery_tag)
            worker.basic_publish("", "jobs", b"next", WITH_ID)
            worker.tx_commit()
            return depth(worker, "jobs")

        eventually(run_job, lambda waiting: waiting == 1)

    def test_a_dead_letter_in_transit_does_not_suppress_the_next_job(self):
        leader, other, _ = self.start()
        self.declare(other, "dead")
        self.declare(leader, "jobs", {**DEDUPLICATING, "x-dead-letter-exchange": "",
                                      "x-dead-letter-routing-key": "dead"}, b"first")
        worker = self.channel(leader)
        with suspended(other):
            worker.basic_reject(worker.basic_get("jobs")[0].delivery_tag, requeue=False)
            worker.basic_publish("", "jobs", b"next", WITH_ID)
        self.assert_delivered(leader, "jobs", b"next")

    def test_an_ack_that_waits_in_its_channel_frees_the_id(self):
        leader, other, _ = self.start()
        self.declare(other, "log")
        self.declare(leader, "jobs", DEDUPLICATING, b"first")
        worker, publisher = self.raw(leader), self.channel(leader)
        worker.qos(1)
        worker.consume("jobs")
        job = worker.read_delivery()
        with suspended(other):
            # This passive declaration waits for the leader of its queue.
            worker.send(method(1, 50, 10, b"\0\0" + short_string("log") + b"\1" + table([])))
            worker.ack(job.tag)
            await_earlier_frames(worker)
            publisher.basic_publish("", "jobs", b"next", WITH_ID)
        worker.close()
        self.assert_delivered(leader, "jobs", b"next")

    def test_a_recovered_cluster_deduplicates_for_its_first_client(self):
        survivor, *lost = self.start()
        self.declare(survivor, "jobs", DEDUPLICATING, b"job")
        self.recover(survivor, lost)
        publisher = self.channel(survivor)
        publisher.basic_publish("", "jobs", b"job", WITH_ID)
        self.assertEqual(1, depth(publisher, "jobs"))

    def test_a_deposed_leader_does_not_take_a_new_job_for_a_duplicate(self):
        leader, other, _ = self.start(relayed=True)
        self.declare(leader, "jobs", DEDUPLICATING, b"first")
        publisher = self.raw(leader)
        publisher.confirm_select()
        with suspended(leader):
            # The leader must not find news of the election in its sockets when it wakes.
            for relay in self.group.relays:
                relay.cut()
            worker = self.channel(other)
            worker.basic_ack(next(worker.consume("jobs"))[0].delivery_tag)
            worker.connection.close()
            publisher.send(publish_with_id("jobs", b"next"))
        publisher.expect(60, 80)
        self.assert_delivered(other, "jobs", b"next")


@needs_own_broker
class Transactions(JobsCase):
    def work(self, node, result=RESULT):
        """Gets a job, and returns a client that has yet to commit its ack and its result."""
        worker = self.raw(node)
        worker.call(90, 10, b"", 11)
        worker.call(60, 70, b"\0\0" + short_string("jobs") + b"\0", 71)
        self.assertEqual([FRAME_HEADER, FRAME_BODY], [worker.read_frame().type for _ in range(2)])
        worker.send(result)
        worker.ack(1)
        return worker

    def assert_job_or_result(self, node):
        if self.channel(node).basic_get("results")[2] != b"result":
            self.assert_delivered(node, "jobs", b"job")

    def test_the_ack_of_a_get_waits_for_a_result_in_another_shard(self):
        leader, other, survivor = self.start()
        self.declare(other, "results")
        self.declare(leader, "jobs", {}, b"job")
        worker, witness = self.work(leader), self.channel(leader)
        with suspended(other):
            worker.send(COMMIT)
            await_earlier_frames(worker)
            # An ack that has not waited is committed together with this message.
            witness.basic_publish("", "jobs", b"later")
            leader.broker.kill()
            other.broker.kill()
        self.group.start([other])
        other.await_ready()
        self.assert_job_or_result(survivor)

    def test_the_job_stays_if_the_next_leader_rejects_the_result(self):
        leader, other, _ = self.start(relayed=True)
        self.declare(leader, "results", HOLDS_ONE)
        self.declare(leader, "jobs", {}, b"job")
        worker = self.work(leader)
        await_earlier_frames(worker)
        with suspended(leader):
            for relay in self.group.relays:
                relay.cut()
            self.channel(other).basic_publish("", "results", b"other")
            worker.send(COMMIT)
        worker.read_frame()
        worker.socket.close()
        self.assert_job_or_result(other)

    def test_a_rejected_commit_keeps_a_job_with_an_id_in_a_recovered_cluster(self):
        """A recovered cluster begins at a low feature level, like one with an old member."""
        survivor, *lost = self.start()
        self.declare(survivor, "results", HOLDS_ONE, b"other")
        self.declare(survivor, "jobs", DEDUPLICATING, b"job")
        self.recover(survivor, lost)
        # The result has the job's ID, but goes to another queue, and so is not its successor.
        worker = self.work(survivor, publish_with_id("results", b"result"))
        worker.send(COMMIT)
        worker.read_frame()
        worker.socket.close()
        self.assert_job_or_result(survivor)


@needs_own_broker
class Moves(JobsCase):
    def test_a_job_returns_if_the_target_is_deleted_while_its_node_hangs(self):
        source = self.start()[0]
        target = self.others(self.group, source, self.leader(self.group))[0]
        self.channel(target).queue_declare("target", durable=True)
        self.declare(source, "jobs", {}, b"job")
        witness = self.raw(source)
        witness.message_count("target")
        with suspended(target):
            move = self.enterContext(spawn(
                [LEVERET, "ctl", "--data-dir", source.data, "move_messages", "jobs", "target"]))
            self.addCleanup(move.kill)
            await_true(lambda: witness.message_count("jobs") == 0 or move.poll() is not None,
                       source.log)
            await_true(lambda: ctl(source.data, "delete_queue", "target").returncode == 0,
                       source.log)
        self.assert_delivered(source, "jobs", b"job")


@needs_own_broker
class Partitions(JobsCase):
    settings = ("vm_memory_high_watermark.absolute=128MiB",)

    def setUp(self):
        super().setUp()
        self.group = self.cluster(replicate="durable", relayed=True)

    def cut_peer_connections(self):
        """Keeps a suspended node from finding news of the others in its sockets when it wakes."""
        for relay in self.group.relays:
            relay.cut()

    def test_a_deposed_leader_does_not_delete_a_new_job_with_if_empty(self):
        leader, other, _ = self.group.nodes
        self.declare(leader, "jobs", CLASSIC)
        client = self.raw(leader)
        with suspended(leader):
            self.cut_peer_connections()
            self.channel(other).basic_publish("", "jobs", b"job", WITH_ID)
            deletion = pika.spec.Queue.Delete(queue="jobs", if_empty=True)
            client.send(pika.frame.Method(1, deletion).marshal())
        client.expect(20, 40)
        self.assert_delivered(other, "jobs", b"job")

    def test_a_deposed_leader_does_not_expire_a_queue_in_use(self):
        leader, other, _ = self.group.nodes
        self.declare(leader, "probe")
        declaration = {"queue": "jobs", "durable": True, "arguments": {"x-expires": 3000}}
        client, worker = self.channel(leader), self.raw(other)
        client.queue_declare(**declaration)
        expired_at = time.monotonic() + 3.2
        with suspended(leader):
            self.cut_peer_connections()
            producer = self.channel(other)
            producer.basic_publish("", "probe", b"")
            # On a very busy machine the queue has rightly expired, and this creates it again.
            worker.send(pika.frame.Method(
                1, pika.spec.Queue.Declare(nowait=True, **declaration)).marshal())
            worker.consume("jobs")
            time.sleep(max(0, expired_at - time.monotonic()))  # A suspended node shows no event.
        # This change commits after any deletion that the node has proposed.
        client.exchange_declare("later", durable=True)
        client.basic_publish("", "jobs", b"job", WITH_ID, mandatory=True)
        self.assertEqual(b"job", worker.read_delivery().body)

    def test_late_acks_find_their_requeued_jobs_beside_a_backlog(self):
        leader, other, _ = self.group.nodes
        self.declare(leader, "jobs", CLASSIC, *[bytes(100_000)] * 15)
        producer, worker = self.channel(leader), self.raw(other)
        # The broker pages out queues in the order of their names.
        producer.queue_declare("unread")
        worker.consume("jobs")
        tags = [worker.read_delivery().tag for _ in range(15)]
        with suspended(other):
            # A failover must requeue the jobs, because an expulsion would end the worker too.
            await_true(lambda: self.cut_peer_connections()
                       or "stopped leading shard" in leader.log(), leader.log)
            worker.ack(tags[-1], multiple=True)
            await_true(lambda: depth(producer, "jobs") == len(tags), leader.log)
            for _ in range(100):
                producer.basic_publish("", "unread", bytes(200_000))
            await_true((leader.data / "scratch").exists, leader.log)
        producer.basic_publish("", "jobs", b"next", WITH_ID)
        self.assertFalse(worker.read_delivery().redelivered)


@needs_own_broker
class Alarms(JobsCase):
    def test_a_result_that_waits_for_a_leader_still_passes_the_alarm(self):
        home, *others = self.start()
        self.declare(others[0], "results")
        producer = self.channel(home)
        producer.queue_declare("jobs", durable=True, arguments=CLASSIC)
        producer.basic_publish("", "jobs", b"one job")
        worker = self.raw(home)
        worker.confirm_select()
        self.ctl(home, "set_disk_free_limit", "1000000GB")
        home.await_log("disk alarm set")
        worker.send(method(1, 60, 70, b"\0\0" + short_string("jobs") + b"\0"))
        worker.expect(60, 71)
        for _ in (FRAME_HEADER, FRAME_BODY):
            worker.read_frame()
        for node in others:
            node.broker.kill()
        await_true(lambda: home.log().count("has ended: ") >= 2, home.log)
        worker.send(RESULT)
        self.group.start(others)
        # The answer is a nack if the election takes too long.
        worker.read_frame()
        self.assertNotIn("is blocked", home.log())


@needs_own_broker
class HeldJobs(JobsCase):
    """A worker holds jobs while their queue gets a new leader."""

    settings = ("vm_memory_high_watermark.absolute=64MiB", "journal.size=4MB")

    def drain(self, channel):
        bodies = iter(lambda: channel.basic_get("jobs", auto_ack=True)[2], None)
        return [int(body) for body in bodies]

    def test_late_acks_do_not_make_a_byte_limit_drop_ready_jobs(self):
        leader, other, _ = self.start()
        jobs = [b"%100000d" % number for number in range(50)]
        self.declare(leader, "jobs", {"x-max-length-bytes": 3_500_000}, *jobs[:20])
        worker = self.channel(other)
        tags = [worker.basic_get("jobs")[0].delivery_tag for _ in range(20)]
        for job in jobs[20:]:
            worker.basic_publish("", "jobs", job, WITH_ID)
        with suspended(leader):
            worker.basic_ack(tags[-1], multiple=True)
            leader.broker.kill()
        worker.basic_publish("", "jobs", b"50", WITH_ID)
        self.assertLessEqual(set(range(20, 51)), set(self.drain(worker)))

    def test_a_held_job_is_not_paged_in_with_the_ready_ones(self):
        leader, other, _ = self.start("durable")
        jobs = [b"%10000d" % number for number in range(100)]
        self.declare(leader, "jobs", {**CLASSIC, "x-max-length": 100_000}, *jobs[:60])
        client, worker = self.channel(other), self.channel(leader)
        # The claim of this job makes the new leader read the whole queue.
        client.basic_get("jobs")
        tags = [worker.basic_get("jobs")[0].delivery_tag for _ in range(29)]
        for _ in range(20):
            worker.basic_get("jobs")
        # The held jobs now lie between ready ones.
        worker.basic_nack(tags[-1], multiple=True)
        eventually(lambda: depth(worker, "jobs"), lambda ready: ready >= 39)
        with suspended(leader):
            client.basic_publish("", "jobs", jobs[60], WITH_ID)
            # This get returns only after that read.
            client.basic_nack(eventually(lambda: client.basic_get("jobs")[0]).delivery_tag)
        # The old leader claims its worker's jobs before it forwards these publishes.
        for job in jobs[61:]:
            worker.basic_publish("", "jobs", job, WITH_ID)
        # This backlog makes the new leader retire its journal and page out the jobs.
        producer = self.channel(self.queue_leader(self.group, "jobs"))
        producer.queue_declare("unread", durable=True)
        for _ in range(70):
            producer.basic_publish("", "unread", bytes(200_000), WITH_ID)
        self.assertLessEqual({*range(1, 30), *range(50, 100)}, set(self.drain(client)))


if __name__ == "__main__":
    leveret_broker.main()
