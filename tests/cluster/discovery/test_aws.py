"""The aws mechanism against a double that checks signatures as AWS does; botocore, Amazon's own client, is asked the same of the same double."""

import functools
import json
import os
import ssl
import unittest
import urllib.parse
from unittest import mock

from aws_double import Aws
from faults import FaultyServer, FAULTS
from probe import Case, free_port
from certificates import Authority  # probe makes the helpers importable

try:
    import botocore.config
    import botocore.session
except ImportError:
    botocore = None

INTERFACES = """<networkInterfaceSet>
<item><attachment><deviceIndex>1</deviceIndex></attachment><association><publicDnsName>second.{0}
</publicDnsName></association></item><item><attachment><deviceIndex>0</deviceIndex></attachment>
<association><publicDnsName>first.{0}</publicDnsName></association></item></networkInterfaceSet>"""


class AwsCase(Case):
    def setUp(self):
        super().setUp()
        self.aws = Aws(self)
        for number in (3, 1, 2):
            self.aws.add_instance(number, service="my rabbit", extra=INTERFACES.format(number))
        self.aws.add_instance(4, state="stopped", service="my rabbit")
        self.aws.add_instance(5, service="another")
        self.aws.new_keys("AKFILE")

    def environment(self, **more):
        return {"HOME": str(self.directory), "AWS_ENDPOINT_URL_EC2": self.aws.url,
                "AWS_ENDPOINT_URL_AUTO_SCALING": self.aws.url,
                "AWS_ENDPOINT_URL_STS": self.aws.url,
                "AWS_EC2_METADATA_SERVICE_ENDPOINT": self.aws.url, **more}

    def node(self, *settings, keys=True, **environment):
        if keys:
            environment = {"AWS_ACCESS_KEY_ID": "AKFILE",
                           "AWS_SECRET_ACCESS_KEY": "secret-of-AKFILE",
                           "AWS_EC2_REGION": "us-west-2", **environment}
        return self.probe("aws", ["aws." + setting for setting in settings],
                          environment=self.environment(**environment))


class TestAwsInstances(AwsCase):
    TAG = "instance_tags.service=my rabbit"

    def test_instances_with_the_tags_are_candidates(self):
        node = self.node(self.TAG)
        self.assertEqual(node.do("list")["candidates"][0], {
            "id": "", "name": "rabbit@ip-10-0-0-1",
            "host": "ip-10-0-0-1.us-west-2.compute.internal", "port": 0})
        self.assertEqual(node.names(), [f"rabbit@ip-10-0-0-{i}" for i in (1, 2, 3)])
        self.assertFalse(node.do("about")["supports_registration"])
        self.assertFalse(node.has_logged("secret-of"))

    def test_private_addresses_and_other_places_of_the_name(self):
        self.assertEqual(self.node(self.TAG, "use_private_ip=true").names(),
                         ["rabbit@10.0.0.1", "rabbit@10.0.0.2", "rabbit@10.0.0.3"])
        path = "networkInterfaceSet,1,association,publicDnsName"
        self.assertEqual([one["host"] for one in self.node(
            self.TAG, f"hostname_path={path}").do("list")["candidates"]],
            ["first.1", "first.2", "first.3"])
        both = self.node(self.TAG, f"hostname_path.1={path}", "hostname_path.2=privateIpAddress")
        self.assertEqual(len(both.do("list")["candidates"]), 6)

    def test_states_and_tags_of_the_environment(self):
        node = self.node("ec2_instance_states.1=stopped", AWS_EC2_TAGS='{"service": "my rabbit"}')
        self.assertEqual(node.names(), ["rabbit@ip-10-0-0-4"])

    def test_many_pages(self):
        self.aws.page = 1
        self.assertEqual(len(self.node(self.TAG).names()), 3)

    def test_a_file_of_authorities_replaces_those_of_the_system(self):
        (self.directory / "named").mkdir()
        named, system = Authority(self.directory / "named", "named"), Authority(self.directory)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*system.issue("api"))
        environment = {
            "SSL_CERT_FILE": str(system.file),
            "AWS_ENDPOINT_URL_EC2": f"https://127.0.0.1:{self.aws.listen_also('127.0.0.1', 0, context)}"}
        self.assertEqual(len(self.node(self.TAG, **environment).names()), 3)
        node = self.node(self.TAG, **environment, AWS_CA_BUNDLE=str(named.file))
        self.assert_fails(node.ask("list"), "transient", "certificate")

    def test_no_tags_are_an_empty_list_and_said(self):
        node = self.node()
        self.assertEqual(node.names(), [])
        self.assertTrue(node.has_logged("so no peer is found"))

    def test_the_group_of_this_instance(self):
        self.aws.groups = {"a": (["i-5"], 1), "mq": (["i-3", "i-1"], 5)}
        self.aws.page = 2
        node = self.node("use_autoscaling_group=true")
        self.assertEqual(node.names(), ["rabbit@ip-10-0-0-1", "rabbit@ip-10-0-0-3"])
        self.assertEqual(node.do("list")["expected_size"], 5)
        self.aws.denied = {"DescribeAutoScalingGroups"}
        self.assertNotIn("expected_size", node.do("list"))
        self.aws.instance = "i-9"
        self.assert_fails(node.ask("list"), "transient", "i-9 is in no autoscaling group")

    def test_the_size_of_a_group_counts_instances(self):
        node = self.node("use_autoscaling_group=true")
        for unit, weights, desired, size in (
                ("units", (2, 2, 2), 6, 3), ("units", (2, 2, 2), 5, 3), ("units", (1, 2, 4), 8, 4),
                ("units", (2, 2, 2), 10, 5), ("vcpu", (4, 4, 4), 12, 3), ("vcpu", (), 12, None)):
            self.aws.groups = {"mq": (["i-1", "i-2", "i-3"], desired)}
            self.aws.capacity_type = unit
            self.aws.weights = dict(zip(("i-1", "i-2", "i-3"), weights))
            self.assertEqual(node.do("list").get("expected_size"), size, (unit, weights, desired))

    def test_only_instances_in_service_or_on_their_way_there_are_nodes(self):
        self.aws.groups = {"mq": (["i-1", "i-2", "i-3"], 2)}
        node = self.node("use_autoscaling_group=true")
        for self.aws.denied in (set(), {"DescribeAutoScalingGroups"}):
            for state in ("Warmed:Running", "Warmed:Pending", "Standby", "Terminating:Wait"):
                self.aws.lifecycle = {"i-2": "Pending:Wait", "i-3": state}
                self.assertEqual(node.names(), ["rabbit@ip-10-0-0-1", "rabbit@ip-10-0-0-2"])
                self.aws.lifecycle = {"i-1": state}
                self.assert_fails(node.ask("list"), "transient", f"i-1 is {state}")

    def test_other_groups_cost_no_request(self):
        self.aws.groups = {"a": ([f"i-a{n}" for n in range(2000)], 2000), "mq": (["i-1"], 1)}
        self.assertEqual(len(self.node("use_autoscaling_group=true").names()), 1)
        self.assertEqual(len(self.aws.actions), 3)

    def test_rights_that_are_missing(self):
        self.aws.denied = {"DescribeInstances"}
        self.assert_fails(self.node(self.TAG).ask("list"), "transient", "403",
                          "UnauthorizedOperation")
        wrong = self.node(self.TAG, AWS_SECRET_ACCESS_KEY="guess")
        self.assert_fails(wrong.ask("list"), "transient", "SignatureDoesNotMatch")
        unknown = self.node(self.TAG, AWS_ACCESS_KEY_ID="AKNONE")
        self.assert_fails(unknown.ask("list"), "transient", "AuthFailure")

    def test_too_many_requests_are_transient(self):
        node = self.node(self.TAG)
        self.aws.throttled = 2
        for _ in range(2):
            self.assert_fails(node.ask("list"), "transient", "Throttling")
        self.assertEqual(len(node.names()), 3)

    def test_what_passes_is_asked_again(self):
        node = self.node(self.TAG)
        for code in ("InvalidInstanceID.NotFound", "RequestLimitExceeded", "RequestThrottled",
                     "RequestExpired", "ExpiredToken", "AuthFailure", "InvalidParameterValue"):
            self.aws.refusal = 400, code
            self.assert_fails(node.ask("list"), "transient", code)
        self.aws.refusal = None
        self.assertEqual(len(node.names()), 3)

    def test_each_fault_is_transient(self):
        server = FaultyServer(self)
        node = self.node(self.TAG, AWS_ENDPOINT_URL_EC2=f"http://{server.address}")
        for fault in FAULTS:
            with self.subTest(fault=fault):
                server.fault = fault
                self.assert_fails(node.ask("list"), "transient")

    def test_settings_that_are_wrong(self):
        self.assertIn("aws.endpoint.ec2: expected a URL",
                      self.refused("aws", "aws.endpoint.ec2=ec2.local"))
        self.assertIn("aws.ec2_instance_states.$: expected one of pending",
                      self.refused("aws", "aws.ec2_instance_states.1=napping"))


class TestAwsKeys(AwsCase):
    """The chain of credentials, one link after the other."""

    TAG = "instance_tags.service=my rabbit"

    def assert_found(self, node):
        self.assertEqual(len(node.names()), 3)
        self.assertFalse(node.has_logged("secret-of"))
        self.assertFalse(node.has_logged("-session"))

    def test_settings(self):
        self.assert_found(self.node(self.TAG, "region=us-west-2", "access_key_id=AKFILE",
                                    "secret_key=secret-of-AKFILE", keys=False))

    def test_environment_with_a_session(self):
        self.aws.new_keys("AKENV", "env-session")
        self.assert_found(self.node(
            self.TAG, AWS_ACCESS_KEY_ID="AKENV", AWS_SECRET_ACCESS_KEY="secret-of-AKENV",
            AWS_SESSION_TOKEN="env-session"))

    def test_profiles(self):
        self.aws.new_keys("AKPROFILE", "profile-session")
        (self.directory / ".aws").mkdir()
        (self.directory / ".aws" / "config").write_text("[profile work]\nregion = us-west-2\n")
        (self.directory / ".aws" / "credentials").write_text(
            "[default]\naws_access_key_id = x\naws_secret_access_key = y\n[work]\n"
            "aws_access_key_id = AKPROFILE\naws_secret_access_key = secret-of-AKPROFILE\n"
            "aws_session_token = profile-session\n")
        self.assert_found(self.node(self.TAG, keys=False, AWS_PROFILE="work"))

    def test_the_instance_by_metadata_of_version_2(self):
        self.aws.imds_v2_only = True
        self.aws.role_keys = self.aws.new_keys("AKROLE", "role-session")
        node = self.node(self.TAG, keys=False)
        self.assert_found(node)
        self.assertEqual([line for line in self.aws.lines() if "latest" in line], [
            "PUT /latest/api/token",
            "GET /latest/meta-data/iam/security-credentials/",
            "GET /latest/meta-data/iam/security-credentials/node-role",
            "GET /latest/meta-data/placement/region"])
        self.assertFalse(node.has_logged("imds-0"))

    def test_the_instance_by_metadata_of_version_1(self):
        self.aws.imds_v2 = False
        self.aws.role_keys = self.aws.new_keys("AKROLE", "role-session")
        node = self.node(self.TAG, keys=False)
        self.assert_found(node)
        self.assertTrue(node.has_logged("hop limit"))

    def test_a_busy_metadata_service_is_asked_again(self):
        self.aws.imds_v2_only = True
        self.aws.role_keys = self.aws.new_keys("AKROLE", "role-session")
        self.aws.busy = 1
        node = self.node(self.TAG, keys=False)
        self.assert_fails(node.ask("list"), "transient", "401")
        self.assert_found(node)

    def test_a_role_without_a_source_is_a_wrong_configuration(self):
        file = self.directory / "config"
        file.write_text("[default]\nrole_arn = arn:aws:iam::1:role/a\nsource_profile = default\n")
        node = self.node(self.TAG, keys=False, AWS_CONFIG_FILE=str(file))
        self.assert_fails(node.ask("list"), "permanent", "source_profile")

    def test_keys_that_end_are_fetched_again(self):
        self.aws.role_keys = self.aws.new_keys("AKOLD", "old-session", "2020-01-01T00:00:00Z")
        node = self.node(self.TAG, keys=False)
        self.assert_found(node)
        del self.aws.keys["AKOLD"]
        self.aws.role_keys = self.aws.new_keys("AKNEW", "new-session")
        self.assert_found(node)

    def test_the_container(self):
        self.aws.role_keys = self.aws.new_keys("AKTASK", "task-session")
        self.aws.container_token = "Basic let-me-in"
        environment = {"AWS_EC2_REGION": "us-west-2",
                       "AWS_CONTAINER_CREDENTIALS_FULL_URI": self.aws.url + "/container"}
        node = self.node(self.TAG, keys=False, **environment,
                         AWS_CONTAINER_AUTHORIZATION_TOKEN="Basic let-me-in")
        self.assert_found(node)
        self.assertFalse(node.has_logged("let-me-in"))
        file = self.directory / "token"
        file.write_text("Basic let-me-in\n")
        self.assert_found(self.node(self.TAG, keys=False, **environment,
                                    AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=str(file)))
        self.assert_fails(self.node(self.TAG, keys=False, **environment).ask("list"), "transient",
                          "keys of the container", "401")
        environment["AWS_CONTAINER_CREDENTIALS_FULL_URI"] = "http://example.org/container"
        self.assert_fails(self.node(self.TAG, keys=False, **environment).ask("list"), "permanent",
                          "expected https")

    def test_a_web_identity(self):
        self.aws.web_token = "eyJ.web.token"
        file = self.directory / "web"
        file.write_text("eyJ.web.token")
        environment = {"AWS_EC2_REGION": "us-west-2", "AWS_ROLE_ARN": "arn:aws:iam::1:role/mq",
                       "AWS_WEB_IDENTITY_TOKEN_FILE": str(file)}
        node = self.node(self.TAG, keys=False, **environment)
        self.assert_found(node)
        self.assertFalse(node.has_logged("eyJ.web.token"))
        for code in ("IDPCommunicationError", "Throttling", "ExpiredTokenException"):
            self.aws.refusal = 400, code
            self.assert_fails(self.node(self.TAG, keys=False, **environment).ask("list"),
                              "transient", "AssumeRoleWithWebIdentity", code)
        self.aws.refusal = None
        file.write_text("eyJ.other")
        self.assert_fails(self.node(self.TAG, keys=False, **environment).ask("list"), "transient",
                          "AssumeRoleWithWebIdentity", "InvalidIdentityToken")

    def test_no_keys_at_all(self):
        self.aws.role = ""
        self.assert_fails(self.node(self.TAG, keys=False).ask("list"), "transient",
                          "security-credentials", "404")
        self.assert_fails(self.node(self.TAG, keys=False, AWS_EC2_METADATA_DISABLED="true",
                                    AWS_EC2_REGION="us-west-2").ask("list"),
                          "permanent", "no keys")
        away = self.node(self.TAG, keys=False,
                         AWS_EC2_METADATA_SERVICE_ENDPOINT=f"http://127.0.0.1:{free_port()}")
        self.assert_fails(away.ask("list"), "transient", "meta-data")


@unittest.skipUnless(botocore, "Debian's python3-botocore is not installed")
class TestDoubleIsLikeAws(AwsCase):
    def client(self, service, **more):
        session = botocore.session.Session()
        session.set_credentials("AKFILE", "secret-of-AKFILE")
        return session.create_client(
            service, region_name="us-west-2", endpoint_url=self.aws.url,
            config=botocore.config.Config(retries={"max_attempts": 0}, **more))

    def test_botocore_sees_what_leveret_sees(self):
        self.aws.page = 2
        pages = self.client("ec2").get_paginator("describe_instances").paginate(Filters=[
            {"Name": "tag:service", "Values": ["my rabbit"]},
            {"Name": "instance-state-name", "Values": ["running", "pending"]}])
        names = sorted(one["PrivateDnsName"] for page in pages
                       for reservation in page["Reservations"] for one in reservation["Instances"])
        node = self.node("instance_tags.service=my rabbit")
        self.assertEqual(names, [one["host"] for one in node.do("list")["candidates"]])

    def test_botocore_sees_the_same_groups(self):
        self.aws.groups = {"mq": (["i-3", "i-1"], 5)}
        self.aws.weights = {"i-3": 2}
        client = self.client("autoscaling")
        found = client.describe_auto_scaling_instances()["AutoScalingInstances"]
        self.assertEqual({(one["InstanceId"], one["AutoScalingGroupName"]) for one in found},
                         {("i-1", "mq"), ("i-3", "mq")})
        [group] = client.describe_auto_scaling_groups(
            AutoScalingGroupNames=["mq"])["AutoScalingGroups"]
        self.assertEqual(group["DesiredCapacity"], 5)
        self.assertEqual([one.get("WeightedCapacity") for one in group["Instances"]], ["2", None])

    def test_botocore_sends_the_same_requests(self):
        def bodies():
            sent = [dict(urllib.parse.parse_qsl(one.body.decode()))
                    for one in self.aws.requests if one.method == "POST"]
            self.aws.forget()
            return sent

        self.aws.groups = {"mq": (["i-1"], 1)}
        self.node("use_autoscaling_group=true").do("list")
        ours = bodies()
        groups = self.client("autoscaling")
        groups.describe_auto_scaling_instances(InstanceIds=["i-1"])
        groups.describe_auto_scaling_groups(AutoScalingGroupNames=["mq"])
        self.client("ec2").describe_instances(InstanceIds=["i-1"], Filters=[
            {"Name": "instance-state-name", "Values": ["running", "pending"]}])
        self.assertEqual(ours, bodies())

    def test_botocore_signs_with_the_same_keys_for_each_profile(self):
        def keys(name):
            self.aws.new_keys(name)
            return f"aws_access_key_id = {name}\naws_secret_access_key = secret-of-{name}\n"

        def role(name, source):
            return f"role_arn = arn:aws:iam::123456789012:role/{name}\n{source}\n"

        printed = self.directory / "printed"
        printed.write_text(json.dumps({**self.aws.new_keys("AKPROCESS"), "Version": 1}))
        process = f"credential_process = cat {printed}\n"
        self.aws.web_token = "eyJ.web.token"
        (self.directory / "web").write_text(self.aws.web_token)
        self.aws.role_keys = self.aws.new_keys("AKROLE", "role-session")
        (self.directory / ".aws").mkdir()
        for expected, credentials, config in (
                ("AKNEW", keys("AKNEW"), keys("AKOLD") + "aws_session_token = stale\n"),
                ("AKOLD", "", keys("AKOLD")),
                ("AKPROCESS", "", keys("AKOLD") + process),
                ("AKNEW", keys("AKNEW"), process),
                ("AKa", keys("AKNEW"), role("a", "source_profile = default")),
                ("AKb", "", role("b", "credential_source = Ec2InstanceMetadata")),
                ("AKc", "", role("c", "source_profile = middle") + "[profile middle]\n" +
                 role("d", "source_profile = last") + "[profile last]\n" + keys("AKOLD")),
                ("AKWEB", "", role("e", f"web_identity_token_file = {self.directory}/web")),
                ("AKROLE", "", "")):
            with self.subTest(credentials=credentials, config=config):
                (self.directory / ".aws/credentials").write_text("[default]\n" + credentials)
                (self.directory / ".aws/config").write_text(
                    "[default]\nregion = us-west-2\n" + config)
                self.assertEqual(len(self.node("instance_tags.service=another", keys=False).names()), 1)
                self.assertIn(f"Credential={expected}/", self.aws.requests[-1].headers["Authorization"])
                self.assertEqual(self.key_of_botocore(), expected)

    def key_of_botocore(self):
        environment = self.environment(
            PATH=os.environ["PATH"], AWS_EC2_METADATA_SERVICE_ENDPOINT=self.aws.url + "/")
        with mock.patch.dict(os.environ, environment, clear=True):
            session = botocore.session.Session()
            # Debian's version does not know AWS_ENDPOINT_URL_STS.
            session.create_client = functools.partial(session.create_client, endpoint_url=self.aws.url)
            return session.get_credentials().access_key

    def test_botocore_is_refused_as_leveret_is(self):
        self.aws.keys["AKFILE"] = ("another", None)
        with self.assertRaisesRegex(Exception, "SignatureDoesNotMatch"):
            self.client("ec2").describe_instances()

    def test_botocore_gets_its_keys_from_the_metadata_service(self):
        from botocore.utils import InstanceMetadataFetcher
        self.aws.imds_v2_only = True
        self.aws.role_keys = self.aws.new_keys("AKROLE", "role-session")
        found = InstanceMetadataFetcher(base_url=self.aws.url + "/").retrieve_iam_role_credentials()
        self.assertEqual((found["access_key"], found["token"]), ("AKROLE", "role-session"))


if __name__ == "__main__":
    unittest.main()
