"""The code blocks of README.md and docs/, and running their commands.

A block of `sh` is run as it stands, with a broker. A second word says what it
needs and a test does not have (```sh docker): such a block is only looked at.
"""

import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path
from typing import NamedTuple

from leveret_broker import LEVERET, ROOT, Broker

BLOCK = re.compile(r"^```([^\n`]*)\n(.*?)^```$", re.M | re.S)
NEEDS = {"docker", "kubectl", "systemd", "build", "cluster"}
SERVE = "leveret serve "
TOOLS = str(ROOT / "build/tools/usr/bin")
# What pages name, and a test has elsewhere.
PLACES = ("/var/lib/leveret", "/var/lib/leveret-backups", "/etc/leveret",
          "/backup")


class Block(NamedTuple):
    page: Path
    language: str
    needs: str
    text: str


def pages():
    return [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]


def blocks(*languages, of=None):
    found = []
    for page in [of] if of else pages():
        for words, text in BLOCK.findall(page.read_text()):
            language, _, needs = words.partition(" ")
            if language in languages:
                found.append(Block(page, language, needs, text))
    return found


class Reader:
    """Somebody who types what a page says, on a machine of their own.

    The machine is a directory; ports are free ones of loopback."""

    def __init__(self, directory):
        self.directory = Path(directory)
        self.brokers = {}  # by data directory
        self.ports = {}  # by what a page calls them
        for place in PLACES:
            Path(self.place(place)).mkdir(parents=True)
        (self.directory / "etc/leveret/leveret.conf").write_text(
            "heartbeat = 30\n")
        # A page that curl cannot get is an error.
        (self.directory / ".curlrc").write_text("fail\nsilent\n")
        (self.directory / "bin").mkdir()
        for name in ("leveret", "rabbitmqctl"):
            (self.directory / "bin" / name).symlink_to(LEVERET)

    def place(self, path):
        return str(self.directory) + path

    @property
    def environment(self):
        return {**os.environ, "CURL_HOME": str(self.directory),
                "LEVERET_DATA_DIR": self.place("/var/lib/leveret"),
                "PATH": f"{self.directory}/bin:{os.environ['PATH']}:{TOOLS}"}

    def serve(self, arguments=()):
        """`leveret serve`; answers the data directory."""
        settings = {"listeners.tcp.default": "127.0.0.1:5672"}
        data = self.place("/var/lib/leveret")
        words = iter(arguments)
        for word in words:
            if word == "--data-dir":
                data = str(self.directory / next(words))
            elif word == "--set":
                key, _, value = next(words).partition("=")
                settings[key] = value
            elif word not in ("--detached", "--isolated"):
                raise ValueError(f"leveret serve {word}")
        self.stop(data)
        called = settings.pop("listeners.tcp.default").split(":")[-1]
        sqs = settings.get("sqs.tcp.port")
        if sqs:
            settings["sqs.tcp.port"] = "0"
        broker = Broker(data, [f"{key}={value}" for key, value in
                               settings.items()] + [
            "management.tcp.ip=127.0.0.1", "management.tcp.port=0",
            "prometheus.tcp.listener=127.0.0.1:0"]).start()
        self.brokers[data] = broker
        self.ports[called] = broker.port
        if sqs:
            self.ports[sqs] = broker.ports["sqs"]
        if called == "5672":
            self.ports["15672"] = broker.http_port
            self.ports["15692"] = broker.ports["prometheus"]
        return data

    def stop(self, data):
        broker = self.brokers.pop(data, None)
        if broker and broker.is_running():
            broker.stop()

    def stop_all(self):
        for data in list(self.brokers):
            self.stop(data)

    def here(self, text):
        """The same with this machine's places and ports."""
        for place in PLACES:
            text = re.sub(rf"(?<![\w.]){place}(?![\w-])", self.place(place),
                          text)
        text = text.replace("old.example:5672", "127.0.0.1:5673")
        for called, port in self.ports.items():
            text = re.sub(rf"(localhost|127\.0\.0\.1):{called}\b",
                          f"127.0.0.1:{port}", text)
            text = text.replace(f"--port={called}", f"--port={port}")
        # Where a URL leaves the port out.
        return re.sub(r"(amqp://[\w:]+@localhost)(?![:\w])",
                      rf"\1:{self.ports['5672']}", text)

    def type(self, text):
        """Answers what was printed; raises AssertionError."""
        printed, lines = "", []
        for line in text.split("\n") + [SERVE]:
            if line.startswith("rabbitmqadmin ") and not shutil.which(
                    "rabbitmqadmin", path=self.environment["PATH"]):
                continue  # ./dev test-all fetches it
            if not line.startswith(SERVE):
                lines.append(line)
                continue
            printed += self.run("\n".join(lines))
            lines = []
            if line != SERVE:
                self.serve(shlex.split(self.here(line), comments=True)[2:])
        return printed

    def run(self, text):
        done = subprocess.run(
            ["bash", "-euc", self.here(text)], env=self.environment,
            cwd=self.directory, capture_output=True, text=True, check=False,
            stdin=subprocess.DEVNULL)
        if done.returncode != 0:
            raise AssertionError(
                f"exit {done.returncode}: {text}\n{done.stdout}{done.stderr}")
        return done.stdout


def fault_of(block):
    """What is wrong with commands that are not run; None: nothing."""
    if block.needs == "tutorial":
        return None  # test_manual_tutorial.py runs these.
    if block.needs not in NEEDS:
        return f"nobody knows what '{block.needs}' is"
    done = subprocess.run(["bash", "-n"], input=block.text, text=True,
                          capture_output=True, check=False)
    if done.returncode != 0:
        return done.stderr
    line = ""
    for part in block.text.split("\n"):
        line += part + "\n"
        try:
            words = shlex.split(re.sub(r"\$\([^)]*\)", "said", line),
                                comments=True)
        except ValueError:
            continue  # A quoted argument continues on the next line.
        while words and re.fullmatch(r"\w+=.*", words[0]):
            words.pop(0)
        fault = fault_of_words(words)
        if fault:
            return f"{line}: {fault}"
        line = ""
    return None


def fault_of_words(words):
    for word in words:
        path = ROOT / word
        if re.match(r"(docker|tests|\.)/[\w./-]+\.\w+$", word):
            if not path.exists():
                return f"there is no {word}"
    if words[:1] == ["./dev"]:
        known = (ROOT / "dev").read_text()
        return None if f"command_{words[1]}()" in known else "no such command"
    if "rabbitmqctl" in words:
        words = ["leveret", "ctl", *words[words.index("rabbitmqctl") + 1:]]
    if words[:2] == ["leveret", "ctl"]:
        # Nobody answers there; what cannot be understood is 64 before.
        # Some verbs wait for a broker.
        if "--timeout" in words:
            at = words.index("--timeout")
            del words[at:at + 2]
        done = subprocess.run(
            [LEVERET, *words[1:], "-t", "1"], capture_output=True, text=True,
            env={**os.environ, "LEVERET_DATA_DIR": "/nonexistent"},
            check=False, timeout=60)
        return done.stderr if done.returncode == 64 else None
    if words and shutil.which(words[0]) is None and words[0] not in (
            "docker", "kubectl", "leveret", "systemctl", "rabbitmq-server",
            "cmake") and not words[0].startswith("build/") and not (ROOT / words[0]).is_file():
        return f"there is no {words[0]}"
    return None
