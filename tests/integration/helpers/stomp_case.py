"""StompCase has a broker with STOMP over TCP and WebSocket, and the HTTP API."""


from management_api import ManagementCase
from raw_stomp import RawStomp

LISTENERS = ("management.tcp.port=0", "management.tcp.ip=127.0.0.1",
             "stomp.listeners.tcp.1=127.0.0.1:0", "web_stomp.tcp.listener=127.0.0.1:0")


class StompCase(ManagementCase):
    settings = LISTENERS

    def ports(self):
        return {one["protocol"]: one["port"] for one in self.get("/overview")["listeners"]}

    def restart_with(self, *settings):
        self.assertEqual(0, self.broker.stop())
        self.broker.settings += settings
        self.broker.start()

    def open(self, protocol="stomp", **options):
        client = RawStomp(self.ports()[protocol], "web" in protocol, **options)
        self.addCleanup(client.close)
        return client

    def client(self, protocol="stomp", **headers):
        client = self.open(protocol)
        self.assertEqual("CONNECTED", client.login(**headers).command)
        return client

    def does(self, client, command, headers=None, body=b""):
        frame = client.ask(command, headers, body)
        self.assertEqual("RECEIPT", frame and frame.command, frame)

    def fails(self, frame, message):
        self.assertEqual(("ERROR", message), (frame.command, frame.headers.get("message")), frame)

    def ready(self, queue):
        return self.get(f"/queues/%2F/{queue}")["messages_ready"]
