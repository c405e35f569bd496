"""A PUBACK depends on the PUBLISH before it, and a subscription on its permissions."""

import mqtt_wire as wire
from leveret_broker import main, needs_own_broker
from mqtt_case import LASTING, MqttCase
from mqtt_wire import Message
from polling import await_true

NOT_AUTHORIZED = 0x87


@needs_own_broker
class Order(MqttCase):
    durable = True

    def test_a_job_outlasts_a_result_that_an_alarm_blocks(self):
        worker = self.client("worker", properties=LASTING)
        worker.subscribe({"jobs": 1})
        self.publish(self.client("sender"), "jobs", "job")
        self.restart_with("disk_free_limit.absolute=1000000GB")
        await_true(lambda: self.get("/nodes")[0]["disk_free_alarm"])
        resumed = {"clean": False, "present": True, "properties": LASTING}
        worker = self.client("worker", **resumed)
        job = self.receive(worker, acknowledges=False)
        worker.send(worker.publish_bytes(Message("results", "result", 1, False, 9)) +
                    wire.acknowledgement(wire.PUBACK, job.packet_id))
        await_true(lambda: any(one["state"] == "blocked" for one in self.get("/connections")))
        self.restart_with()
        self.assertEqual(b"job", self.receive(self.client("worker", **resumed)).payload)

    def test_a_subscription_ends_with_its_permission(self):
        changes = {"permissions": {"configure": ".*", "write": ".*", "read": "^mqtt-"},
                   "topic-permissions": {"exchange": "amq.topic", "write": ".*", "read": "^news"}}
        sender = self.client("sender")
        for qos, (kind, change) in enumerate(changes.items()):
            with self.subTest(kind):
                self.add_user(kind)
                reader = self.client(kind, login=(kind, "pw"))
                reader.subscribe({"salaries/#": qos})
                status = 204 if kind == "permissions" else 201
                self.done(status, "PUT", f"/{kind}/%2F/{kind}", change)
                self.publish(sender, "salaries/1")
                self.is_closed(reader, NOT_AUTHORIZED)


if __name__ == "__main__":
    main()
