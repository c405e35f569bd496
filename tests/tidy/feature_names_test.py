"""Few source files outside a feature's folders name the feature in their code."""

import re
import tempfile
import unittest
from pathlib import Path

from house_rules import files_below

ROOT = Path(__file__).resolve().parents[2]
# Lower a number when you remove a dependency. The test kit observes SQS's requests and leases,
# the core enforces the attributes of its queues, and the doctor checks its logins.
COUNTS = {"mqtt": 5, "stomp": 3, "sqs": 22}
# Strings and includes count as code, so a comment marker inside a string is skipped with it.
STRING_OR_COMMENT = re.compile(r'("(?:\\.|[^"\\\n])*")|//[^\n]*')


def files_naming(root, feature):
    own = ("tests/", "bench/", f"broker/{feature}/", f"protocol/{feature}/")
    return [path for path in files_below(root, (".h", ".cc")) if not path.startswith(own) and
            feature in STRING_OR_COMMENT.sub(r"\1", (root / path).read_text()).lower()]


class FeatureNames(unittest.TestCase):
    def test_the_counts_hold(self):
        for feature, count in COUNTS.items():
            found = files_naming(ROOT, feature)
            with self.subTest(feature):
                self.assertEqual(count, len(found), found)

    def test_code_and_strings_count_but_comments_do_not(self):
        files = {"broker/core/a.h": "bool is_Mqtt;", "broker/core/b.cc": 'f("http://mqtt");',
                 "broker/core/c.cc": "// MQTT needs this.", "broker/mqtt/d.cc": "mqtt"}
        with tempfile.TemporaryDirectory() as directory:
            for name, text in files.items():
                Path(directory, name).parent.mkdir(parents=True, exist_ok=True)
                Path(directory, name).write_text(text)
            self.assertEqual(["broker/core/a.h", "broker/core/b.cc"],
                             sorted(files_naming(Path(directory), "mqtt")))
