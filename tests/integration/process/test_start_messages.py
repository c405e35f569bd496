"""What the broker says when it starts: what it runs on, and with the usual
mistakes their cause, the way out, and an exit code that ends restarts."""

import json
import os
import re
import shutil
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

from leveret_broker import LEVERET, Broker, needs_own_broker

CONFIGURATION_IS_WRONG = 78
NOBODY = 65534
# The broker asserts that the kernel supplies random bytes.
NO_RANDOM = "long getrandom(void* to, unsigned long size, unsigned flags) { return -1; }"


@needs_own_broker
class StartMessagesTest(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="leveret-start-")
        self.addCleanup(scratch.cleanup)
        self.directory = Path(scratch.name)
        self.data = self.directory / "data"

    def refused(self, *arguments, prefix=(), binary=LEVERET):
        """What it prints as it ends; it would end so again."""
        done = subprocess.run(
            [*prefix, binary, "serve", "--data-dir", self.data, "--set",
             "listeners.tcp.default=127.0.0.1:0", *arguments],
            capture_output=True, text=True, check=False)
        self.assertEqual(CONFIGURATION_IS_WRONG, done.returncode, done.stderr)
        return done.stderr

    def test_a_failed_assertion_allows_a_restart(self):
        source, library = self.directory / "no_random.c", self.directory / "no_random.so"
        source.write_text(NO_RANDOM)
        subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, source], check=True)
        broker = Broker(self.data, env={"LD_PRELOAD": str(library)})
        self.assertRaisesRegex(RuntimeError, "(?s)exit 70.*assertion failed", broker.start)

    def test_no_library_is_loaded_from_the_current_directory(self):
        (self.directory / "libstdc++.so.6").write_text("This is not a library.")
        done = subprocess.run([os.path.abspath(LEVERET), "--version"], cwd=self.directory,
                              capture_output=True, text=True, check=False)
        self.assertEqual(0, done.returncode, done.stderr)

    def refused_as_nobody(self):
        if os.geteuid() != 0:
            self.skipTest("only root can be somebody else")
        # Where the binary lies nobody may have no way to it.
        binary = self.directory / "leveret"
        shutil.copy(LEVERET, binary)
        self.directory.chmod(0o755)
        return self.refused(binary=binary, prefix=[
            "setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}",
            "--clear-groups"])

    def test_a_directory_of_another_user(self):
        self.data.mkdir()
        said = self.refused_as_nobody()
        self.assertIn(f"data_dir: cannot write to {self.data}: Permission "
                      "denied. It belongs to user root (0), and this process "
                      f"runs as nobody ({NOBODY})", said)

    def test_definitions_that_are_too_large(self):
        file = self.directory / "definitions.json"
        with open(file, "wb") as large:
            large.truncate(200_000_000)  # holds nothing on the disk
        settings = ("--set", f"load_definitions={file}", "--set",
                    "total_memory_available_override_value=64MB")
        self.assertIn(f"load_definitions: {file}: a file of 200000000 bytes, "
                      "above the limit of 16000000 bytes",
                      self.refused(*settings))
        file.write_text('{"a":[' + "0," * 3_000_000 + "0]}")
        self.assertIn(f"{file}: takes more than 32000000 bytes of memory",
                      self.refused(*settings))
        self.assertIn("/dev/zero: a device with more than the limit of "
                      "16000000 bytes", self.refused(
                          *settings, "--set", "load_definitions=/dev/zero"))

    def test_definitions_from_a_pipe(self):
        file = self.directory / "definitions.json"
        os.mkfifo(file)
        # Whoever writes may come later.
        writer = threading.Thread(
            target=file.write_text, args=('{"vhosts":[{"name":"piped"}]}',))
        writer.start()
        broker = Broker(self.data, [f"load_definitions={file}"]).start()
        writer.join()
        self.assertEqual(0, broker.stop())

    def test_files_of_another_user(self):
        broker = Broker(self.data).start()
        self.assertEqual(0, broker.stop())
        os.chown(self.data, NOBODY, NOBODY)
        self.assertIn(f"cannot write to {self.data}/lock: Permission denied",
                      self.refused_as_nobody())

    def test_a_directory_that_cannot_be_made(self):
        self.assertIn(f"cannot write to {self.directory}: Permission denied",
                      self.refused_as_nobody())

    def test_missing_definitions(self):
        self.assertIn(
            "load_definitions: /nowhere/x.json: No such file or directory",
            self.refused("--set", "load_definitions=/nowhere/x.json"))

    def test_a_log_that_cannot_be_written(self):
        self.assertIn(
            f"log.file: cannot write to {self.directory}: Is a directory",
            self.refused("--set", f"log.file={self.directory}"))

    def test_an_empty_variable_selects_no_other_directory(self):
        conf = self.directory / "leveret.conf"
        conf.write_text("data_dir = $(DATA)\n")
        self.assertIn(f"{conf}:1: data_dir: ", self.refused(
            "--config", conf, prefix=["env", "DATA="]))
        for option in ("--data-dir", "--config"):
            done = subprocess.run([LEVERET, "config", option, ""], capture_output=True, text=True)
            self.assertIn(f"{option}: it is empty", done.stderr)

    def test_a_fault_in_a_named_file_has_the_line_of_its_key(self):
        conf = self.directory / "leveret.conf"
        conf.write_text("listeners.ssl.1 = 127.0.0.1:0\nssl_options.certfile = /nowhere\n")
        self.assertIn(f"{conf}:2: ssl_options.certfile: ", self.refused("--config", conf))

    def test_one_start_names_all_mistakes_in_settings_and_files(self):
        conf = self.directory / "leveret.conf"
        files = ("listeners.ssl.1 = 127.0.0.1:0\nssl_options.certfile = /no/cert\n"
                 "ssl_options.keyfile = /no/key\nload_definitions = /no/file\n")
        for more, lines in (("", "234"), ("heartbeat = soon\nnonsense\n", "23456")):
            conf.write_text(files + more)
            said = self.refused("--config", conf)
            self.assertEqual(list(lines), sorted(
                re.findall(rf"^leveret: {re.escape(str(conf))}:(\d)", said, re.M)), said)

    def test_a_detached_start_fails_with_its_import(self):
        definitions = self.directory / "definitions.json"
        definitions.write_text(json.dumps({"vhosts": [{"name": "/"}], "queues": [
            {"name": "q", "arguments": {"x-message-ttl": "soon"}}]}))
        member = ["cluster.secret=secret", "cluster.listener=127.0.0.1:0",
                  "cluster_formation.target_cluster_size_hint=3"]
        for settings in (["log.console=false"], member):
            words = [word for one in (f"load_definitions={definitions}", *settings)
                     for word in ("--set", one)]
            self.assertIn("x-message-ttl", self.refused("--detached", *words))
            shutil.rmtree(self.data, ignore_errors=True)

    def test_an_invalid_sqs_attribute_fails_the_import(self):
        definitions = self.directory / "definitions.json"
        for value, named in (({"attributes": {"VisibilityTimeout": -1}}, "VisibilityTimeout"),
                             ({"attributes": {"VisibiltyTimeout": 1}}, "VisibiltyTimeout"),
                             ({"attributes": {"Policy": "{"}}, "Policy"),
                             ({"Attributes": {}}, "'attributes'")):
            definitions.write_text(json.dumps(
                {"parameters": [{"component": "sqs-queue", "name": "q", "value": value}]}))
            self.assertIn(named, self.refused("--set", f"load_definitions={definitions}"))

    def test_rabbitmqctl_has_the_option_version(self):
        (self.directory / "rabbitmqctl").symlink_to(os.path.abspath(LEVERET))
        said = subprocess.check_output([self.directory / "rabbitmqctl", "--version"], text=True)
        self.assertRegex(said, r"^\d+\.\d+\.\d+\n$")

    def test_advanced_config_beside_the_main_file_applies_wholly(self):
        conf = self.directory / "leveret.conf"
        conf.write_text("heartbeat = 1\n")
        (self.directory / "advanced.config").write_text(
            '[{rabbit, [{tcp_listeners, [{"127.0.0.1", 0}]}, {loopback_users, [<<"admin">>]}]}].')
        said = subprocess.run([LEVERET, "config", "--config", conf], check=True,
                              capture_output=True, text=True).stdout
        for line in ("listeners.tcp.1 = 127.0.0.1:0", "loopback_users.admin = true",
                     "loopback_users.guest = true"):
            self.assertIn(line, said)

    def test_what_runs_on_what(self):
        conf = self.directory / "leveret.conf"
        conf.write_text("data_dir = /srv/elsewhere\n"
                        "listeners.tcp.default = 127.0.0.1:0\n")
        process = subprocess.Popen(
            [LEVERET, "serve", "--config", conf], text=True,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            env={**os.environ, "LEVERET_DATA_DIR": str(self.data)})
        with process:
            for line in process.stdout:
                if line.startswith("Server startup complete"):
                    break
            process.kill()
            first, second, *rest = process.stderr.readlines()
        self.assertRegex(first, r"\[info\] leveret [\d.]+; data directory: "
                         f"{self.data}; configuration files: {conf}\n")
        self.assertIn(
            f"[warning] {conf}:1: data_dir has no effect: environment "
            "LEVERET_DATA_DIR overrides it\n", second)
        self.assertIn(f"config file(s) : {conf}\n", "".join(rest))


if __name__ == "__main__":
    unittest.main()
