"""The options of amqp_client in advanced.config apply to the URIs of links."""

import tempfile
import unittest
from pathlib import Path
from unittest import mock

import certificates
from leveret_broker import main, needs_own_broker
from link_peers import Leveret
from polling import eventually


@needs_own_broker
class ClientCertificate(unittest.TestCase):
    def test_a_uri_overrides_the_ssl_options(self):
        scratch = tempfile.TemporaryDirectory(prefix="leveret-options-")
        self.addCleanup(scratch.cleanup)
        authority = certificates.Authority(Path(scratch.name))
        far = Leveret(self, "far", *certificates.settings(
            *authority.issue("server"), f"ssl_options.cacertfile={authority.file}",
            "ssl_options.verify=verify_peer", "auth_mechanisms.1=EXTERNAL",
            "ssl_cert_login_from=common_name"))
        certificate, key = authority.issue("client", "/CN=guest", password="hush-hush")
        advanced = Path(scratch.name, "advanced.config")
        advanced.write_text(
            f'[{{amqp_client, [{{ssl_options, [{{cacertfile, "{authority.file}"}}, '
            f'{{certfile, "{certificate}"}}, {{keyfile, "{key}"}}, {{password, "hush-hush"}}, '
            "{verify, verify_peer}, {versions, ['tlsv1.3', 'tlsv1.2']}, "
            "{secure_renegotiate, true}]}]}].")
        with mock.patch.dict("os.environ", RABBITMQ_ADVANCED_CONFIG_FILE=str(advanced)):
            near = Leveret(self, "near")
        uri = f"amqps://127.0.0.1:{far.broker.tls_port}?auth_mechanism=external"
        for name, query in (("default", ""), ("own", "&cacertfile=/absent.pem")):
            near.set("shovel", name, {"src-uri": "amqp://", "src-queue": "in",
                                      "dest-uri": uri + query, "dest-queue": "q"})
        rows = eventually(lambda: near.do("GET", "/shovels"),
                          lambda rows: all(row["state"] != "starting" for row in rows))
        self.assertEqual("running", rows[0]["state"], rows[0])
        self.assertIn("/absent.pem", rows[1]["reason"])
        self.assertNotIn("hush-hush", near.ctl("environment") + near.broker.log_text())


if __name__ == "__main__":
    main()
