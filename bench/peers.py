"""The brokers that bench/compare loads: those that somebody else runs, and those that it starts itself."""
import contextlib
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "tests/integration/helpers"))
import certificates  # noqa: E402
from free_ports import free_port  # noqa: E402

START_TIMEOUT_S = 60
IDLE_AFTER_S = 2
RABBITMQ = "/usr/lib/rabbitmq/bin/rabbitmq-server"


def answers(port):
    """True when an AMQP server sends connection.start."""
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=1) as client:
            client.sendall(b"AMQP\x00\x00\x09\x01")
            client.settimeout(5)
            return client.recv(7)[:1] == b"\x01"
    except OSError:
        return False


def status_kb(pid, field):
    for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith(f"{field}:"):
            return int(line.split()[1])
    return 0


class Peer:
    """A broker that somebody else runs."""

    def __init__(self, name, url, pid):
        self.name, self.url, self.pid = name, url, pid
        self.first_answer_s = self.idle_kb = self.idle_resident_kb = None

    def pids(self):
        return [self.pid]

    def takes(self, _options):
        """Whether it can be loaded with these options of `leveret bench`."""
        return True

    def start(self):
        pass

    def stop(self):
        pass

    def restart(self):
        print(f"  {self.name} should be restarted: it runs on its own", file=sys.stderr)


class OwnBroker(Peer):
    """A broker that we start and stop, on a folder that is empty each time; with `tls` it is loaded through a TLS listener."""

    def __init__(self, name, tls):
        super().__init__(name, None, None)
        self.tls = tls
        self.process = self.folder = None

    def start(self, idle_s=IDLE_AFTER_S):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix=f"leveret-compare-{self.name}-"))
        self.port = free_port()
        self.url = f"amqp://guest:guest@127.0.0.1:{self.port}"
        self.tls_settings = {}
        if self.tls:
            self.listen_with_tls()
        self.launch()
        time.sleep(idle_s)
        self.idle_kb = status_kb(self.pid, "RssAnon")
        self.idle_resident_kb = status_kb(self.pid, "VmRSS")

    def launch(self):
        command, environment = self.command()
        with open(self.folder / "output.log", "wb") as log:
            begin = time.monotonic()
            self.process = subprocess.Popen(
                command, env={**os.environ, **environment}, stdin=subprocess.DEVNULL,
                stdout=log, stderr=log, start_new_session=True)
        self.await_first_answer(begin)
        self.pid = self.server_pid()

    def restart_with_data(self):
        self.process.terminate()
        self.process.wait(timeout=START_TIMEOUT_S)
        self.launch()

    def listen_with_tls(self):
        authority = certificates.Authority(self.folder)
        certificate, key = authority.issue("server")
        port = free_port()
        self.url = f"amqps://guest:guest@127.0.0.1:{port}?cacertfile={authority.file}"
        self.tls_settings = {
            "listeners.ssl.1": f"127.0.0.1:{port}", "ssl_options.cacertfile": authority.file,
            "ssl_options.certfile": certificate, "ssl_options.keyfile": key}

    def await_first_answer(self, begin):
        while not answers(self.port):
            late = time.monotonic() - begin > START_TIMEOUT_S
            if late or self.process.poll() is not None:
                output = (self.folder / "output.log").read_text(errors="replace")
                self.stop()
                sys.exit(f"{self.name} did not start:\n{output[-2000:]}")
            time.sleep(0.001)
        self.first_answer_s = time.monotonic() - begin

    def server_pid(self):
        return self.process.pid

    def stop(self):
        if self.process:
            for stop_signal in (signal.SIGTERM, signal.SIGKILL):
                self.signal_all(stop_signal)
                try:
                    self.process.wait(timeout=20)
                    break
                except subprocess.TimeoutExpired:
                    pass
            self.signal_all(signal.SIGKILL)
            self.process = None
        if self.folder:
            shutil.rmtree(self.folder, ignore_errors=True)

    def signal_all(self, number):
        try:
            os.killpg(self.process.pid, number)
        except ProcessLookupError:
            pass

    def restart(self):
        self.stop()
        self.start()


class Leveret(OwnBroker):
    def __init__(self, binary, settings, tls=False, name="leveret"):
        super().__init__(name, tls)
        self.binary, self.settings = binary, settings

    def command(self):
        settings = [f"listeners.tcp.default=127.0.0.1:{self.port}", *self.settings]
        command = [self.binary, "serve", "--data-dir", str(self.folder / "data")]
        settings += [f"{key}={value}" for key, value in self.tls_settings.items()]
        for setting in settings:
            command += ["--set", setting]
        return command, {}


class LeveretCluster(Peer):
    """Nodes that replicate all durable queues. Clients connect to the first."""

    def __init__(self, binary, settings, size, name):
        super().__init__(name, None, None)
        self.binary, self.settings, self.size = binary, settings, size
        self.running = contextlib.ExitStack()

    def start(self):
        import cluster_nodes  # It needs pika, which the other brokers do not.
        with contextlib.ExitStack() as stack:
            folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="leveret-compare-"))
            self.cluster = cluster_nodes.Cluster(folder, self.size, self.size, replicate="durable")
            stack.callback(self.cluster.close)
            for node in self.cluster.nodes:
                node.binary = node.ctl_binary = self.binary
                node.settings = list(self.settings)
            self.cluster.start()
            self.cluster.await_ready()
            self.running = stack.pop_all()
        self.url = f"amqp://guest:guest@127.0.0.1:{self.cluster.nodes[0].broker.port}"
        self.pid = self.pids()[0]

    def pids(self):
        return [node.broker.process.pid for node in self.cluster.nodes]

    def stop(self):
        self.running.close()


class Floor(OwnBroker):
    """Less than a broker: see floor.cc."""

    def __init__(self, binary):
        super().__init__("floor", tls=False)
        self.binary = binary

    def takes(self, options):
        # It syncs after each read, whereas a broker syncs a whole window of confirms at once.
        if {"--persistent", "--confirm"} <= set(options) and options[options.index("--confirm") + 1] != "1":
            return False
        return not {"--queues", "--exchange", "--keep", "--stream", "queues"} & set(options)

    def command(self):
        return [self.binary, str(self.port), str(self.folder / "synced")], {}


def rabbitmq_server_in(place):
    """Finds the start script in a conda prefix, an unpacked release or a directory of scripts."""
    root = pathlib.Path(place).absolute()
    candidates = [root / "lib/rabbitmq/sbin/rabbitmq-server", root / "sbin/rabbitmq-server",
                  root / "rabbitmq-server", root]
    return next((str(one) for one in candidates if one.is_file()), None)


def path_with_erlang_of(server):
    """Returns PATH, with the Erlang in front that conda installs beside RabbitMQ."""
    beside = [one / "bin" for one in pathlib.Path(server).parents[:4] if (one / "bin/erl").exists()]
    return os.pathsep.join([*map(str, beside[:1]), os.environ["PATH"]])


class RabbitMq(OwnBroker):
    def __init__(self, tls=False, server=RABBITMQ):
        super().__init__("rabbitmq", tls)
        self.server = server

    def command(self):
        settings = {"listeners.tcp.1": f"127.0.0.1:{self.port}", **self.tls_settings}
        (self.folder / "rabbitmq.conf").write_text(
            "".join(f"{key} = {value}\n" for key, value in settings.items()))
        (self.folder / "plugins").write_text("[].\n")
        return [self.server], {
            "PATH": path_with_erlang_of(self.server),
            "HOME": str(self.folder),
            "RABBITMQ_NODENAME": f"compare{self.port}@localhost",
            "RABBITMQ_MNESIA_BASE": str(self.folder / "mnesia"),
            "RABBITMQ_LOG_BASE": str(self.folder / "log"),
            "RABBITMQ_CONFIG_FILE": str(self.folder / "rabbitmq.conf"),
            "RABBITMQ_CONF_ENV_FILE": str(self.folder / "none"),
            "RABBITMQ_ENABLED_PLUGINS_FILE": str(self.folder / "plugins"),
            "RABBITMQ_PID_FILE": str(self.folder / "pid"),
            "RABBITMQ_DIST_PORT": str(free_port()),
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "-kernel inet_dist_use_interface {127,0,0,1}",
            "ERL_EPMD_ADDRESS": "127.0.0.1",
            "ERL_EPMD_PORT": str(free_port()),
        }

    def server_pid(self):
        return int((self.folder / "pid").read_text())

    def stop(self):
        # Its epmd leaves the process group; it is ours alone, on a port of our own.
        epmds = epmds_of(self.folder)
        super().stop()
        for pid in epmds:
            os.kill(pid, signal.SIGKILL)


def epmds_of(folder):
    """The port mappers that were started with this folder as their home."""
    found = []
    for entry in pathlib.Path("/proc").glob("[0-9]*"):
        try:
            ours = f"HOME={folder}".encode() in (entry / "environ").read_bytes().split(b"\0")
            if ours and (entry / "comm").read_text().strip() == "epmd":
                found.append(int(entry.name))
        except OSError:
            continue
    return found
