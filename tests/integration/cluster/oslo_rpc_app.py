"""An RPC server and a client of oslo.messaging with default options.

    oslo_rpc_app.py TRANSPORT_URL

For each line of input, the client calls the server until it has the answer, and prints that.
"""

import sys

import oslo_messaging
from oslo_config import cfg

CALL_TIMEOUT_S = 3


class Endpoint:
    def echo(self, _context, text):
        return text


def main(url):
    cfg.CONF([])
    target = oslo_messaging.Target(topic="leveret", server="one")
    server = oslo_messaging.get_rpc_server(
        oslo_messaging.get_rpc_transport(cfg.CONF, url), target, [Endpoint()],
        executor="threading")
    server.start()
    client = oslo_messaging.RPCClient(
        oslo_messaging.get_rpc_transport(cfg.CONF, url), oslo_messaging.Target(topic="leveret"),
        timeout=CALL_TIMEOUT_S)
    for line in sys.stdin:
        while True:
            try:
                print(client.call({}, "echo", text=line.strip()), flush=True)
                break
            except oslo_messaging.MessagingException as failure:
                # A call that is under way ends with its queue, as with RabbitMQ.
                print(repr(failure), file=sys.stderr, flush=True)


if __name__ == "__main__":
    main(sys.argv[1])
