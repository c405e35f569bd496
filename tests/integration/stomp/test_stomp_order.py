"""An ACK depends on the SEND before it, and a subscription on its permissions."""

from leveret_broker import main, needs_own_broker
from polling import await_true
from raw_stomp import encode
from stomp_case import StompCase

JOBS = {"destination": "/queue/jobs"}


@needs_own_broker
class Order(StompCase):
    def test_a_job_comes_back_if_its_result_is_refused(self):
        self.does(self.client(), "SEND", JOBS, b"job")
        for destination in ("/exchange/missing/key", "/no-such-kind/results"):
            with self.subTest(destination):
                worker = self.client()
                worker.send("SUBSCRIBE", {"id": "0", "ack": "client", **JOBS})
                job = worker.read()
                worker.write(encode("SEND", {"destination": destination}) +
                             encode("ACK", {"id": job.headers["ack"]}))
                self.assertEqual("ERROR", worker.read().command)
                self.assertIsNone(worker.read())
                await_true(lambda: self.ready("jobs") == 1)

    def test_a_subscription_ends_with_the_permission_for_its_topic(self):
        self.add_user("ann")
        channel = self.connect().channel()
        readers = []
        for topic, headers in (("salaries", {}), ("salaries", {"x-queue-name": "own"}),
                               ("salaries", {"x-queue-name": "kept", "durable": "true",
                                             "auto-delete": "false"}),
                               ("news", {"x-queue-name": "news"})):
            readers.append(self.client(login="ann", passcode="pw"))
            self.does(readers[-1], "SUBSCRIBE",
                      {"id": "0", "destination": f"/topic/{topic}", **headers})
        # A binding that another user has made is not part of the subscription.
        channel.queue_bind("news", "amq.topic", "bulletin")
        self.done(201, "PUT", "/topic-permissions/%2F/ann",
                  {"exchange": "amq.topic", "write": ".*", "read": "^news"})
        self.does(self.client(), "SEND", {"destination": "/topic/salaries"})
        self.does(self.client(), "SEND", {"destination": "/topic/bulletin"}, b"hello")
        self.assertEqual(b"hello", readers.pop().read().body)
        for reader in readers:
            self.fails(reader.read(), "access_refused")


if __name__ == "__main__":
    main()
