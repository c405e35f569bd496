"""The committed AMQP methods are those that the generator writes from the specification."""

import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

AMQP = Path(__file__).resolve().parents[2] / "protocol/amqp"
SPECIFICATION = Path("/usr/share/amqp/specs/0-9-1-rabbit/amqp0-9-1.stripped.extended.xml")


def command(output):
    return [str(word) for word in (sys.executable, AMQP / "spec/generate_methods.py", output,
                                   SPECIFICATION, AMQP / "spec/supplement.xml")]


class GeneratedMethods(unittest.TestCase):
    @unittest.skipUnless(SPECIFICATION.exists(), "Debian's package amqp-specs is missing")
    def test_they_are_current(self):
        with tempfile.TemporaryDirectory() as output:
            subprocess.run(command(output), check=True)
            for name in ("method.h", "method.cc"):
                self.assertTrue(Path(output, name).read_text() == (AMQP / name).read_text(),
                                f"{name} is out of date; run: {shlex.join(command(AMQP))}")


if __name__ == "__main__":
    unittest.main()
