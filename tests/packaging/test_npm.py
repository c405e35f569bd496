"""The npm package in a project of its own, away from the tree."""

from __future__ import annotations

import json
import os
import select
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from install_page import ROOT, blocks
from source_repository import leave_out_compiler, make_repository

sys.path.append(str(ROOT / "tests/kit"))
from running_kit import running_kit  # noqa: E402

PACKAGES = Path(os.environ["PACKAGES"])
# librabbitmq's tools are the client: no registry is asked.
PASSES_A_MESSAGE = """
const assert = require('node:assert');
const { execFileSync } = require('node:child_process');
const { existsSync, writeFileSync } = require('node:fs');
const test = require('node:test');
const leveret = require('leveret');

const amqp = (name, url, ...words) =>
    execFileSync(`amqp-${name}`, [`--url=${url}`, ...words]).toString();

test('a message passes, in a broker of its own', async () => {
    const [one, other] = [await leveret.start(), await leveret.start()];
    for (const { url } of [one, other]) {
        amqp('declare-queue', url, '--queue=q');
    }
    amqp('publish', one.url, '--routing-key=q', '--body=hello');
    assert.equal(amqp('get', one.url, '--queue=q'), 'hello');
    await one.stop();
    await one.stop();
    assert.throws(() => amqp('get', one.url, '--queue=q'));
    assert.equal(amqp('declare-queue', other.url, '--queue=p'), 'p\\n');
    await other.stop();
});

test('only the settings configure the broker', async () => {
    writeFileSync('site.conf', 'no_such_key = 1');
    process.env.RABBITMQ_CONFIG_FILE = 'site.conf';
    const settings = {
        default_user: 'shop', default_pass: 'p@ss/:word', default_vhost: 'a/b',
        'close_barrier.enabled': false,
    };
    for (const dataDir of [undefined, 'data']) {
        const broker = await leveret.start({ settings, dataDir });
        assert.equal(amqp('declare-queue', broker.url, '--queue=q'), 'q\\n');
        await broker.stop();
        assert.match(broker.log, /configuration files: none/);
    }
    assert.ok(existsSync('data/journal'));
});

test('a wrong setting is named', async () => {
    await assert.rejects(leveret.start({ settings: { heartbaet: 1 } }),
        /unknown key 'heartbaet'/);
});
"""
FORGETS_TO_STOP = """
require('leveret').start().then(broker => {
    console.log(broker._process.pid);
});
"""
STARTS_AT_THE_KIT = """
const assert = require('node:assert');
const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const leveret = require('leveret');
(async () => {
    const broker = await leveret.start({ settings: { default_vhost: 'shop' } });
    execFileSync('amqp-declare-queue', [`--url=${broker.url}`, '--queue=q']);
    await broker.stop();
    assert.match(broker.log, /shop/);
    await assert.rejects(leveret.start({ dataDir: 'data' }), /in memory/);
    fs.mkdirSync('topology');
    fs.writeFileSync('topology/a.json', '{"queues": [{"vhost": "/", "name": "audit"}]}');
    const mq = await leveret.test({ definitions: 'topology' });
    assert.ok(await mq.publish('', 'audit'));
    process.env.LEVERET_KIT_URL = process.env.LEVERET_KIT_URL.replace('//', '//x');
    await assert.rejects(leveret.test(), /token/);
})();
"""


@unittest.skipUnless(shutil.which("npm"), "npm is not installed")
class NpmPackageTest(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = Path(tempfile.mkdtemp(prefix="leveret-npm-"))
        self.addCleanup(shutil.rmtree, self.directory)
        for package in PACKAGES.glob("leveret-*.tgz"):
            shutil.copy(package, self.directory)
        (self.directory / "package.json").write_text("{}\n")

    def run_command(self, *command: str | Path, **environment: str) -> str:
        done = subprocess.run(
            command, cwd=self.directory, check=False, text=True,
            env={**os.environ, "npm_config_audit": "false",
                 "npm_config_fund": "false", "npm_config_offline": "true",
                 "npm_config_cache": str(self.directory / "cache"),
                 "npm_config_update_notifier": "false", **environment},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert done.returncode == 0, f"exit {done.returncode}\n{done.stdout}"
        return done.stdout

    def install(self) -> None:
        command, = blocks("Node.js")
        self.run_command("bash", "-euc", "\n".join(command.splitlines()[:-1]))

    def test_another_platform_installs_the_project_and_attaches(self) -> None:
        self.install()
        self.assertRegex(self.run_command("npx", "leveret", "--version"), r"^leveret \d")
        self.run_command("npm", "ci", "--os=darwin", "--cpu=arm64")
        self.assertEqual(["leveret"], [one.name for one in self.directory.glob("node_modules/l*")])
        for call in ("test", "start"):
            self.assertIn("set LEVERET_KIT_URL", self.run_command(
                "node", "-e", f"require('leveret').{call}().catch(console.log)"))
        shutil.copy(ROOT / "tests/kit/scenarios.test.mjs", self.directory)
        with running_kit() as url:
            self.run_command("node", "-e", STARTS_AT_THE_KIT, LEVERET_KIT_URL=url)
            self.run_command("node", "--test", "scenarios.test.mjs", LEVERET_KIT_URL=url,
                             SCENARIOS=str(ROOT / "tests/kit/scenarios.json"))

    def test_with_nodes_test_runner(self) -> None:
        self.install()
        (self.directory / "a.test.js").write_text(PASSES_A_MESSAGE)
        self.run_command("node", "--test", "a.test.js")

    def test_the_kit(self) -> None:
        self.install()
        shutil.copy(ROOT / "tests/kit/scenarios.test.mjs", self.directory)
        self.run_command("node", "--test", "scenarios.test.mjs",
                         SCENARIOS=str(ROOT / "tests/kit/scenarios.json"))

    def test_a_forgotten_broker_holds_nothing_up(self) -> None:
        self.install()
        said = self.run_command("node", "-e", FORGETS_TO_STOP)
        # No child of ours: the kernel tells when it is gone.
        try:
            gone = os.pidfd_open(int(said))
        except ProcessLookupError:
            return
        with os.fdopen(gone):
            self.assertTrue(select.select([gone], [], [], 60)[0])

    def test_the_examples_of_the_manual(self) -> None:
        """TypeScript checks the package's types, and translates `await using`."""
        self.install()
        versions = json.loads((ROOT / "tests/lint/package.json").read_text())["devDependencies"]
        tools = [f"{name}@{versions[name]}" for name in ("typescript", "@types/node")]
        try:
            self.run_command("npm", "install", "--no-offline", "--fetch-retries=0",
                             "amqplib", *tools)
        except AssertionError as failure:
            self.skipTest(f"npm cannot install amqplib and TypeScript: {failure}")
        (self.directory / "kit.test.mts").write_text(*blocks("Node.js", "js", "testing.md"))
        self.run_command("node_modules/.bin/tsc", "--strict", "--noImplicitAny", "false",
                         "--module", "node16", "--target", "es2022", "--types", "node",
                         "--lib", "es2022,esnext.disposable", "kit.test.mts")
        example, = blocks("Node.js", "js")
        (self.directory / "page.test.js").write_text(example)
        self.run_command("node", "--test", "page.test.js", "kit.test.mjs")

    def test_from_source(self) -> None:
        repository = make_repository(self.directory / "source")
        self.run_command("npm", "install", f"git+file://{repository}",
                         LEVERET_BUILD="",
                         PATH=leave_out_compiler(self.directory / "tools"))
        self.assertRegex(self.run_command("npx", "leveret", "--version"),
                         r"^leveret \d")


if __name__ == "__main__":
    unittest.main(verbosity=2)
