"""The code blocks of README.md and docs/, and running their commands.

The words after a block's opening fence say what happens to it:

    sh            is run as it stands, in the order of its page, beside a broker.
    python, ini   is saved for those commands, if its first line is `# NAME.py` or `# NAME.conf`.
    text output   has lines that the commands before it must print, in this order.
    sh docker     needs something that a test does not have (see NEEDS), so it is not run.
    sh nodes      is run by a test of its own (see RUN_APART).
"""

import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path
from typing import NamedTuple

from cluster_nodes import PortHolder
from leveret_broker import LEVERET, ROOT, Broker, spawn
from polling import await_true

# A block within a list item is indented.
BLOCK = re.compile(r"^( *)```([^\n`]*)\n(.*?)^\1```$", re.M | re.S)
NEEDS = {"build", "cluster", "docker", "go", "kubectl", "maven", "nginx", "package", "systemd"}
# test_manual_tutorial.py runs the last of these, and test_manual_examples.py the others.
RUN_APART = {"ldap", "nodes", "tutorial"}
SERVE = re.compile(r"^leveret serve ((?:.*\\\n)*.*)$", re.M)
TOOLS = str(ROOT / "build/tools/usr/bin")
# What pages name, and a test has elsewhere.
PLACES = ("/var/lib/leveret", "/var/lib/leveret-backups", "/etc/leveret",
          "/backup")
PORTS = {"1883", "8883", "5671", "5672", "5673", "5674", "9324", "9325", "15671", "15672", "15674",
         "15675", "15692", "61613", "61614",
         "5681", "5682", "5683", "15681", "15682", "15683", "25681", "25682", "25683"}
LISTENER_KEY = re.compile(r"(\w+\.)?listeners\.(tcp|ssl)\.\w+|(\w+\.(tcp|ssl)|cluster)\.listener")
PORT_KEY = re.compile(r"(\w+\.(?:tcp|ssl))\.port")
# Commands that take longer than this hang. Nothing is measured against it.
HANGS_S = 120


class Block(NamedTuple):
    page: Path
    language: str
    needs: str
    text: str

    @property
    def is_run(self):
        return (self.language, self.needs) == ("sh", "")

    @property
    def is_output(self):
        return (self.language, self.needs) == ("text", "output")

    @property
    def file_name(self):
        """Returns the name under which the reader saves the block, or None."""
        named = re.match(r"# (\w+\.(py|conf))\n", self.text)
        return named[1] if named and self.language in ("python", "ini") else None


def pages():
    return [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]


def blocks(*languages, of=None):
    """Returns the blocks in these languages, or all blocks if no language is named."""
    found = []
    for page in [of] if of else pages():
        for indent, words, text in BLOCK.findall(page.read_text()):
            language, _, needs = words.partition(" ")
            if language in languages or not languages:
                found.append(Block(page, language, needs, re.sub(f"(?m)^{indent}", "", text)))
    return found


class Reader:
    """Types what a page says, as a user would on a machine of their own.

    The machine is a directory, and each port that a page prints becomes a free one of loopback.
    The reader starts the broker of a `leveret serve` line itself, so that none outlives the test.
    """

    def __init__(self, directory):
        self.directory = Path(directory)
        self.brokers = {}  # by data directory
        self.ports = {}  # by what a page calls them
        self.holders = []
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

    def port(self, printed):
        """Returns the port that stands for a printed one. It stays the same across restarts."""
        if int(printed) in (0, *self.ports.values()):
            return int(printed)
        if printed not in self.ports:
            self.holders.append(PortHolder())
            self.ports[printed] = self.holders[-1].number
        return self.ports[printed]

    @property
    def environment(self):
        return {**os.environ, "CURL_HOME": str(self.directory), "no_proxy": "*",
                "LEVERET_DATA_DIR": self.place("/var/lib/leveret"),
                "PATH": f"{self.directory}/bin:{os.environ['PATH']}:{TOOLS}"}

    def serve(self, arguments=()):
        """Does what `leveret serve` does with these arguments, and returns the data directory."""
        data, settings, environment = self.place("/var/lib/leveret"), {}, {}
        listeners = {"listeners.tcp.default": "5672"}
        words = iter(arguments)
        for word in words:
            if word == "--data-dir":
                data = str(self.directory / next(words))
            elif word == "--config":
                file = self.directory / next(words)
                environment["RABBITMQ_CONFIG_FILE"] = str(file)
                listeners.update(re.findall(r"^([\w.]+) *= *(\S+)", file.read_text(), re.M))
            elif word == "--set":
                key, _, value = next(words).partition("=")
                settings[key] = value
            elif word not in ("--detached", "--isolated"):
                raise ValueError(f"leveret serve {word}")
        if data == self.place("/var/lib/leveret") and not environment:
            listeners.update({"management.tcp.port": "15672", "prometheus.tcp.port": "15692"})
        settings.update(self.on_loopback({**listeners, **settings}))
        self.stop(data)
        # A page that starts a broker on the default port expects none to run there.
        if settings["listeners.tcp.default"] == f"127.0.0.1:{self.port('5672')}":
            self.stop(self.place("/var/lib/leveret"))
        broker = self.brokers[data] = Broker(
            data, [f"{key}={value}" for key, value in settings.items()], environment,
            prefix=["env", "-C", str(self.directory)])
        broker.launch()
        if "cluster.listener" in settings:
            # `--detached` returns once the node replies, which is before its cluster has formed.
            await_true(lambda: not broker.is_running() or replies(data), broker.log_text)
        if "cluster.listener" not in settings or not broker.is_running():
            broker.await_ready()
        return data

    def on_loopback(self, settings):
        """Returns settings that move the listeners among these to free ports of loopback."""
        moved = {}
        for key, value in settings.items():
            if LISTENER_KEY.fullmatch(key) and value != "none":
                moved[key] = f"127.0.0.1:{self.port(value.split(':')[-1])}"
            elif section := PORT_KEY.fullmatch(key):
                moved.update({key: self.port(value), f"{section[1]}.ip": "127.0.0.1"})
        return moved

    def stop(self, data):
        broker = self.brokers.pop(data, None)
        if broker and broker.is_running():
            broker.stop()

    def stop_all(self):
        for data in list(self.brokers):
            self.stop(data)
        for holder in self.holders:
            holder.socket.close()

    def here(self, text):
        """Returns the text with this machine's places and ports."""
        for place in PLACES:
            text = re.sub(rf"(?<![\w.]){place}(?![\w-])", self.place(place),
                          text)
        text = text.replace("old.example:5672", "127.0.0.1:5673")
        # A URL can leave the default port out.
        text = re.sub(r"(amqp://[\w:]+@(localhost|127\.0\.0\.1))(?![:\w])", r"\1:5672", text)
        # A TLS client compares the host's name with the certificate, so its URL keeps the name.
        text = re.sub(r"\b((?:amqp|http)://(?:\S+@)?)localhost:", r"\g<1>127.0.0.1:", text)
        printed = "|".join(PORTS | set(self.ports))
        return re.sub(rf"\b({printed})\b", lambda found: str(self.port(found[0])), text)

    def follow(self, found):
        """Follows a page's blocks, and returns what was printed. Raises AssertionError."""
        printed = []
        for block in found:
            if block.file_name:
                (self.directory / block.file_name).write_text(self.here(block.text))
            elif block.is_run:
                printed.append(self.type(block.text))
            elif block.is_output:
                expect_lines(self.here(block.text), printed[-1])
        return "".join(printed)

    def type(self, text):
        """Returns what the commands have printed. Raises AssertionError."""
        commands, *rest = SERVE.split(text)
        printed = self.run(commands)
        for arguments, commands in zip(rest[::2], rest[1::2]):
            self.serve(shlex.split(self.here(arguments.replace("\\\n", "")), comments=True))
            printed += self.run(commands)
        return printed

    def run(self, text):
        if re.search(r"(?m)^[^#\n]*leveret serve ", text):
            raise AssertionError(f"`leveret serve` must begin its line, to be stopped: {text}")
        # A process in the background would keep a pipe open, so the output goes to files.
        with tempfile.TemporaryFile("w+") as output, tempfile.TemporaryFile("w+") as errors:
            shell = spawn(["bash", "-euc", self.here(text)], env=self.environment,
                          cwd=self.directory, stdin=subprocess.DEVNULL, stdout=output,
                          stderr=errors, start_new_session=True)
            with contextlib.suppress(subprocess.TimeoutExpired):
                shell.wait(HANGS_S)
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
            output.seek(0)
            errors.seek(0)
            if shell.wait() != 0:
                raise AssertionError(
                    f"exit {shell.returncode}: {text}\n{output.read()}{errors.read()}")
            return output.read()


def replies(data):
    return subprocess.run([LEVERET, "ctl", "--data-dir", data, "ping"],
                          capture_output=True, check=False).returncode == 0


def expect_lines(shown, printed):
    """Requires the shown lines among the printed ones, in order. Spacing does not count."""
    remaining = (line.split() for line in printed.splitlines())
    for line in shown.splitlines():
        if line.split() not in remaining:
            raise AssertionError(f"the page shows {line!r}, but the commands print:\n{printed}")


def fault_of(block):
    """Returns what is wrong with a block that says what it needs, or None."""
    if block.needs in RUN_APART:
        return None
    if block.needs not in NEEDS:
        return f"'{block.needs}' is none of {sorted(NEEDS)}"
    if block.language != "sh":
        return None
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
            "docker", "kubectl", "leveret", "systemctl", "rabbitmq-server", "sudo", "mvn",
            "cmake", "export") and not (
                words[0].startswith("build/") or (ROOT / words[0]).is_file()):
        return f"there is no {words[0]}"
    return None
