"""Which users and servers the LDAP backend accepts: certificates, CA files and locked accounts."""

import socket
import ssl
import subprocess
from pathlib import Path

import pika

import certificates
from leveret_broker import main
from login_case import LoginCase
from login_decisions import opens
from login_services import BASE, GROUPS, PEOPLE
from polling import GIVE_UP_S

PERSON = "/DC=org/DC=example/OU=people/UID="
NAME_IS_DN = "auth_ldap.user_dn_pattern=${username}"
UNWILLING_TO_PERFORM = 53


class ClientCertificates(LoginCase):
    def serve(self, *settings):
        self.authority = certificates.Authority(self.directory)
        # The first setting is the chain of backends, which each case chooses.
        self.start(*self.ldap_server()[1:], *certificates.settings(*self.authority.issue("server")),
                   f"ssl_options.cacertfile={self.authority.file}",
                   "ssl_options.verify=verify_peer", "auth_mechanisms.1=EXTERNAL",
                   "auth_ldap.other_bind=anon", *settings)

    def admits(self, subject):
        context = ssl.create_default_context(cafile=self.authority.file)
        context.load_cert_chain(*self.authority.issue("client", subject))
        try:
            pika.BlockingConnection(pika.ConnectionParameters(
                "127.0.0.1", self.broker.tls_port, ssl_options=pika.SSLOptions(context),
                credentials=pika.credentials.ExternalCredentials(), socket_timeout=GIVE_UP_S,
                stack_timeout=GIVE_UP_S)).close()
        except pika.exceptions.AMQPConnectionError:
            return False
        return True

    def test_a_subject_has_its_groups_although_a_lookup_does_not_find_it(self):
        self.serve("auth_backends.1=ldap", NAME_IS_DN, "auth_ldap.dn_lookup_attribute=uid",
                   f"auth_ldap.dn_lookup_base={BASE}",
                   f"auth_ldap.user_bind_pattern=uid=${{username}},{PEOPLE}",
                   f'auth_ldap.queries.vhost_access={{in_group, "cn=staff,{GROUPS}"}}')
        self.assertFalse(self.admits(PERSON + "alice"))
        self.assertTrue(self.admits(PERSON + "bob"))

    def test_a_subject_may_have_escapes(self):
        self.serve("auth_backends.1=ldap", NAME_IS_DN,
                   'auth_ldap.queries.vhost_access={exists, "${user_dn}"}')
        self.assertTrue(self.admits(PERSON + "bob"))
        self.assertTrue(self.admits(PERSON + "a,b\\+c"))

    def test_a_name_without_an_entry_keeps_its_case(self):
        self.serve("auth_backends.1.authn=ldap", "auth_backends.1.authz=internal",
                   "ssl_cert_login_from=common_name")
        self.assertTrue(self.admits("/CN=guest"))
        self.assertFalse(self.admits("/CN=GUEST"))


class Servers(LoginCase):
    def test_a_ca_file_may_have_expired_or_badly_separated_certificates(self):
        authority = certificates.Authority(self.directory)
        middle = authority.intermediate("middle")
        # This signs the intermediate's request again, with the extensions that it has just used.
        expired = subprocess.run(
            ["openssl", "x509", "-req", "-in", "middle.csr", "-extfile", "extensions",
             "-CA", "ca.pem", "-CAkey", "ca.key", "-days", "-1"],
            cwd=self.directory, check=True, capture_output=True, text=True).stdout
        settings = self.ldap_server(middle.issue("server"))
        root = Path(authority.file).read_text()
        for name, text in (("expired", root + expired), ("joined", middle.chain.strip() + root),
                           ("indented", " " + root)):
            with self.subTest(name):
                (self.directory / name).write_text(text)
                self.start(*settings, "auth_ldap.use_starttls=true",
                           f"auth_ldap.ssl_options.cacertfile={self.directory / name}")
                self.assertEqual("open", opens(self.broker.port, "bob", "pw-bob"))

    def test_an_account_that_the_first_server_has_locked_is_not_tried_at_the_second(self):
        settings = self.ldap_server()
        # All servers of the backend have the same port.
        first = self.enterContext(socket.create_server(("127.0.0.2", self.slapd.port)))
        first.settimeout(GIVE_UP_S)
        self.start(*settings, "auth_ldap.servers.1=127.0.0.2", "auth_ldap.servers.2=127.0.0.1")
        result = self.in_background(lambda: opens(self.broker.port, "bob", "pw-bob"))
        with first.accept()[0] as connection:
            message_id = connection.recv(4096)[2:5]
            bind_response = bytes([0x61, 7, 0x0A, 1, UNWILLING_TO_PERFORM, 4, 0, 4, 0])
            connection.sendall(b"\x30\x0c" + message_id + bind_response)
            connection.recv(4096)
        self.assertEqual("login refused", result())


if __name__ == "__main__":
    main()
