"""log.connection.level decides which lines about connections reach the log."""

import tempfile
import unittest
from pathlib import Path

import pika

from leveret_broker import Broker, needs_own_broker


@needs_own_broker
class ConnectionLogTest(unittest.TestCase):
    def levels(self, *settings):
        """Returns the levels of the lines about a good login, a failed one and a channel error."""
        with tempfile.TemporaryDirectory(prefix="leveret-log-") as scratch:
            broker = Broker(Path(scratch) / "data", settings).start()
            self.addCleanup(broker.kill)
            address = ("127.0.0.1", broker.port, "/")
            with self.assertRaises(pika.exceptions.ProbableAuthenticationError):
                pika.BlockingConnection(pika.ConnectionParameters(
                    *address, pika.PlainCredentials("guest", "wrong")))
            with pika.BlockingConnection(pika.ConnectionParameters(*address)) as connection:
                with self.assertRaises(pika.exceptions.ChannelClosedByBroker):
                    connection.channel().queue_declare("absent", passive=True)
            self.assertEqual(0, broker.stop())
            lines = [line for line in broker.log_text().splitlines() if "] connection 127." in line]
        return [level for level in ("debug", "info", "warning")
                if any(f"[{level}]" in line for line in lines)]

    def test_by_default_the_level_of_the_console_decides(self):
        self.assertEqual(["info", "warning"], self.levels())
        self.assertEqual(["debug", "info", "warning"], self.levels("log.console.level=debug"))

    def test_a_higher_level_omits_ordinary_connections(self):
        self.assertEqual(["warning"], self.levels("log.connection.level=warning"))
        self.assertEqual([], self.levels("log.connection.level=none"))


if __name__ == "__main__":
    unittest.main()
