"""The overview reports the incidents of a real broker, and the page's choices and forms work."""

import time

import pika

import leveret_broker
from file_faults import ctl
from leveret_broker import needs_own_broker
from mqtt_case import LASTING
from mqtt_wire import Connection
from page_case import PageCase


@needs_own_broker
class Attention(PageCase):
    durable = True
    settings = (*PageCase.settings, "mqtt.listeners.tcp.1=127.0.0.1:0")

    def test_consumers_that_are_stuck_or_behind_and_an_alarm(self):
        device = Connection(self.broker.ports["mqtt"], level=5)
        device.connect("sleeper", properties=LASTING)
        device.subscribe({"wake": 1})
        device.close()
        self.channel.basic_publish("amq.topic", "wake", b"up")
        self.channel.basic_qos(prefetch_count=5)
        self.channel.basic_consume(self.queue("tasks", *[b"task"] * 100), lambda *_: None)
        self.done(201, "PUT", "/vhosts/billing", {})
        with pika.BlockingConnection(pika.ConnectionParameters(
                "127.0.0.1", self.broker.port, "billing", heartbeat=0)) as other:
            greedy = other.channel()
            greedy.queue_declare("invoices")
            for _ in range(3):
                greedy.basic_publish("", "invoices", b"invoice")
            greedy.basic_consume("invoices", lambda *_: None)
            self.watch_incidents()

    def watch_incidents(self):
        self.open()
        page = self.browser

        def reads_while_the_queue_grows(text):
            def grow():
                self.channel.basic_publish("", "tasks", b"task")
                self.connection.process_data_events()
                time.sleep(0.2)
                return text in page.text
            page.until(grow, f"no {text!r}")

        reads_while_the_queue_grows("its consumer does not keep up.")
        reads_while_the_queue_grows("tasks: shop has held 5 messages for ")
        reads_while_the_queue_grows("No other consumer can get them.")
        self.assertRegex(page.text, "invoices in billing: .* has held 3 messages")
        self.assertNotIn("sleeper", page.first(".attention").text)
        ctl(self.broker.data_dir, "set_disk_free_limit", "900TB")
        page.reads("blocks publishers: it is short of disk and has ")
        self.go("#/queues/%2F/tasks")
        page.click("Publish a message")
        page.click("Publish")
        page.reads("publishers are blocked by an alarm")
        self.had_refusal(503)

    def test_a_delivery_limit_that_drops_is_on_the_page_and_once_in_the_log(self):
        self.queue("full", *[b"x"] * 3)
        self.channel.queue_declare("jobs", arguments={"x-delivery-limit": 0})
        for _ in range(2):
            self.channel.basic_publish("", "jobs", b"job")
            self.channel.basic_nack(self.channel.basic_get("jobs")[0].delivery_tag)
        self.open()
        self.browser.reads("jobs has dropped 2 messages at its delivery limit")
        warning = "has dropped a message at its delivery limit"
        self.assertEqual(1, self.broker.log_text().count(warning))
        self.has_no_errors()


class Tools(PageCase):
    def test_lists_are_narrowed_to_a_virtual_host(self):
        self.queue("orders", b"x" * 2048)
        self.done(201, "PUT", "/vhosts/billing", {})
        self.done(201, "PUT", "/queues/billing/invoices", {})
        self.open("#/queues")
        page = self.browser
        page.reads("2.0 KiB")
        page.choose("Virtual host", "billing")
        page.reads_no("orders")
        page.reads("invoices")
        page.click("Connections")
        page.reads("shop")
        page.choose("Virtual host", "billing")
        page.reads("There are no connections.")
        self.has_no_errors()

    def test_a_message_is_published_with_properties_until_the_queue_is_full(self):
        self.channel.queue_declare(
            "calls", arguments={"x-max-length": 1, "x-overflow": "reject-publish"})
        self.open("#/queues/%2F/calls")
        page = self.browser
        page.click("Publish a message")
        page.click("More properties")
        given = {"reply_to": "replies", "correlation_id": "17", "expiration": "600000",
                 "priority": 3, "type": "call", "content_type": "text/plain"}
        for name, value in given.items():
            page.fill(name, str(value))
        page.first("[name=persistent]").click()
        page.click("Publish")
        page.reads("The message is in the queue.")
        page.click("Publish")
        page.reads("A queue has rejected the message, because it is full")
        properties = vars(self.channel.basic_get("calls")[1])
        self.assertEqual({**given, "delivery_mode": 1},
                         {name: properties[name] for name in (*given, "delivery_mode")})
        self.had_refusal(400)

    def test_the_preview_of_a_policy_marks_the_queues_that_skip_it(self):
        for kind in ("classic", "quorum"):
            self.channel.queue_declare(f"jobs.{kind}", durable=True,
                                       arguments={"x-queue-type": kind})
        self.open("#/policies")
        page = self.browser
        page.fill("name", "limited")
        page.fill("pattern", "^jobs")
        page.fill("definition", '{"target-group-size": 3}')
        page.reads("classic skip the whole policy, because they do not support target-group-size.")
        page.until(lambda: [one.text.split()[0] for one in page.all(".names li:has(.tag)")]
                   == ["jobs.classicskips"], "one marked queue")
        page.click("Set")
        page.reads("The policy limited is set.")
        self.assertEqual([None, "limited"], [one["policy"] for one in self.get("/queues")])

    def test_a_phone_shows_every_tab(self):
        self.open()
        self.browser.driver.execute_script("document.body.style.width = '390px'")
        self.browser.driver.set_window_size(390, 800)
        self.browser.until(lambda: all(
            tab.rect["x"] + tab.rect["width"] <= 390 for tab in self.browser.all(".top nav a")),
            "tabs within the window")


if __name__ == "__main__":
    leveret_broker.main()
