"""The web page, as a user of a browser sees it, on a real broker."""

import json

from pika.exceptions import ConnectionClosedByBroker

import leveret_broker
from management_api import quoted
from page_case import HOSTILE, PageCase
from stream_clients import TRACKED, Reader, append


class Frame(PageCase):
    def test_login_lasts_as_long_as_the_tab(self):
        self.queue("tasks")
        page = self.browser
        page.driver.get(self.home)
        page.fill("name", "guest")
        page.fill("password", "wrong")
        page.click("Log in")
        page.reads("password is wrong")
        refused = page.errors()
        self.assertEqual(1, len(refused), refused)
        self.assertIn("401", refused[0])

        # RabbitMQ's address of a queue; the login leads on to it.
        self.open("#/queues/%2F/tasks")
        page.reads("This queue has no consumers.")
        page.driver.refresh()
        page.reads("This queue has no consumers.")
        self.assertEqual(
            ["leveret.login"],
            page.driver.execute_script("return Object.keys(sessionStorage)"))
        page.click("Log out")
        page.reads("Password")
        self.assertEqual(
            [0, 0, ""], page.driver.execute_script(
                "return [sessionStorage.length, localStorage.length, "
                "document.cookie]"))
        self.has_no_errors()

    def test_users_without_the_monitoring_tag_have_the_page_too(self):
        self.add_user("eve", "management")
        self.browser.driver.get(self.home)
        self.browser.fill("name", "eve")
        self.browser.fill("password", "pw")
        self.browser.click("Log in")
        self.browser.reads("Fullest queues")
        self.browser.reads("Nothing. Where messages wait")
        self.has_no_errors()


class Overview(PageCase):
    def test_says_what_needs_attention(self):
        self.queue("dead", b"1", b"2", b"3")
        self.open()
        self.browser.reads("dead: 3 messages wait and there is no consumer.")
        self.browser.reads("ready")
        self.browser.click("1 h")
        self.browser.until(
            lambda: "range=1+h" in self.browser.driver.current_url, "range")
        self.browser.until(
            lambda: len(self.browser.all(".plot canvas")) == 2, "charts")

        self.browser.click("dead")
        self.browser.reads("This queue has no consumers.")
        self.has_no_errors()

    @leveret_broker.needs_own_broker
    def test_does_not_say_that_all_is_well_when_the_broker_is_gone(self):
        self.open()
        self.browser.reads("Nothing. Where messages wait")
        self.connection.close()
        self.broker.stop()
        self.browser.reads("The broker does not respond. What follows is from")
        self.browser.reads("This is unknown at present.")
        self.assertNotIn("Nothing.", self.browser.text)


class Charts(PageCase):
    def test_have_no_line_before_the_broker_started(self):
        self.open()
        self.browser.until(lambda: self.browser.all(".plot canvas"), "charts")
        overview = self.get("/overview?lengths_age=600&lengths_incr=5")
        times, values = self.browser.driver.execute_async_script(
            """import(document.querySelector('link[href$="chart.js"]').href).then(module =>
                   arguments[2](module.columnsOf([{samples: arguments[0]}], false, arguments[1])))
            """, overview["queue_totals"]["messages_ready_details"]["samples"],
            overview["started_at"])
        self.assertIsNone(values[0])
        self.assertEqual(0, values[-1])
        self.assertEqual([time * 1000 < overview["started_at"] for time in times[:-1]],
                         [value is None for value in values[:-1]])
        self.has_no_errors()


class Queues(PageCase):
    def rows(self):
        """Names, as they stand."""
        return [one.text for one in self.browser.all("tbody th")]

    def stands(self, *names):
        """Waits for these rows."""
        self.browser.until(lambda: self.rows() == list(names), names)

    def test_are_found_ordered_paged_and_emptied(self):
        for i in range(60):
            self.queue(f"many.{i:02}")
        self.queue("full", b"1", b"2")
        self.queue("other", b"1")
        self.open("#/queues")
        page = self.browser
        page.reads("1 of 2")
        page.click("Next")
        self.stands(*(f"many.{i}" for i in range(49, 60)), "other")
        page.click("Ready")
        page.until(lambda: self.rows()[:2] == ["full", "other"], "order")

        search = page.first(".search")
        search.send_keys("l")
        self.stands("full")
        search.send_keys("\b" * 9 + "th")
        self.stands("other")
        page.first("tbody input").click()
        page.click("Purge")
        page.click("Purge", "dialog")
        page.reads("1 queue purged.")
        page.until(lambda: self.get("/queues/%2F/other")["messages"] == 0,
                   "purged")
        page.first("tbody input").click()
        page.click("Delete")
        page.click("Keep", "dialog")
        self.get("/queues/%2F/other")
        page.click("Delete")
        page.click("Delete", "dialog")
        page.reads("No queue has this in its name.")
        self.get("/queues/%2F/other", status=404)

        page.click("New queue")
        page.first("details [name=name]").send_keys("new/one")
        page.click("Create")
        page.reads("new/one is ready for messages.")
        page.reads("This queue has no consumers.")
        self.assertTrue(self.get("/queues/%2F/new%2Fone")["durable"])
        self.has_no_errors()


class Queue(PageCase):
    def test_shows_who_holds_what_and_does_what_it_is_told(self):
        self.queue(HOSTILE, HOSTILE.encode(), b"\xff\x00")
        self.channel.basic_qos(prefetch_count=1)
        self.channel.basic_consume(HOSTILE, lambda *_: None, consumer_tag="t")
        self.connection.process_data_events(0)
        self.open("#/queues")
        page = self.browser
        page.click(HOSTILE)
        page.until(lambda: [
            one.text for one in page.all("tbody tr th, tbody td")][:2] ==
            ["shop", "1"], "consumer")

        page.click("Publish a message")
        page.fill("payload", '{"id":7}')
        page.fill("headers", "no JSON")
        page.click("Publish")
        page.reads("The headers are not a JSON object.")
        page.fill("headers", json.dumps({HOSTILE: "<b>bold</b>"}))
        page.click("Publish")
        page.reads("The message is in the queue.")
        page.click("Browse")
        page.reads("2 messages.")
        for one in page.all(".messages summary"):
            one.click()
        page.reads("<b>bold</b>")
        page.reads('"id": 7')
        page.reads("It is shown as base64.")
        self.assertEqual([], page.all("main img, main b"))

        page.click("Purge")
        page.click("Purge 2 messages", "dialog")
        page.reads("is purged.")
        page.click("Delete")
        page.click("Delete", "dialog")
        page.reads("is deleted.")
        page.reads("There are no queues yet.")
        self.has_no_errors()

    def test_buttons_that_would_be_refused_say_why(self):
        self.queue("tasks", b"1")
        self.add_user("eve", "management", permissions=False)
        self.done(201, "PUT", "/permissions/%2F/eve",
                  {"configure": "", "write": "", "read": "^tasks"})
        self.open("#/queues/%2F/tasks", "eve", "pw")
        page = self.browser
        page.reads("This queue has no consumers.")

        def states():
            return {one.text: (one.is_enabled(), one.get_attribute("title"))
                    for one in page.all("main button")}
        refused = False, 'You need the permission "configure" for this.'
        page.until(lambda: states()["Purge"][0], "queue")
        self.assertEqual(refused, states()["Delete"])
        self.assertEqual(refused, states()["Pause deliveries"])
        page.click("Browse")
        page.reads("1 message.")
        page.click("Publish a message")
        page.reads('You need the permission "write" for the exchange')

        page.click("Queues", "nav")
        page.first("tbody input").click()
        page.until(lambda: states()["Purge"][0], "chosen")
        self.assertEqual(
            (False, 'You need the permission "configure" for tasks.'),
            states()["Delete"])
        self.has_no_errors()


class Stream(PageCase):
    durable = True

    def test_is_declared_shows_lag_and_is_browsed(self):
        page = self.browser
        self.open("#/queues")
        page.click("New queue")
        page.first("details [name=name]").send_keys("s")
        page.first("[name=type]").send_keys("stream")
        page.fill("age", "7D")
        page.click("Create")
        page.reads("the stream is empty")
        self.assertEqual({"x-queue-type": "stream", "x-max-age": "7D"},
                         self.get("/queues/%2F/s")["arguments"])

        append(self.connection, range(50))
        Reader(self.connection, 10, TRACKED, tag="billing", prefetch=3).next(ack=False)
        page.reads("shop\t13\t37\t3")
        page.reads("billing\t10\t40")
        page.click("Browse")
        page.reads("Offsets 0 to 19.")
        page.fill("offset", "45")
        page.reads("Offsets 45 to 49.")
        page.reads_no("Drop")
        address = f"{self.home}/#/queues/%2F/s?messages=browse&time="
        page.driver.get(address + "2999-01-01T00:00")
        page.reads("No message from here on.")
        page.driver.get(address + "2001-01-01T00:00")
        page.reads("Offsets 0 to 19.")
        self.queue("empty")
        page.driver.get(f"{self.home}/#/")
        page.reads("Nothing. Where messages wait")
        self.assertEqual(["empty", "s"], [one.text for one in page.all("tbody th a")])
        self.has_no_errors()


class Policies(PageCase):
    def test_show_what_they_match_before_they_are_set(self):
        for name in "tasks.a", "tasks.b", "Tasks.c", "other":
            self.queue(name)
        self.open("#/policies")
        page = self.browser
        page.reads("There are none.")
        page.fill("name", "short")
        page.fill("pattern", "^tasks")
        page.reads("It matches 2 of 4 queues.")
        page.fill("definition", '{"max-length": 5}')
        page.click("Set")
        page.reads("The policy short is set.")
        page.reads('{"max-length":5}')
        self.assertEqual("short", self.get("/queues/%2F/tasks.a")["policy"])
        self.assertIsNone(self.get("/queues/%2F/Tasks.c")["policy"])
        page.click("Clear")
        page.click("Clear", "dialog")
        page.reads("The policy short is cleared.")
        self.has_no_errors()


class Connections(PageCase):
    def test_are_known_by_their_names_and_can_be_closed(self):
        other = self.connect("worker <b>7</b>")
        self.queue("jobs")
        consuming = other.channel()
        consuming.confirm_delivery()
        consuming.basic_consume("jobs", lambda *_: None)
        self.open("#/connections")
        page = self.browser
        page.reads("shop")
        page.first(".search").send_keys("Worker")
        page.reads("1 of 2")
        page.click("worker <b>7</b>")
        page.reads("confirms")
        page.reads("jobs")
        page.fill("reason", "maintenance")
        page.click("Close the connection")
        page.reads("The connection is closed.")
        with self.assertRaisesRegex(ConnectionClosedByBroker, "maintenance"):
            other.process_data_events(60)
        page.reads_no("worker <b>7</b>")
        page.reads("shop")

        page.click("Nodes")
        page.reads("Open files")
        page.reads(f"127.0.0.1:{self.broker.port}")
        self.has_no_errors()


class Links(PageCase):
    def test_show_their_state_and_a_broken_one_needs_attention(self):
        self.queue("in", b"1", b"2")
        self.done(201, "PUT", "/parameters/shovel/%2F/" + quoted(HOSTILE), {"value": {
            "src-uri": "amqp://", "src-queue": "in", "dest-uri": "amqp://", "dest-queue": "out"}})
        self.done(201, "PUT", "/policies/%2F/p",
                  {"pattern": "^amq.topic$", "definition": {"federation-upstream": "central"}})
        self.open()
        page = self.browser
        page.reads("this federated exchange fails: upstream 'central' is not defined")
        page.click("amq.topic from central")
        page.reads("There is no such upstream in /.")
        page.click("Restart")
        page.reads("The link amq.topic from central is starting.")
        self.go("#/links")
        page.reads(HOSTILE)
        page.reads("in → out")
        page.reads("running")
        page.reads("amq.topic from central")
        self.had_refusal(404)


class Settings(PageCase):
    def test_users_are_made_changed_and_deleted(self):
        self.open("#/users")
        page = self.browser
        page.click("New user")
        page.fill("name", HOSTILE)
        page.fill("password", "one")
        self.assertEqual("", page.first("select[name=vhost]").get_property("value"))
        page.select("vhost", "/")
        page.first("[value=monitoring]").click()
        page.fill("others", "impersonator, night shift")
        page.click("Create")
        page.reads("may log in.")
        page.reads("Publish and bind")
        at = f"/users/{quoted(HOSTILE)}"
        made = self.get(at)
        self.assertEqual(["monitoring", "impersonator", "night shift"],
                         made["tags"])
        self.assertEqual(["/"], [
            one["vhost"] for one in self.get(f"{at}/permissions")])

        # The password stays when only the tags change.
        page.first("[value=policymaker]").click()
        page.click("Save")
        page.reads("is changed.")
        changed = self.get(at)
        self.assertIn("policymaker", changed["tags"])
        self.assertEqual(made["password_hash"], changed["password_hash"])
        page.until(lambda: page.all("[value=policymaker]:checked"), "tags")
        page.fill("password", "two")
        page.click("Save")
        page.until(lambda: self.ask(
            "GET", "/whoami", user=HOSTILE, password="two").status == 200,
            "the new password")

        page.fill("max-connections", "3")
        page.click("Set", "section:last-of-type")
        page.reads("The limits are set.")
        self.assertEqual({"max-connections": 3}, self.get(at)["limits"])
        page.fill("configure", "^mine")
        page.click("Set")
        page.reads("^mine")
        page.click("Remove")
        page.reads("The permissions are removed.")
        self.assertEqual([], self.get(f"{at}/permissions"))

        page.click("Delete")
        page.click("Delete", "dialog")
        page.reads("is deleted.")
        page.reads_no("impersonator")
        page.click("New user")
        page.fill("name", "guest")
        page.click("Create")
        page.reads("There is a user guest already.")
        self.assertEqual([], page.all("main img"))
        self.has_no_errors()

    def test_virtual_hosts_are_made_limited_traced_and_deleted(self):
        self.open("#/vhosts")
        page = self.browser
        page.click("New virtual host")
        page.fill("name", "a/b")
        page.fill("description", "<i>ours</i>")
        page.click("Create")
        page.reads("Users with access")
        page.fill("max-queues", "7")
        page.click("Set")
        page.reads("The limits are set.")
        page.click("Trace messages")
        page.reads("Messages are traced.")
        self.assertTrue(self.get("/vhosts/a%2Fb")["tracing"])
        page.click("Virtual hosts", "nav")
        page.reads("<i>ours</i>")
        page.reads("7 queues")
        page.click("a/b")
        page.click("Delete")
        page.reads("0 queues with 0 messages are lost")
        page.click("Delete all of it", "dialog")
        page.reads("a/b is deleted.")
        self.get("/vhosts/a%2Fb", status=404)
        self.has_no_errors()

    def test_an_import_says_what_it_changes_before_it_is_sent(self):
        self.queue("old")
        self.done(201, "PUT", "/policies/%2F/short", {
            "pattern": "a", "definition": {"max-length": 5}})
        file = self.get("/definitions")
        file["policies"][0]["pattern"] = "b"
        file["queues"][0]["arguments"] = {"x-max-length": 1}
        file["queues"] += [{**file["queues"][0], "name": f"new.{i}"}
                           for i in range(30)]
        file["users"][0]["tags"] = "administrator"
        self.open("#/definitions")
        page = self.browser
        for text, reads in (("{", "is not JSON"), ("[]", "no definitions"),
                            ('{"queues": [null]}', '"queues" is not a list of objects'),
                            ('{"name": "x"}', "no definitions"),
                            ('{"users": 5}', '"users" is not a list of objects'),
                            (json.dumps(file), "30 new queues")):
            path = self.directory / f"{len(text)}.json"
            path.write_text(text)
            page.first("[type=file]").send_keys(str(path))
            page.reads(reads)
        self.assertEqual(
            ["1 policy changed", "30 new queues",
             "1 queue left as here, though the file differs"],
            [one.text for one in page.all("h3")])
        page.reads("short (pattern)")
        page.reads("old (arguments)")
        page.reads_no("new.29")
        page.click("and 10 more")
        page.reads("new.29")
        self.assertEqual("a", self.get("/policies/%2F/short")["pattern"])
        page.click("Import", "form")
        page.reads("The definitions are imported, with warnings.")
        page.reads("inequivalent arg 'x-max-length' for queue 'old'")
        self.assertEqual("b", self.get("/policies/%2F/short")["pattern"])
        self.get("/queues/%2F/new.29")
        page.click("Save as a file")
        page.reads("is saved.")
        page.click("Feature flags")
        page.reads("quorum_queue")
        self.has_no_errors()

    def test_are_those_that_the_user_may_see(self):
        self.add_user("eve", "policymaker")
        self.open("#/vhosts", "eve", "pw")
        page = self.browser
        page.reads("Default virtual host")
        page.until(lambda: [one.text for one in page.all("nav.below a")] ==
                   ["Virtual hosts", "Policies", "Deprecated features"], "screens")
        self.assertEqual([], page.all("details"))
        self.assertNotIn("Log\n", page.text)
        self.has_no_errors()


class Log(PageCase):
    def test_is_followed_and_searched(self):
        self.open("#/log")
        page = self.browser
        page.reads("data directory")
        self.connect("<b>late</b>").close()
        self.ask("GET", "/whoami", user="<i>nobody</i>")
        page.reads("<i>nobody</i>")
        page.first(".search").send_keys("NOBODY")
        page.reads_no("data directory")
        page.reads("<i>nobody</i>")
        self.assertEqual([], page.all(".log i, .log b"))
        self.has_no_errors()


if __name__ == "__main__":
    leveret_broker.main()
