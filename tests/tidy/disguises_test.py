"""The core never infers who asks, or what is meant, from a name, a number or a value."""

import re
import tempfile
import unittest
from pathlib import Path

from house_rules import files_below

ROOT = Path(__file__).resolve().parents[2]
CORE = "broker/core/"
COMMENT = re.compile(r'("(?:\\.|[^"\\\n])*")|//[^\n]*')
FIELD = r"(\.|->)"
EQUALS = r"\s*[!=]=\s*"

# Each rule has its remedy, its pattern, and the files of the core that may match it.
RULES = [
    ("a reserved field has no meaning: add a command", r"\breserved_\d\b", ()),
    ("only listings and events read client properties: add a trait",
     FIELD + r"client_properties\b",
     ("context/deprecation.cc", "context/session_events.cc", "methods/session_methods.cc",
      "remote/forwarded_sessions.cc", "remote/remote_queues.cc")),
    ("a session's description is only shown: add a trait",
     FIELD + r"(mechanism|protocol|family)(" + EQUALS + r"|\.\w+_with\(|\.find\()|"
     r"\bkDirectMechanism\b", ("api/direct_login.h", "context/client_limits.cc")),
    ("a channel's number has no meaning: add a flag to OpenChannel",
     r"\bkLinkChannel\b|\b(channel(\.|->)id|channel)\.value\(\)" + EQUALS + r"(?!0\b)\w",
     ("api/direct_login.h",)),
    ("a value does not tell where it came from: add a flag",
     EQUALS + r"[\w.>-]*options\.default_|options\.default_\w+" + EQUALS + r"(?!0\b)", ()),
    ("only role_of() reads the name and purpose of a queue: add a column to RoleRules",
     r"\bk(SessionQueuePrefix|SharedQueueSuffix|CleanGroupExpirySeconds|FifoSuffix|\w+Purpose|"
     r"PurposeArgument|ShovelQueuePrefix|ShovelNameArgument)\b|\bis_table_name\b|"
     r'"(mqtt-|stomp-|amq\.mqtt|x-internal-purpose|Shovel |Federation )',
     ("api/queue_names.h", "api/queue_role.cc", "api/tables.h", "definitions/conversions.cc",
      "topology/queue_attributes.h")),
    ("a queue's name says nothing about its kind: add a role",
     r"\b(queue|entry|found|known)(\.|->)(entry\.)?name\)?"
     r"\.(starts_with|ends_with|contains|find)\(", ()),
]


def disguises(root):
    found = []
    for path in files_below(root, (".h", ".cc")):
        if not path.startswith(CORE):
            continue
        lines = COMMENT.sub(r"\1", (root / path).read_text()).split("\n")
        for remedy, pattern, allowed in RULES:
            if path.removeprefix(CORE) not in allowed:
                found += [f"{path}:{number}: {remedy}" for number, line in enumerate(lines, 1)
                          if re.search(pattern, line)]
    return found


class Disguises(unittest.TestCase):
    def found_in(self, path, text):
        with tempfile.TemporaryDirectory() as directory:
            Path(directory, path).parent.mkdir(parents=True)
            Path(directory, path).write_text(text)
            return disguises(Path(directory))

    def test_the_core_has_none(self):
        self.assertEqual([], disguises(ROOT))

    def test_each_kind_is_refused(self):
        for line in ["if (method.reserved_1 == 0xFFFE)", "session.client_properties.find(name)",
                     'session.traits.family == "mqtt"', "session.mechanism != kDirectMechanism",
                     "channel.id.value() == 1", "limit == core_.options.default_global_prefetch",
                     "name.starts_with(kSessionQueuePrefix)", 'ends_with(name, "mqtt-will-")',
                     'queue.entry.name.ends_with(".jobs")']:
            with self.subTest(line):
                self.assertTrue(self.found_in(CORE + "delivery/a.cc", line))

    def test_comments_and_other_layers_are_free(self):
        self.assertEqual([], self.found_in(CORE + "a.cc", "// It ignores reserved_1."))
        self.assertEqual([], self.found_in("broker/mqtt/a.cc", "kSessionQueuePrefix"))
