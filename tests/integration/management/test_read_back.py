"""What a tool reads from the HTTP API is what it has written, and what the broker does."""

import decimal
import urllib.parse
import urllib.request

import pika

import leveret_broker
from management_api import ManagementCase
from polling import await_true


@leveret_broker.needs_own_broker
class ReadBack(ManagementCase):
    settings = (*ManagementCase.settings, "default_queue_type=quorum",
                "prometheus.tcp.listener=127.0.0.1:0")

    def test_the_location_of_a_binding_names_its_properties_key(self):
        self.done(201, "PUT", "/queues/%2F/q", {})
        between = "/bindings/%2F/e/amq.topic/q/q"
        for key in ("#", "a.*", "a/b", "%23", "~", ""):
            place = self.done(201, "POST", between, {"routing_key": key}).headers["location"]
            name = place.split("/")[1]
            row, = self.get(between)
            self.assertEqual(row["properties_key"], urllib.parse.unquote(name))
            self.done(204, "DELETE", f"{between}/{name}")

    def test_a_virtual_host_shows_and_exports_the_type_that_its_queues_get(self):
        self.done(201, "PUT", "/vhosts/own", {"default_queue_type": "classic"})
        expected = {"/": "quorum", "own": "classic"}
        self.assertEqual(expected,
                         {one["name"]: one["default_queue_type"] for one in self.get("/vhosts")})
        self.assertEqual(expected, {one["name"]: one["metadata"]["default_queue_type"]
                                    for one in self.get("/definitions")["vhosts"]})

    def test_the_export_of_a_virtual_host_returns_to_it(self):
        about = {"description": "Sales", "tags": ["eu"], "default_queue_type": "classic"}
        self.done(201, "PUT", "/vhosts/shop", about)
        self.done(201, "PUT", "/queues/shop/orders", {"durable": True})
        exported = self.get("/definitions/shop")
        self.done(204, "DELETE", "/vhosts/shop")
        self.done(204, "POST", "/definitions", exported)
        self.assertEqual([{"vhost": "shop"}], self.get("/queues?columns=vhost"))
        self.assertEqual(about, self.get("/vhosts/shop")["metadata"])

    def test_a_decimal_header_is_a_number(self):
        channel = self.connect().channel()
        channel.confirm_delivery()
        channel.queue_declare("q")
        channel.basic_publish("", "q", b"", pika.BasicProperties(
            headers={"price": decimal.Decimal("-12.34")}))
        message, = self.done(200, "POST", "/queues/%2F/q/peek", {}).json["messages"]
        self.assertEqual({"price": -12.34}, message["properties"]["headers"])

    def test_the_metrics_name_the_type_of_a_queue(self):
        self.done(201, "PUT", "/queues/%2F/q", {"durable": True})
        with urllib.request.urlopen(f"http://127.0.0.1:{self.broker.ports['prometheus']}"
                                    "/metrics/detailed?family=queue_consumer_count") as answer:
            self.assertIn('rabbitmq_detailed_queue_info{vhost="/",queue="q",'
                          'queue_type="rabbit_quorum_queue",membership="leader"} 1',
                          answer.read().decode())

    def test_a_shovel_must_not_feed_itself(self):
        def status(ends):
            value = {"src-uri": "amqp://", "dest-uri": "amqp:///%2F", **ends}
            return self.ask("PUT", "/parameters/shovel/%2F/s", {"value": value}).status
        loops = ({"src-queue": "a", "dest-queue": "a"},
                 {"src-queue": "a", "dest-exchange": "", "dest-exchange-key": "a"},
                 {"src-exchange": "amq.topic", "src-exchange-key": "#",
                  "dest-exchange": "amq.topic"},
                 {"src-queue": "a"},
                 {"src-exchange": "amq.topic", "src-exchange-key": "#"})
        self.assertEqual([400] * len(loops), [status(one) for one in loops])
        self.done(201, "PUT", "/vhosts/other", {})
        self.assertEqual(201, status({**loops[0], "dest-uri": "amqp:///other"}))
        self.assertEqual(204, status({**loops[0], "src-delete-after": "queue-length"}))
        self.assertEqual(204, status({"src-queue": "a", "dest-uri": "amqp:///other"}))
        self.assertEqual(204, status({"src-queue": "a", "dest-exchange-key": "b"}))


@leveret_broker.needs_own_broker
class Restarted(ManagementCase):
    durable = True

    def test_delayed_messages_stay_dropped_and_a_queue_knows_its_age(self):
        self.done(201, "PUT", "/exchanges/%2F/later", {
            "type": "x-delayed-message", "durable": True,
            "arguments": {"x-delayed-type": "direct"}})
        self.done(201, "PUT", "/queues/%2F/q", {"durable": True})
        for exchange, body in (("later", "a"), ("later", "b"), ("amq.default", "c")):
            self.done(200, "POST", f"/exchanges/%2F/{exchange}/publish", {
                "routing_key": "q", "payload": body, "payload_encoding": "string",
                "properties": {"delivery_mode": 2, "headers": {"x-delay": 3_600_000}}})
        at = "/exchanges/%2F/later/delayed"
        self.add_user("blind", "management", permissions=False)
        self.done(201, "PUT", "/permissions/%2F/blind",
                  {"configure": ".*", "write": ".*", "read": "^$"})
        self.done(401, "POST", f"{at}/peek", {}, user="blind", password="pw")
        self.done(400, "POST", f"{at}/move", {"all": True, "to": "q"})
        self.done(400, "POST", "/exchanges/%2F/amq.topic/delayed/peek", {})
        self.done(200, "POST", f"{at}/move", {"count": 1, "drop": True})

        self.broker.stop()
        self.broker.start()
        left, = self.done(200, "POST", f"{at}/peek", {}).json["messages"]
        self.assertEqual(("b", 3_600_000), (left["payload"], left["due_at"] - left["published_at"]))
        await_true(lambda: self.get("/queues/%2F/q")["oldest_message_age"] is not None,
                   lambda: "the queue has no age")
        queue = self.get("/queues/%2F/q?lengths_age=10&lengths_incr=5")
        self.assertEqual([1] * 3, [one["sample"] for one in queue["messages_details"]["samples"]])


if __name__ == "__main__":
    leveret_broker.main()
