"""The help of the command line leads to commands that work."""

import shlex
import subprocess
import unittest

import leveret_broker
from leveret_broker import LEVERET, tables


def run(*words):
    return subprocess.run([LEVERET, *words], capture_output=True, text=True, timeout=60,
                          stdin=subprocess.DEVNULL)


class Help(unittest.TestCase):
    def test_every_example_is_a_valid_command_line(self):
        for verb in tables()["verbs"]:
            with self.subTest(verb["name"]):
                # Without a broker there, a valid line gets as far as the socket.
                done = run("ctl", "--data-dir", "/nonexistent", "--dry-run", verb["name"],
                           *shlex.split(verb["example"].replace("--timeout 60", "--timeout 0")))
                self.assertIn(done.returncode, (0, 69), done.stderr)
                self.assertTrue(all(verb["options"].values()))

    def test_a_command_has_its_options_and_an_example(self):
        said = run("ctl", "help", "drain").stdout
        self.assertRegex(said, r"\n   --from <value> +Names the source")
        self.assertIn("Example:\n\nleveret ctl drain --from amqp://", said)
        self.assertEqual(said, run("help", "drain").stdout)
        self.assertRegex(run("ctl", "--help").stdout, r"\nHealth checks:\n\n   ping ")

    def test_a_guess_gets_help(self):
        for words in (["help"], ["help", "serve"]):
            self.assertEqual(run(*words[1:], "--help").stdout, run(*words).stdout)
        done = run("status")
        self.assertEqual(64, done.returncode)
        self.assertIn("leveret ctl status", done.stderr)


if __name__ == "__main__":
    leveret_broker.main()
