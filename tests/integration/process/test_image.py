"""The image in the place of RabbitMQ's: what people mount, set and run."""

import os
import unittest

import leveret_broker
from image_root import ImageRoot
from leveret_broker import needs_own_broker

GET = """python3 -c '
import sys, urllib.request
with urllib.request.urlopen(sys.argv[1]) as answer:
    print(answer.status, answer.read().decode())
' """
# As guest, from where another machine would come.
LOG_IN = """python3 -W ignore -c '
import kombu
with kombu.Connection("amqp://10.1.1.1:5672//") as connection:
    connection.connect()
    print("heartbeat", connection.connection.server_heartbeat)
'
"""
SERVE = "docker-entrypoint.sh rabbitmq-server >/tmp/out 2>&1 &\n" \
    "rabbitmqctl -q await_startup\n"


@unittest.skipIf(os.geteuid() != 0, "a root of its own needs root")
@needs_own_broker
class ImageTest(unittest.TestCase):
    def setUp(self):
        self.image = ImageRoot()
        self.addCleanup(self.image.remove)

    def test_a_file_of_the_users_changes_what_it_says_and_nothing_else(self):
        self.image.write("etc/rabbitmq/rabbitmq.conf", "heartbeat = 30\n")
        said = self.image.run(
            SERVE + GET + "http://localhost:15672\n" + GET +
            "http://localhost:15692/metrics | grep -c ^rabbitmq_\n" + LOG_IN +
            "ps -o user= -C leveret,rabbitmq-server | sort -u\n"
            "rabbitmqctl -q stop\ncat /tmp/out")
        self.assertIn("200 <!doctype html>", said.lower())
        self.assertIn("Leveret", said)
        self.assertIn("heartbeat 30\nrabbitmq\n", said)
        self.assertNotIn("[warning]", said)

    def test_terms_of_erlang_are_a_configuration_too(self):
        self.image.write(
            "etc/rabbitmq/rabbitmq.config",
            '[{rabbit, [{heartbeat, 25}, {default_user, <<"scale">>},\n'
            ' {default_pass, <<"s3cret">>}]}].\n')
        said = self.image.run(
            SERVE + "rabbitmqctl -q list_users\n"
            "rabbitmqctl authenticate_user scale s3cret\n"
            "rabbitmqctl -q stop")
        self.assertIn("scale\t[administrator]", said)
        self.assertIn("Success", said)

    def test_a_script_waits_for_the_pid_file_and_adds_a_user(self):
        self.image.write("init.sh", """#!/bin/sh
( rabbitmqctl wait --timeout 60 $RABBITMQ_PID_FILE ; \\
rabbitmqctl add_user $RABBITMQ_USER $RABBITMQ_PASSWORD 2>/dev/null ; \\
rabbitmqctl set_user_tags $RABBITMQ_USER administrator ; \\
rabbitmqctl set_permissions -p / $RABBITMQ_USER  ".*" ".*" ".*" ; \\
rabbitmqctl -q list_users ; \\
rabbitmqctl -q stop ) &
rabbitmq-server $@ >/tmp/out
""").chmod(0o755)
        pid_file = "/var/lib/rabbitmq/mnesia/rabbitmq"
        said = self.image.run("/init.sh", RABBITMQ_PID_FILE=pid_file,
                              RABBITMQ_USER="me", RABBITMQ_PASSWORD="p")
        self.assertIn(f"Waiting for pid file '{pid_file}' to appear\npid is ",
                      said)
        self.assertIn("me\t[administrator]", said)
        self.assertFalse((self.image.path / pid_file[1:]).exists())

    def test_a_detached_server_can_be_asked_at_once(self):
        said = self.image.run(
            "rabbitmq-server -detached\n"
            "rabbitmqctl wait /var/lib/rabbitmq/mnesia/rabbit@mq.pid\n"
            "rabbitmqctl -q add_vhost shop\nrabbitmqctl -q stop\n" + SERVE +
            "rabbitmqctl -q list_vhosts\nrabbitmqctl -q stop")
        self.assertIn("are running on node 'rabbit@mq'", said)
        self.assertIn("shop\n", said)

    def test_a_detached_server_that_cannot_start_says_so(self):
        said = self.image.run(
            "rabbitmq-server -detached --set heartbeat=soon 2>&1 || echo $?")
        self.assertIn("heartbeat: expected an integer", said)
        self.assertTrue(said.endswith("\n78\n"), said)

    def test_data_lies_in_the_volume(self):
        volume = "/var/lib/rabbitmq/mnesia"
        declare = SERVE + "rabbitmqctl -q add_vhost shop\n" \
            "rabbitmqctl -q stop"
        self.image.run(declare, volumes=[volume])
        kept = self.image.path / ("volume" + volume) / "leveret"
        self.assertTrue((kept / "journal").exists())
        self.assertEqual(999, (kept / "journal").stat().st_uid)
        self.assertFalse(
            (self.image.path / "var/lib/rabbitmq/leveret").exists())
        said = self.image.run(
            SERVE + "rabbitmqctl -q list_vhosts\nrabbitmqctl -q stop",
            volumes=[volume])
        self.assertIn("shop\n", said)

    def test_only_the_brokers_files_change_their_owner(self):
        old = self.image.write("data/rabbit@old/schema.DAT", "old")
        own = self.image.write("data/spare-inodes/1", "")
        self.image.run(SERVE + "rabbitmqctl -q stop",
                       RABBITMQ_MNESIA_BASE="/data")
        self.assertEqual([0, 0, 999], [path.stat().st_uid
                                       for path in (old, old.parent, own)])

    def test_private_definitions_that_root_has_written_are_loaded(self):
        self.image.write("var/lib/rabbitmq/own.json", '{"vhosts": [{"name": "shop"}]}').chmod(0o600)
        self.image.write("etc/rabbitmq/rabbitmq.conf",
                         "load_definitions = /var/lib/rabbitmq/own.json\n")
        self.assertIn("shop\n", self.image.run(
            SERVE + "rabbitmqctl -q list_vhosts\nrabbitmqctl -q stop"))

    def test_a_volume_of_root_takes_a_journal_disk_a_log_and_a_backup(self):
        volume = self.image.path / "var/lib/rabbitmq"
        volume.chmod(0o770)
        for name in ("leveret/journal/lost+found", "leveret/log"):
            (volume / name).mkdir(parents=True)
        self.image.run(
            "docker-entrypoint.sh rabbitmq-server -detached\n"
            "rabbitmqctl backup /var/lib/rabbitmq/backup\nrabbitmqctl -q stop",
            RABBITMQ_LOGS="/var/lib/rabbitmq/leveret/log/broker.log")
        for name in ("backup/FORMAT", "leveret/log/broker.log"):
            self.assertEqual(999, (volume / name).stat().st_uid)

    def test_data_of_an_earlier_start_beside_the_volume_is_found(self):
        self.image.run(SERVE + "rabbitmqctl -q add_vhost shop\n"
                       "rabbitmqctl -q stop")
        said = self.image.run(
            SERVE + "rabbitmqctl -q list_vhosts\nrabbitmqctl -q stop\n"
            "cat /tmp/out", volumes=["/var/lib/rabbitmq/mnesia"])
        self.assertIn("shop\n", said)
        self.assertIn("has the data of an earlier start", said)

    def test_a_mounted_cookie_is_the_clusters_secret(self):
        self.image.write("var/lib/rabbitmq/.erlang.cookie",
                         "s3cret").chmod(0o400)
        said = self.image.run(
            SERVE + "rabbitmqctl environment | grep cluster.secret\n"
            "rabbitmqctl -q stop")
        self.assertIn("cluster.secret\t********", said)

    def test_definitions_that_nobody_names_are_loaded(self):
        self.image.write("etc/rabbitmq/definitions.json",
                         '{"vhosts": [{"name": "shop"}]}')
        said = self.image.run(
            SERVE + "rabbitmqctl -q list_vhosts\nrabbitmqctl -q stop")
        self.assertIn("shop\n", said)

    def test_unnamed_definitions_keep_a_configured_user(self):
        self.image.write("etc/rabbitmq/rabbitmq.conf", "default_user = app\ndefault_pass = pw\n")
        self.image.write("etc/rabbitmq/definitions.json",
                         '{"users": [{"name": "app", "password": "old"}]}')
        self.assertIn("Success", self.image.run(
            SERVE + "rabbitmqctl authenticate_user app pw\nrabbitmqctl -q stop"))

    def test_the_users_of_unnamed_definitions_replace_guest(self):
        self.image.write("etc/rabbitmq/definitions.json",
                         '{"users": [{"name": "app", "password": "pw"}]}')
        said = self.image.run(SERVE + "rabbitmqctl -s list_users\nrabbitmqctl -q stop")
        self.assertEqual("app\t[]\n", said)

    def test_a_failed_import_of_unnamed_definitions_stops_the_start(self):
        for text in ('{"queues": [{"name": "q", "vhost": "absent"}]}', "{"):
            self.image.write("etc/rabbitmq/definitions.json", text)
            said = self.image.run("timeout 60 rabbitmq-server 2>&1 || echo $?")
            self.assertRegex(said, r"(?s)definitions.json.*\n78\n$")


if __name__ == "__main__":
    leveret_broker.main()
