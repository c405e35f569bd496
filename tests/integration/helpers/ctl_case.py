"""A case that runs `leveret ctl` against its broker."""

import json
import subprocess

import pika
from pika.exceptions import AMQPConnectionError

import leveret_broker
from leveret_broker import BrokerCase, needs_own_broker
from polling import eventually


@needs_own_broker
class CtlCase(BrokerCase):
    durable = True

    def connect(self, **parameters):
        url = pika.URLParameters(self.url)
        for key, value in parameters.items():
            setattr(url, key, value)
        connection = pika.BlockingConnection(url)
        self.addCleanup(self.close, connection)
        return connection

    @staticmethod
    def close(connection):
        try:
            if connection.is_open:
                connection.close()
        except AMQPConnectionError:
            pass

    def ctl(self, *words, code=0):
        """What it printed; its standard error where another exit code than 0 is expected."""
        done = subprocess.run(
            [leveret_broker.LEVERET, "ctl", "--data-dir", str(self.directory / "data"), *words],
            capture_output=True, text=True)
        self.assertEqual(code, done.returncode, done.stdout + done.stderr)
        return done.stderr if code else done.stdout

    def rows(self, *words):
        return json.loads(self.ctl("--formatter", "json", *words))

    def wait_for(self, ask, expected):
        """Closing is not done in the moment of its answer: clients answer too."""
        return eventually(ask, lambda seen: seen == expected)
