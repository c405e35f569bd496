"""`leveret ctl` as a client of the HTTP API, its views of ports, and the options of RabbitMQ 4."""

import base64
import json
import subprocess
import unittest
import urllib.error
import urllib.request

import pika

from ctl_case import CtlCase
from leveret_broker import LEVERET


class Routes(CtlCase):
    settings = ("management.tcp.ip=127.0.0.1", "management.tcp.port=0", "sqs.tcp.port=0",
                "management.path_prefix=/behind",
                "management.restrictions.operator_policy_changes.disabled=true")

    def status_of(self, method, path):
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.broker.http_port}/behind/api{path}", method=method,
            headers={"Authorization": "Basic " + base64.b64encode(b"guest:guest").decode()})
        try:
            with urllib.request.urlopen(request) as response:
                return response.status
        except urllib.error.HTTPError as error:
            return error.code

    def test_the_port_serves_no_route_of_ctl_and_keeps_its_restrictions(self):
        self.assertEqual(200, self.status_of("GET", "/overview"))
        for method, path in (("GET", "/ctl/status"), ("POST", "/ctl/stop"),
                             ("POST", "/ctl/list/connections")):
            self.assertEqual(404, self.status_of(method, path))
        self.ctl("set_operator_policy", "cap", ".", '{"max-length": 1}')
        self.assertEqual(405, self.status_of("DELETE", "/operator-policies/%2F/cap"))
        self.ctl("clear_operator_policy", "cap")

    def test_any_name_survives_the_path(self):
        for name in ("a/b", "..", "%41?x#y {0}", "without-permissions", "bulk-delete"):
            self.ctl("add_user", name, "secret")
            self.ctl("set_permissions", name, "a", "b", "c")
            self.assertEqual("a", self.rows("list_user_permissions", name)[0]["configure"])
            self.ctl("delete_user", name)
        self.assertEqual(["guest"], [row["user"] for row in self.rows("list_users")])
        self.ctl("list_policies", "-p", "", code=65)

    def test_the_export_of_a_virtual_host_goes_where_the_command_says(self):
        file = self.directory / "shop.json"
        file.write_text(json.dumps({
            "original_vhost_name": "shop", "queues": [{"name": "orders", "durable": True}]}))
        self.ctl("import_definitions", "-p", "/", str(file))
        self.assertEqual([{"name": "/"}], self.rows("list_vhosts"))
        self.ctl("import_definitions", str(file))
        for vhost in ("/", "shop"):
            self.assertEqual([{"name": "orders"}], self.rows("list_queues", "-p", vhost, "name"))

    def test_doctor_names_a_stored_shovel_that_cannot_run(self):
        file = self.directory / "shovels.json"
        file.write_text(json.dumps({"parameters": [
            {"vhost": "/", "component": "shovel", "name": f"to-{to}", "value": {
                "src-uri": "amqp://", "src-queue": "a", "dest-uri": "amqp://", "dest-queue": to}}
            for to in "ab"]}))
        self.ctl("import_definitions", str(file))
        said = subprocess.run([LEVERET, "doctor", "--data-dir", self.directory / "data"],
                              capture_output=True, text=True, check=False).stdout
        self.assertIn("warning  shovel 'to-a' in vhost '/' stays, but will not run: the", said)
        self.assertNotIn("to-b", said)

    def test_every_view_has_every_port(self):
        listeners = self.rows("listeners")["listeners"]
        self.assertEqual({"amqp", "http", "http/sqs"}, {one["protocol"] for one in listeners})
        self.assertEqual(listeners, self.rows("status")["listeners"])
        members, = self.rows("cluster_status")["listeners"].values()
        self.assertEqual([one["port"] for one in listeners], [one["port"] for one in members])
        self.assertIn("on Leveret " + self.ctl("version"), self.ctl("cluster_status"))

    def test_options_of_rabbitmq_4(self):
        self.ctl("check_port_connectivity", "-a", "127.0.0.1")
        self.ctl("check_port_connectivity", "--address", "127.0.0.2", code=69)
        self.ctl("log_location", "-a")
        self.assertRegex(self.ctl("status", "--unit", "mb"), r"memory used: [\d.]+ mb")
        self.ctl("add_vhost", "v", "-d", "text")
        self.assertIn({"description": "text"}, self.rows("list_vhosts", "description"))
        self.ctl("update_vhost_metadata", "v", "--protected-from-deletion")
        self.ctl("delete_vhost", "v", code=65)
        self.ctl("update_vhost_metadata", "v", "--protected-from-deletion=false")
        self.ctl("delete_vhost", "v")
        self.assertIn("\nstatus\n", self.ctl("help", "--list-commands"))
        self.ctl("forget_cluster_node", "--offline", "rabbit@other", code=64)
        self.ctl("stop", "--idempotent")
        self.ctl("stop", "--idempotent")
        self.ctl("stop", code=69)

    def test_peek_says_why_a_message_died(self):
        channel = self.connect().channel()
        channel.confirm_delivery()
        channel.queue_declare("dead")
        channel.queue_declare("jobs", arguments={
            "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"})
        channel.basic_publish("", "jobs", b"a\nb\x1b", pika.BasicProperties(headers={"id": 7}))
        channel.basic_reject(channel.basic_get("jobs")[0].delivery_tag, requeue=False)
        self.wait_for(lambda: len(self.rows("peek_messages", "dead")), 1)
        line, = self.ctl("-s", "peek_messages", "dead").splitlines()
        *_, payload, headers, died = line.split("\t")
        self.assertEqual((r"a\nb\x1b", 7, "rejected in queue 'jobs'"),
                         (payload, json.loads(headers)["id"], died))

    def test_delayed_messages_can_be_seen_and_dropped(self):
        channel = self.connect().channel()
        channel.confirm_delivery()
        channel.exchange_declare("later", "x-delayed-message", durable=True,
                                 arguments={"x-delayed-type": "direct"})
        for number in range(4):
            channel.basic_publish("later", "k", str(number), pika.BasicProperties(
                headers={"x-delay": 3_600_000 + 1000 * number}))
        rows = self.rows("peek_delayed_messages", "later")
        self.assertEqual(list("0123"), [row["payload"] for row in rows])
        self.assertRegex(rows[0]["due_at"], r"^\d{4}-.*Z$")
        self.ctl("drop_delayed_messages", "later", "--positions", str(rows[1]["position"]))
        self.ctl("drop_delayed_messages", "later", "1")
        self.assertEqual(list("23"),
                         [row["payload"] for row in self.rows("peek_delayed_messages", "later")])
        self.assertEqual([{"dropped": 2, "left": 0}],
                         self.rows("drop_delayed_messages", "later", "all"))
        self.ctl("peek_delayed_messages", "amq.direct", code=65)
        self.ctl("peek_delayed_messages", "absent", code=69)


if __name__ == "__main__":
    unittest.main()
