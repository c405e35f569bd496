"""An operator's work on the web page: exchanges, bindings, policies, links and bookmarks."""

import json
import subprocess

import leveret_broker
from management_api import quoted
from page_case import HOSTILE, PageCase

OTHER = "<img src=y> &amp; \"'"


class Exchanges(PageCase):
    def bindings(self, source):
        return [(one["destination_type"], one["destination"], one["routing_key"], one["arguments"])
                for one in self.get(f"/exchanges/{quoted('/', source)}/bindings/source")]

    def test_are_created_bound_published_to_and_deleted(self):
        self.queue(OTHER)
        self.channel.exchange_declare(OTHER, "fanout")
        self.open("#/exchanges")
        page = self.browser
        page.click("New exchange")
        page.fill("name", HOSTILE, "details")
        page.select("type", "topic")
        page.fill("arguments", "[]")
        page.click("Create")
        page.reads("this is not an object")
        page.fill("arguments", json.dumps({"alternate-exchange": "", OTHER: OTHER}))
        page.click("Create")
        page.reads('"" (the default exchange)')
        at = f"/exchanges/{quoted('/', HOSTILE)}"
        made = self.get(at)
        self.assertEqual(["topic", True, False, False], [
            made[key] for key in ("type", "durable", "auto_delete", "internal")])

        page.fill("destination", "missing")
        page.click("Bind", ".outgoing")
        page.reads("There is no queue missing.")
        self.had_refusal(404)
        page.fill("destination", "..")
        page.click("Bind", ".outgoing")
        page.reads("A browser cannot send the names")
        page.fill("destination", OTHER)
        page.fill("binding_key", "<i>.*", ".outgoing")
        page.click("Bind", ".outgoing")
        page.reads(f"{OTHER} is bound.")
        page.select("destination_type", "exchange")
        page.fill("arguments", json.dumps({HOSTILE: 1}), ".outgoing")
        page.click("Bind", ".outgoing")
        page.until(lambda: len(page.all(".outgoing tbody tr")) == 2, "two bindings")
        self.assertCountEqual(
            [("queue", OTHER, "<i>.*", {}), ("exchange", OTHER, "<i>.*", {HOSTILE: 1})],
            self.bindings(HOSTILE))

        page.fill("key", "<i>.new")
        page.click("Check")
        page.reads("To 1 queue:")
        page.click("Publish a message")
        page.fill("payload", HOSTILE)
        page.click("Publish")
        page.reads("The message was not routed to any queue.")
        page.fill("routing_key", "<i>.new")
        page.click("Publish")
        page.reads("The message is published and routed.")
        method, _, body = self.channel.basic_get(OTHER)
        self.assertEqual((HOSTILE, HOSTILE.encode(), 0),
                         (method.exchange, body, method.message_count))
        self.shows_no_markup()

        # The destination shows the same binding, and can remove it.
        self.go(f"#/exchanges/{quoted('/', OTHER)}")
        page.click("Unbind", ".incoming")
        page.click("Unbind", "dialog")
        page.reads("No other exchange routes to this one.")
        self.assertEqual([("queue", OTHER, "<i>.*", {})], self.bindings(HOSTILE))
        page.fill("source", HOSTILE)
        page.click("Bind", ".incoming")
        page.click(HOSTILE, ".incoming")
        page.until(lambda: len(page.all(".outgoing tbody tr")) == 2, "two bindings")
        page.click("Unbind", ".outgoing")
        page.click("Unbind", "dialog")
        page.until(lambda: len(self.bindings(HOSTILE)) == 1, "one binding")
        page.click("Delete")
        page.click("Delete", "dialog")
        page.reads("is deleted.")
        self.get(at, status=404)
        self.shows_no_markup()
        self.has_no_errors()

    def test_are_bound_and_unbound_at_a_queue(self):
        self.channel.exchange_declare(OTHER, "direct")
        self.channel.queue_declare(HOSTILE, arguments={"x-dead-letter-exchange": ""})
        self.open(f"#/queues/{quoted('/', HOSTILE)}")
        page = self.browser
        page.reads('x-dead-letter-exchange\n"" (the default exchange)')
        page.fill("source", OTHER)
        page.fill("binding_key", HOSTILE)
        page.click("Bind")
        page.reads("is bound.")
        self.assertEqual([("queue", HOSTILE, HOSTILE, {})], self.bindings(OTHER))
        page.click("Unbind")
        self.shows_no_markup()
        page.click("Unbind", "dialog")
        page.reads("Only the default exchange leads here")
        self.assertEqual([], self.bindings(OTHER))
        self.has_no_errors()


class Policies(PageCase):
    def set_policy(self, name, definition):
        self.browser.fill("name", name)
        self.browser.fill("definition", json.dumps(definition))
        self.browser.click("Set")

    def test_apply_to_exchanges_and_combine_with_operator_policies(self):
        self.queue(HOSTILE)
        self.channel.exchange_declare(HOSTILE, "direct")
        self.open("#/policies")
        page = self.browser
        page.fill("pattern", "^<img")
        page.select("apply-to", "exchanges")
        page.until(lambda: page.all(".names a[href^='#/exchanges']"), "the preview")
        self.set_policy(OTHER, {"alternate-exchange": OTHER})
        page.reads(f"The policy {OTHER} is set.")
        self.assertEqual(OTHER, self.get(f"/exchanges/{quoted('/', HOSTILE)}")["policy"])

        page.select("apply-to", "queues")
        self.set_policy(HOSTILE, {"max-length": 50, "overflow": "reject-publish"})
        page.click(HOSTILE, "tbody")
        page.reads("Change this policy")
        page.fill("priority", "3")
        page.click("Set")
        at = f"/policies/{quoted('/', HOSTILE)}"
        page.until(lambda: self.get(at)["priority"] == 3, "the new priority")
        changed = self.get(at)
        self.assertEqual(["^<img", "queues", {"max-length": 50, "overflow": "reject-publish"}],
                         [changed[key] for key in ("pattern", "apply-to", "definition")])

        page.click("Policies", ".path")
        page.reads("Set a policy")
        page.fill("pattern", "^<img")
        self.set_policy(HOSTILE, {"max-length": 7})
        page.click("Keep", "dialog")
        page.select("kind", "operator")
        page.click("Set")
        page.reads(f"The operator policy {HOSTILE} is set.")
        self.assertEqual(changed, self.get(at))

        self.go(f"#/exchanges/{quoted('/', HOSTILE)}")
        page.reads(f"Definition\nalternate-exchange\n{OTHER}")
        self.go(f"#/queues/{quoted('/', HOSTILE)}")
        page.reads("max-length\n7")
        page.reads("overflow\nreject-publish")
        self.shows_no_markup()
        page.first(".policy a[href$='operator=true']").click()
        page.reads("Change this operator policy")
        page.click("Clear")
        page.click("Clear", "dialog")
        page.reads("There is no such operator policy in /.")
        self.assertEqual([], self.get("/operator-policies"))
        self.assertEqual(changed, self.get(at))
        self.shows_no_markup()
        self.has_no_errors()


class Links(PageCase):
    def setUp(self):
        super().setUp()
        self.done(201, "PUT", "/users/mover", {"password": "s3cret", "tags": ""})
        self.done(201, "PUT", f"/vhosts/{quoted(OTHER)}")
        self.done(201, "PUT", f"/permissions/{quoted(OTHER)}/mover",
                  {"configure": ".*", "write": ".*", "read": ".*"})
        self.uri = f"amqp://mover:s3cret@127.0.0.1:{self.broker.port}/{quoted(OTHER)}"

    def hides_the_password(self):
        self.browser.reads("amqp://mover:******@127.0.0.1")
        self.assertNotIn("s3cret", self.browser.driver.page_source)
        self.shows_no_markup()

    def test_a_shovel_is_created_inspected_and_deleted(self):
        self.queue(HOSTILE, b"1", b"2")
        self.open("#/dynamic-shovels")
        page = self.browser
        page.click("New shovel")
        page.fill("name", HOSTILE)
        page.fill("src-name", HOSTILE)
        page.fill("dest-name", OTHER)
        page.fill("dest-uri", self.uri)
        page.fill("others", '{"colour": 1}')
        page.click("Create")
        page.reads("Validation failed")
        self.had_refusal(400)
        page.fill("others", '{"src-prefetch-count": 5}')
        page.click("Create")
        page.reads("src-prefetch-count\n5")
        self.hides_the_password()
        page.reads("running")
        page.until(lambda: self.get(f"/queues/{quoted(OTHER, OTHER)}")["messages"] == 2, "moved")

        # Both ends are in the shovel's virtual host unless the form names a URI.
        page.click("Shovels", ".path")
        page.click("New shovel")
        page.fill("name", OTHER)
        page.select("vhost", OTHER)
        page.select("src-type", "exchange")
        page.fill("src-name", "amq.topic")
        page.fill("src-key", "<i>.#")
        page.select("dest-type", "exchange")
        page.fill("dest-name", "amq.fanout")
        page.click("Create")
        page.reads("src-exchange-key")
        local = f"amqp:///{quoted(OTHER)}".replace("%27", "'")
        at = f"/parameters/shovel/{quoted(OTHER, OTHER)}"
        self.assertEqual(
            {"src-uri": local, "src-exchange": "amq.topic", "src-exchange-key": "<i>.#",
             "dest-uri": local, "dest-exchange": "amq.fanout"}, self.get(at)["value"])
        page.reads("running")
        page.click("Delete")
        page.reads("own queue at the source is deleted")
        page.click("Delete", "dialog")
        page.reads("is deleted.")
        self.assertEqual([HOSTILE], [one["name"] for one in self.get("/parameters/shovel")])
        self.has_no_errors()

    def test_an_upstream_is_created_used_and_deleted(self):
        self.channel.exchange_declare(HOSTILE, "topic")
        self.open("#/federation-upstreams")
        page = self.browser
        page.click("New upstream")
        page.fill("name", HOSTILE)
        page.fill("uri", self.uri)
        page.fill("exchange", OTHER)
        page.click("Create")
        self.hides_the_password()
        at = f"/parameters/federation-upstream/{quoted('/', HOSTILE)}"
        self.assertEqual({"uri": self.uri, "exchange": OTHER}, self.get(at)["value"])
        page.click("federate exchanges")
        page.fill("name", "federate")
        page.fill("pattern", "^<img")
        page.click("Set")
        page.reads("The policy federate is set.")
        page.click("Federation")
        page.reads(f"{HOSTILE} from {HOSTILE}")
        page.reads("running")
        self.hides_the_password()

        page.click("New upstream")
        page.fill("name", HOSTILE)
        page.fill("uri", "amqp://")
        page.click("Create")
        page.click("Keep", "dialog")
        page.reads("is unchanged.")
        self.assertEqual(self.uri, self.get(at)["value"]["uri"])
        page.click(HOSTILE)
        page.click("Delete")
        page.click("Delete", "dialog")
        page.reads("is deleted.")
        self.get(at, status=404)
        self.has_no_errors()

    def test_users_see_what_their_tags_allow(self):
        self.done(201, "PUT", f"/parameters/shovel/{quoted('/', HOSTILE)}", {"value": {
            "src-uri": "amqp://", "src-queue": "in", "dest-uri": self.uri, "dest-queue": "out"}})
        self.add_user("maker", "policymaker")
        self.add_user("watcher", "monitoring")
        page = self.browser
        self.open("#/shovels", "maker", "pw")
        page.reads("New shovel")
        page.click(HOSTILE)
        page.reads("dest-queue\nout")
        self.hides_the_password()
        page.click("Log out")

        self.open("#/shovels", "watcher", "pw")
        page.click(HOSTILE)
        page.reads("running")
        page.reads('You need the tag "policymaker" for this.')
        self.assertFalse(page.first("button.danger").is_enabled())
        self.has_no_errors()


class Forms(PageCase):
    """Forms send exactly what was entered, and screens show exactly what is stored."""

    def test_numbers_keep_all_64_bits(self):
        large = 2**63 - 1
        page = self.browser
        self.open("#/queues")
        page.click("New queue")
        page.fill("name", "q", "details")
        page.fill("arguments", json.dumps({"x-max-length": large}))
        page.click("Create")
        page.reads(f"x-max-length\n{large}")

        page.click("Publish a message")
        page.fill("payload", f'{{"id":{large},"b":[1.10,{{}}],"2":"\\",:[","2":0}}')
        page.fill("headers", json.dumps({"id": large - 2}))
        page.click("Publish")
        page.reads("The message is in the queue.")
        page.click("Browse")
        page.first(".messages summary").click()
        page.reads(f"id\n{large - 2}")
        self.assertEqual(
            ["{", f'  "id": {large},', '  "b": [', "    1.10,", "    {}", "  ],",
             '  "2": "\\",:[",', '  "2": 0', "}"], page.first("pre").text.splitlines())
        self.assertEqual({"id": large - 2}, self.channel.basic_get("q")[1].headers)

        file = self.directory / "definitions.json"
        file.write_text(json.dumps({"queues": [
            {"vhost": "/", "name": name, "durable": True, "arguments": {"x-max-length": large - 1}}
            for name in ("q", "new")]}))
        self.go("#/definitions")
        page.first("[type=file]").send_keys(str(file))
        page.reads("q (arguments)")
        page.click("Import", "form")
        page.reads("The definitions are imported")
        self.assertEqual(large - 1, self.get("/queues/%2F/new")["arguments"]["x-max-length"])
        self.has_no_errors()

    def test_names_that_differ_in_spaces_stay_apart(self):
        for vhost, queue in (("a", "b  c"), ("a b", " c"), ("a  b", "d")):
            self.done(201, "PUT", f"/vhosts/{quoted(vhost)}", {})
            self.done(201, "PUT", f"/queues/{quoted(vhost, queue)}", {})
        page = self.browser
        self.open("#/queues?name=c")
        page.until(lambda: len(page.all("tbody input")) == 2, "two queues")
        for box in page.all("tbody input"):
            box.click()
        page.click("Delete")
        page.reads("Delete 2 queues?")
        page.reads("c in a b, b c in a. Their messages and bindings are lost.")
        page.click("Keep", "dialog")

        self.go("#/users")
        page.click("New user")
        page.fill("name", "eve")
        page.select("vhost", "a  b")
        page.click("Create")
        page.reads("Topic permissions")
        self.assertEqual(["a  b"], [one["vhost"] for one in self.get("/users/eve/permissions")])

        # The user has no password yet, so "No password" is ticked.
        page.fill("password", "pw")
        page.first("[value=management]").click()
        page.click("Save")
        page.reads("eve is changed.")
        self.assertEqual(200, self.ask("GET", "/whoami", user="eve", password="pw").status)
        page.until(lambda: not page.all("[name=none]:checked"), "a password")
        self.has_no_errors()

    def test_a_default_queue_type_applies_unless_another_is_chosen(self):
        self.done(201, "PUT", "/vhosts/v", {"default_queue_type": "quorum"})
        page = self.browser
        self.open()
        for chosen, expected in (("", "quorum"), ("classic", "classic")):
            self.go("#/queues/v")
            page.click("New queue")
            page.fill("name", expected, "details")
            page.select("type", chosen)
            page.click("Create")
            page.reads(f"Type\n{expected}")

        self.go("#/vhosts/%2F")
        page.fill("description", "changed")
        page.click("Save")
        page.reads("/ is changed.")
        root, = (one for one in self.get("/definitions")["vhosts"] if one["name"] == "/")
        self.assertNotIn("default_queue_type", root["metadata"])
        self.has_no_errors()


class Frame(PageCase):
    def test_names_the_tag_that_an_address_needs(self):
        self.add_user("eve", "management", permissions=False)
        self.open("#/queues", "eve", "pw")
        self.browser.reads("You have access to no virtual host.")
        for address, tags in (("log", '"administrator"'), ("nodes", '"monitoring"'),
                              ("vhosts/%2F", '"administrator"'),
                              ("dynamic-shovels/%2F/s", '"monitoring" or "policymaker"')):
            self.go(f"#/{address}")
            self.browser.reads(f"You need the tag {tags} for this.")
        self.has_no_errors()

    def test_shows_the_version_and_the_name_of_the_cluster(self):
        version = subprocess.check_output([leveret_broker.LEVERET, "--version"], text=True).split()
        self.open("#/cluster-name")
        page = self.browser
        page.reads(f"Leveret {version[1]}")
        page.fill("name", HOSTILE)
        page.click("Save")
        page.until(lambda: HOSTILE in page.first(".brand").get_property("textContent"), "the name")
        self.assertEqual(HOSTILE, self.get("/cluster-name")["name"])
        page.until(lambda: HOSTILE in page.driver.title, "the title")
        self.shows_no_markup()
        self.has_no_errors()

    def test_opens_every_address_of_rabbitmq(self):
        self.channel.queue_declare(HOSTILE)
        self.channel.basic_consume(HOSTILE, lambda *_: None, consumer_tag=OTHER)
        self.done(201, "PUT", "/policies/%2F/p", {"pattern": "x", "definition": {"max-length": 1}})
        channel = self.get("/channels")[0]
        screens = [
            ("queues", "Queues", "New queue"),
            ("exchanges", "Exchanges", "New exchange"),
            ("exchanges/%2F/amq.default", "Exchanges", "Every queue is bound by its own name."),
            ("connections", "Connections", "shop"),
            (f"connections/{quoted(channel['connection_details']['name'])}", "Connections", OTHER),
            ("channels", "Channels", channel["name"]),
            (f"channels/{quoted(channel['name'])}", "Channels", OTHER),
            ("shovels", "Shovels", "New shovel"),
            ("federation", "Federation", "New upstream"),
            ("dynamic-shovels", "Shovels", "New shovel"),
            ("federation-upstreams", "Federation", "New upstream"),
            (f"nodes/{quoted(channel['node'])}", "Nodes", "Open files"),
            ("users", "Users", "New user"),
            ("users/guest", "Users", "Publish and bind"),
            ("vhosts", "Virtual hosts", "New virtual host"),
            ("vhosts/%2F", "Virtual hosts", "Users with access"),
            ("limits", "Virtual hosts", "At most"),
            ("policies", "Policies", "Operator policies"),
            ("policies/%2F/p", "Policies", "Change this policy"),
            ("feature-flags", "Feature flags", "quorum_queue"),
            ("deprecated-features", "Deprecated features", f"shop at 127.0.0.1\tguest\t{HOSTILE}"),
        ]
        self.open()
        page = self.browser
        for address, tab, text in screens:
            self.go(f"#/{address}")
            page.until(lambda: page.all("nav [aria-current]")[-1].text == tab, f"no tab {tab}")
            page.reads(text)
            self.shows_no_markup()
        self.has_no_errors()


if __name__ == "__main__":
    leveret_broker.main()
