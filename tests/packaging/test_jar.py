"""The jar, away from the tree, with Debian's JUnit and RabbitMQ's Java client."""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
import zipfile
from pathlib import Path
from xml.etree import ElementTree

from install_page import ROOT, blocks

sys.path.append(str(ROOT / "tests/kit"))
from running_kit import running_kit  # noqa: E402

PACKAGES = Path(os.environ["PACKAGES"])
LIBRARIES = [f"/usr/share/java/{name}.jar" for name in (
    "junit-jupiter-api", "junit-jupiter-engine", "junit-platform-commons",
    "junit-platform-console", "junit-platform-engine", "junit-platform-launcher",
    "junit-platform-reporting", "opentest4j", "apiguardian-api", "picocli",
    "amqp-client", "slf4j-api")]
# The programs are short, so the optimising compiler would only cost time.
BRIEF = "-XX:TieredStopAtLevel=1"


class JarTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.directory = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.jar = Path(shutil.copy(*PACKAGES.glob("leveret-*.jar"), cls.directory))
        cls.path = ":".join([".", cls.jar.name, *LIBRARIES])
        (cls.directory / "ShopTest.java").write_text(*blocks("Java", "java", "testing.md"))
        subprocess.run(["javac", f"-J{BRIEF}", "-cp", cls.path, "-d", ".", "ShopTest.java",
                        ROOT / "tests/kit/KitTest.java"], cwd=cls.directory, check=True)

    def junit(self, *classes, options=(), **environment):
        return subprocess.run(
            ["java", BRIEF, *options, "-cp", self.path,
             "org.junit.platform.console.ConsoleLauncher",
             "--disable-ansi-colors", *(f"--select-class={name}" for name in classes)],
            env={**os.environ, "XDG_CACHE_HOME": str(self.directory / "cache"),
                 "SCENARIOS": str(ROOT / "tests/kit/scenarios.json"), **environment},
            cwd=self.directory, text=True, check=False, timeout=500,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def test_the_scenarios_and_the_manual(self):
        done = self.junit("leveret.KitTest", "ShopTest")
        self.assertEqual(0, done.returncode, done.stdout)
        for name in ("waitsWhileBlocked", "isResetAfterEachTest", "outlive a crash"):
            self.assertIn(name, done.stdout)
        self.assertEqual(1, len(list(self.directory.glob("cache/leveret/*/leveret"))))

    def test_a_platform_without_a_program_attaches(self):
        elsewhere = ["-Dos.arch=riscv64"]
        self.assertIn("set LEVERET_KIT_URL", self.junit("ShopTest", options=elsewhere).stdout)
        with running_kit() as url:
            done = self.junit("leveret.KitTest", "ShopTest", options=elsewhere, LEVERET_KIT_URL=url)
        self.assertEqual(0, done.returncode, done.stdout)

    def test_failures_explain_themselves(self):
        output = self.junit("leveret.KitTest$Failing").stdout
        self.assertIn(" 2 tests failed", output)
        self.assertRegex(output, "publish .*craeted")
        self.assertRegex(output, "a fault rule never fired: .*lose_confirm")

    def test_maven_finds_the_coordinates_of_the_manual(self):
        with zipfile.ZipFile(self.jar) as jar:
            pom = ElementTree.fromstring(jar.read("META-INF/maven/leveret/leveret/pom.xml"))
        shown = ElementTree.fromstring(*blocks("Java", "xml"))
        for name in ("groupId", "artifactId"):
            self.assertEqual(shown.findtext(name), pom.findtext(f"{{*}}{name}"))
        self.assertEqual(f"leveret-{pom.findtext('{*}version')}.jar", self.jar.name)
        self.assertIsNone(pom.find("{*}dependencies"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
