"""The page does what its questions and previews say, and shows what is true now."""

import contextlib
import http.client
import http.server
import json
import os
import signal
import tempfile
import threading

import pika
from selenium.webdriver import ActionChains, Keys

import leveret_broker
from page_case import PageCase, log_in

# It lists the buttons and fields that are not wholly inside the window.
OUT_OF_VIEW = """return [...document.querySelectorAll('main :is(button, select, input)')]
  .filter(one => one.checkVisibility() && one.getBoundingClientRect().right > innerWidth)
  .map(one => one.outerHTML)"""


@leveret_broker.needs_own_broker
class Answers(PageCase):
    def setUp(self):
        super().setUp()
        self.channel.confirm_delivery()

    def bodies(self, queue):
        found = self.done(200, "POST", f"/queues/%2F/{queue}/peek", {}).json
        return [one["payload"] for one in found["messages"]]

    def test_an_action_covers_what_its_question_counted_and_runs_once(self):
        page = self.browser
        self.queue("q", b"old", b"old", b"old")
        self.open("#/queues/%2F/q?messages=browse")
        page.choose("Which messages", "All 3")
        page.click("Drop")
        page.reads("Drop all 3 messages?")
        self.channel.basic_get("q", auto_ack=True)
        self.queue("q", b"new", b"new")
        page.click("Drop", "dialog")
        page.reads("2 messages dropped.")
        self.assertEqual(["new", "new"], self.bodies("q"))

        page.click("Purge")
        page.reads("Purge 2 messages")
        self.queue("q", b"newer")
        page.click("Purge 2 messages", "dialog")
        page.reads("q is purged of 2 messages.")
        self.assertEqual(["newer"], self.bodies("q"))

        # The button must not move between the two clicks, so the list is closed.
        page.click("Browse")
        page.reads("Browsing leaves the messages in the queue.")
        page.click("Publish a message")
        button = page.first("details[open] button.main")
        ActionChains(page.driver).double_click(button).perform()
        page.reads("The message is in the queue.")
        page.driver.execute_script("arguments[0].click(); arguments[0].click()", button)
        page.click("Browse")
        page.reads("3 messages.")
        self.assertEqual(["newer", "", ""], self.bodies("q"))
        self.has_no_errors()

    def test_a_purge_takes_no_more_than_it_counted_when_messages_return(self):
        page = self.browser
        self.queue("q", *[b"x"] * 5)
        worker = self.connection.channel()
        for _ in range(3):
            worker.basic_get("q")
        self.open("#/queues/%2F/q")
        page.click("Purge")
        page.reads("Purge 2 messages")
        worker.close()
        page.click("Purge 2 messages", "dialog")
        page.reads("q is purged of 2 messages.")
        self.assertEqual(3, len(self.bodies("q")))

    def test_a_policys_preview_examines_every_queue(self):
        page = self.browser
        rejects = {"x-overflow": "reject-publish"}
        for number in range(510):
            self.channel.queue_declare(f"q{number}", arguments=rejects)
            self.channel.queue_bind(f"q{number}", "amq.fanout")
        self.channel.basic_publish("amq.fanout", "", b"x")
        self.channel.queue_declare("quiet", arguments={"x-dead-letter-exchange": "absent"})
        self.channel.queue_bind("quiet", "amq.fanout")
        self.channel.basic_publish("amq.fanout", "", b"x")
        self.channel.basic_publish("amq.fanout", "", b"x")
        self.open("#/policies")
        page.fill("pattern", "^q")
        page.fill("definition", '{"max-length": 1}')
        page.reads("quiet: 1 message will be dropped.")

    def test_previews_say_what_will_happen(self):
        page = self.browser
        self.done(201, "PUT", "/vhosts/shop", {})
        for name in "ab":
            self.done(201, "PUT", f"/policies/shop/{name}",
                      {"pattern": name, "definition": {"max-length": 1}})
        file = self.enterContext(tempfile.NamedTemporaryFile("w", suffix=".json"))
        json.dump(self.get("/definitions/shop"), file)
        file.flush()
        self.done(204, "DELETE", "/vhosts/shop")
        self.open("#/definitions")
        page.first("[type=file]").send_keys(file.name)
        page.reads("It goes to the virtual host shop.")
        page.reads("2 new policies")
        page.click("Import")
        page.reads("The definitions are imported.")
        self.assertEqual(2, len(self.get("/policies/shop")))

        self.queue("full", *[b"x"] * 14)
        self.go("#/policies")
        page.fill("name", "short")
        page.fill("pattern", "^full$")
        page.fill("definition", '{"max-length": 10}')
        page.reads("full: 4 messages will be dropped.")
        page.fill("definition", '{"max-length": 10, "overflow": "reject-publish", "size": "x"}')
        page.reads_no("will be dropped")
        page.click("Set")
        page.reads('"size": "x" are not recognised policy settings')
        self.had_refusal(400)

    def test_dead_letters_and_delayed_messages(self):
        page = self.browser
        self.open("#/queues")
        page.click("New queue")
        page.fill("name", "tasks", "details")
        page.fill("dead_letter_exchange", "failed")
        page.fill("dead_letter_key", "dead")
        page.click("Create")
        page.reads("because its dead-letter exchange 'failed' does not exist.")
        page.click("Overview")
        page.reads("tasks: its dead-letter exchange 'failed' does not exist")

        self.channel.exchange_declare("failed")
        self.channel.queue_bind(self.queue("dead"), "failed")
        self.channel.queue_bind("tasks", "amq.topic", "order.*")
        self.channel.basic_publish("amq.topic", "order.paid", b"x")
        self.channel.basic_reject(self.channel.basic_get("tasks")[0].delivery_tag, requeue=False)
        self.go("#/queues/%2F/dead?messages=browse")
        page.first(".messages summary").click()
        page.reads('published to the exchange amq.topic with the key "order.paid"')

        self.channel.exchange_declare(
            "later", "x-delayed-message", arguments={"x-delayed-type": "direct"})
        self.go("#/exchanges/%2F/later")
        page.reads("No message waits.")
        for body in (b"first", b"second"):
            self.channel.basic_publish(
                "later", "", body, pika.BasicProperties(headers={"x-delay": 36_000_000}))
        page.reads("due in 10 h")
        page.first(".messages li > input").click()
        page.click("Drop")
        page.click("Drop", "dialog")
        page.reads("1 message.")
        self.assertEqual(["second"], [one.text for one in page.all(".messages code")])
        self.has_no_errors()

    def test_a_broker_that_hangs_is_noticed_and_screens_recover(self):
        page = self.browser
        self.open()
        page.reads("Fullest queues")
        with contextlib.ExitStack() as stack:
            os.kill(self.broker.process.pid, signal.SIGSTOP)
            stack.callback(os.kill, self.broker.process.pid, signal.SIGCONT)
            page.click("Exchanges")
            page.reads("The broker does not respond.")
            page.first("main.stale")
        page.reads("amq.topic")
        page.reads_no("does not respond")

    def test_a_phone_and_a_keyboard_behind_a_proxy(self):
        page, port = self.browser, self.broker.http_port

        class Proxy(http.server.BaseHTTPRequestHandler):
            """It adds a prefix of its own, and rewrites the header Host."""

            def forward(self):
                body = self.rfile.read(int(self.headers.get("content-length", 0)))
                del self.headers["host"]
                with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as broker:
                    broker.request(self.command, self.path.replace("/mq", "/some/where", 1), body,
                                   dict(self.headers))
                    answer = broker.getresponse()
                    self.send_response_only(answer.status)
                    for name, value in answer.getheaders():
                        if name.lower() not in ("connection", "transfer-encoding"):
                            self.send_header(name, value)
                    self.end_headers()
                    with contextlib.suppress(ConnectionError):
                        self.wfile.write(answer.read())
            do_GET = do_DELETE = forward

        class Server(http.server.ThreadingHTTPServer):
            request_queue_size = 64

        proxy = self.enterContext(Server(("127.0.0.1", 0), Proxy))
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        self.addCleanup(proxy.shutdown)
        self.home = f"http://127.0.0.1:{proxy.server_port}/mq"
        self.done(201, "PUT", "/vhosts/billing", {})
        self.done(201, "PUT", "/policies/%2F/a-policy-with-a-long-name", {
            "pattern": "^orders[.]", "definition": {"dead-letter-exchange": "amq.topic"}})
        self.channel.queue_bind(self.queue("orders.of.the.day"), "amq.topic", "a.long.key.#")
        page.driver.set_window_size(390, 800)
        log_in(page, f"{self.home}/")
        self.assertEqual(390, page.driver.execute_script("return innerWidth"))
        for address, text in (("policies", "a-policy"), ("users/guest", "billing"),
                              ("exchanges/%2F/amq.topic", "a.long.key"), ("queues", "orders")):
            self.go(f"#/{address}")
            page.reads(text)
            self.assertEqual([], page.driver.execute_script(OUT_OF_VIEW), address)

        page.reads("billing")
        page.first("select[aria-label='Virtual host']").send_keys(Keys.END)
        page.reads("Queues in billing")
        self.assertEqual("Virtual host",
                         page.driver.switch_to.active_element.get_attribute("aria-label"))

        page.click("Connections")
        page.click("shop")
        page.fill("reason", "Wartung für Köln")
        page.click("Close the connection")
        with self.assertRaisesRegex(pika.exceptions.ConnectionClosedByBroker, "für Köln"):
            while True:
                self.connection.process_data_events(1)


if __name__ == "__main__":
    leveret_broker.main()
