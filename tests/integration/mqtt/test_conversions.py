"""What 0.4.0 and 0.5.0 have stored in queues of their own is converted at the first start."""

import released
from leveret_broker import main, needs_own_broker
from mqtt_case import MqttCase
from polling import await_true

CONTENT_TYPE = 3
LASTING = {"session-expiry": 86400}
WILL_DELAY_S = 3600
WEEK_MS = 7 * 24 * 3600 * 1000


class OldDataCase(MqttCase):
    downtime_s = 0

    def new_broker(self):
        self.written_s = released.Release("85e4485").unpack("conversions", self.directory / "data")
        self.broker_env = released.clock_at(self.written_s + self.downtime_s, self.directory)
        return super().new_broker()


@needs_own_broker
class Conversions(OldDataCase):
    def test_a_waiting_will_gets_its_record_and_a_users_queue_stays(self):
        await_true(lambda: not {"mqtt-will-away", "mqtt-will-back"} & set(self.queues()))
        self.assertIn("due_at", self.get("/mqtt/clients/%2F/away")["will"])
        self.disconnect(self.client("back", present=True, clean=False, properties=LASTING))
        self.disconnect(self.client("monitor"))

        self.broker.env = released.clock_at(self.written_s + WILL_DELAY_S, self.directory)
        self.restart_with()
        watcher = self.client("watcher", present=True, clean=False, properties=LASTING)
        will = self.receive(watcher)
        self.assertEqual((b"gone/away", b"away", 1), (will.topic, will.payload, will.qos))
        self.assertIn((CONTENT_TYPE, b"text/plain"), will.properties)
        self.assertIsNone(self.get("/mqtt/clients/%2F/back")["will"])
        self.publish(self.client("other"), "gone/nobody", "last")
        self.assertEqual(b"last", self.receive(watcher).payload)
        self.assertEqual(1, self.queues()["mqtt-will-monitor"]["messages"])

    def test_a_shovels_queue_loses_its_expiry_once(self):
        def expiries():
            return {one["name"]: one["arguments"].get("x-expires") for one in self.get("/queues")
                    if one["name"].startswith("amq.gen-")}

        [(converted, expiry)] = expiries().items()
        self.assertIsNone(expiry)
        with self.connect() as connection:
            arguments = {"x-shovel-name": "elsewhere", "x-expires": WEEK_MS}
            later = connection.channel().queue_declare("", durable=True, arguments=arguments)
        self.restart_with()
        self.assertEqual({converted: None, later.method.queue: WEEK_MS}, expiries())


@needs_own_broker
class LateConversion(OldDataCase):
    downtime_s = WILL_DELAY_S + 5

    def test_a_will_that_is_due_already_is_published_once(self):
        watcher = self.client("watcher", present=True, clean=False, properties=LASTING)
        self.assertEqual({b"away", b"back"}, {self.receive(watcher).payload for _ in range(2)})
        await_true(lambda: self.queues()["mqtt-will-away"]["messages"] == 0)
        self.publish(self.client("other"), "gone/nobody", "last")
        self.assertEqual(b"last", self.receive(watcher).payload)


if __name__ == "__main__":
    main()
