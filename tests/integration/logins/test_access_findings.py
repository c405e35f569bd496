"""`leveret doctor` and the overview report the access rules that may surprise an operator."""

import subprocess

from leveret_broker import LEVERET, main
from login_case import ANY_RESOURCE, LoginCase

SQS = ("sqs.tcp.ip=127.0.0.1", "sqs.tcp.port=0")
LDAP = ("auth_backends.1=ldap", "auth_ldap.servers.1=ldap.invalid", ANY_RESOURCE)


class Findings(LoginCase):
    def doctor(self, data_dir, *settings):
        options = [word for one in ("listeners.tcp.default=127.0.0.1:0", *settings)
                   for word in ("--set", one)]
        return subprocess.run([LEVERET, "doctor", "--data-dir", data_dir, *options],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True).stdout

    def test_a_setting_confirms_each_strict_default(self):
        for text, settings, confirmation in (
                ("must accept POST", ["auth_backends.1=http"], "auth_http.http_method=post"),
                ("must offer StartTLS", LDAP, "auth_ldap.use_starttls=true"),
                ("must offer TLS 1.2", [*LDAP, "auth_ldap.use_ssl=true"],
                 "auth_ldap.ssl_options.versions.1=tlsv1.3"),
                ("need an access key", [*SQS, "default_pass=secret"], "sqs.keys_only=true"),
                ("need an access key", [*SQS, *LDAP], "auth_backends.2=internal")):
            with self.subTest(text):
                self.assertIn(text, self.doctor(self.directory / "new", *settings))
                self.assertNotIn(text, self.doctor(self.directory / "new", *settings, confirmation))

    def test_the_password_of_a_running_broker_counts(self):
        self.start()
        self.assertNotIn("access key", self.doctor(self.broker.data_dir, *SQS))
        self.ctl("change_password", "guest", "secret")
        self.assertIn("access key", self.doctor(self.broker.data_dir, *SQS))

    def test_the_overview_reports_a_guest_that_anyone_can_use(self):
        self.start()
        self.assertNotIn("guest_is_open", self.get("/overview"))
        self.start("loopback_users=none")
        self.assertTrue(self.get("/overview?columns=guest_is_open")["guest_is_open"])
        self.ctl("change_password", "guest", "secret")
        self.assertNotIn("guest_is_open", self.get("/overview", password="secret"))


if __name__ == "__main__":
    main()
