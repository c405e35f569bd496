"""Every field of the configuration is read by something, so that no key is parsed and ignored."""

import re
import unittest
from pathlib import Path

BROKER = Path(__file__).resolve().parents[2] / "broker"
HEADERS = ("config/config.h", "config/compatibility.h", "config/core_rules.h",
           "config/rabbitmq_features.h", "config/tls_config.h", "mqtt/mqtt_config.h",
           "sqs/feature.h", "stomp/stomp_config.h")
FIELD = re.compile(r"^    (?!using |return )[\w:]+(?:<.*>)? (\w*[^\W_])(?: = .*|\{.*\})?;", re.M)
# A mention that is followed by `=` only writes the field.
READ = re.compile(r"(?:\.|->|::)(\w+)\b(?! =[^=])")
# The rule of a key only fills its field.
KEY_RULE = re.compile(r"TAKE\([^;{}]*\)")


def unread_fields(header, readers):
    return sorted(set(FIELD.findall(header)) - set(READ.findall(readers)))


class ConfigReaders(unittest.TestCase):
    def test_every_field_has_a_reader(self):
        headers = "".join((BROKER / name).read_text() for name in HEADERS)
        self.assertGreater(len(FIELD.findall(headers)), 100)
        readers = "".join(path.read_text() for path in BROKER.rglob("*")
                          if path.suffix in (".h", ".cc"))
        # Only the methods of Config read these.
        self.assertEqual(["binds_free_ports", "feature_settings"],
                         unread_fields(headers, KEY_RULE.sub("", readers)))

    def test_a_field_that_is_only_written_is_found(self):
        header = "struct A {\n    int used = 1;\n    std::optional<int> idle;\n};\n"
        self.assertEqual(["idle"], unread_fields(header, "a.idle = 2; if (a.used == 1) f();"))


if __name__ == "__main__":
    unittest.main()
