"""The base of the cases that start a broker with an HTTP service or a directory."""

import subprocess
import tempfile
import threading
from pathlib import Path

import mqtt_wire
from cluster_nodes import hang_up
from leveret_broker import LEVERET, Broker, needs_own_broker
from login_decisions import connect, opens
from login_services import PEOPLE, HttpService, Slapd
from management_api import ManagementCase
from raw_stomp import RawStomp

# No request times out, however slow the machine is.
PATIENT = ["auth_http.request_timeout=3600000", "auth_ldap.timeout=3600000",
           "handshake_timeout=3600000", "login_failure_delay=0", "management.tcp.ip=127.0.0.1",
           "management.tcp.port=0"]
# LDAP needs a query for virtual hosts or for resources.
ANY_RESOURCE = "auth_ldap.queries.resource_access={constant, true}"
BOTH = ["auth_backends.1=internal", "auth_backends.2=http"]


@needs_own_broker
class LoginCase(ManagementCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="leveret-logins-")
        self.addCleanup(scratch.cleanup)
        self.directory = Path(scratch.name)
        self.brokers = 0

    def start(self, *settings, advanced=None, env=None, prefix=()):
        self.brokers += 1
        env = dict(env or {})
        if advanced:
            (self.directory / "advanced.config").write_text(advanced)
            env["RABBITMQ_ADVANCED_CONFIG_FILE"] = str(self.directory / "advanced.config")
        self.broker = Broker(self.directory / f"data{self.brokers}",
                             [*PATIENT, "log.console.level=debug", *settings], env, prefix=prefix)
        self.addCleanup(self.broker.log.close)
        self.broker.start()
        self.addCleanup(self.end_broker, self.broker)

    def http_service(self, certificate=None):
        self.service = HttpService(certificate)
        self.addCleanup(self.service.close)
        return self.service.settings

    def ldap_server(self, certificate=None, settings=()):
        self.slapd = Slapd(self.directory, certificate, settings)
        self.addCleanup(self.slapd.close)
        return ["auth_backends.1=ldap", "auth_ldap.servers.1=127.0.0.1",
                f"auth_ldap.port={self.slapd.port}",
                f"auth_ldap.user_dn_pattern=uid=${{username}},{PEOPLE}",
                ANY_RESOURCE]

    def ctl(self, *words):
        done = subprocess.run([LEVERET, "ctl", "--data-dir", self.broker.data_dir, "-q", *words],
                              capture_output=True, text=True)
        return done.stdout + done.stderr

    def refusal(self, user, password):
        self.assertEqual("login refused", opens(self.broker.port, user, password))
        return self.ctl("authenticate_user", user, password)

    def log_in(self, user, password=None):
        connection = connect(self.broker.port, user, password or f"pw-{user}")
        self.addCleanup(hang_up, connection)
        return connection

    def mqtt_code(self, client_id, user, password):
        client = mqtt_wire.Connection(self.broker.ports["mqtt"])
        self.addCleanup(client.close)
        return client.connect(client_id, login=(user, password))[1]

    def stomp_login(self, user, password):
        client = RawStomp(self.broker.ports["stomp"])
        self.addCleanup(client.close)
        return client.login(login=user, passcode=password)

    def in_background(self, work):
        """Returns a function that waits for the result, which may be an exception."""
        results = []

        def run():
            try:
                results.append(work())
            except Exception as error:
                results.append(error)

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return lambda: thread.join() or results[0]

    def threads(self):
        names = []
        for task in Path(f"/proc/{self.broker.process.pid}/task").glob("*/comm"):
            try:
                names.append(task.read_text().strip())
            except OSError:
                pass  # The thread has ended.
        return [name for name in names if "logins" in name]
