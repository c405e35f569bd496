"""The released versions of tests/released: data directories and binaries.

    LEVERET=BINARY tests/integration/run helpers/released.py NAME

records this binary as the released version NAME.
"""

import json
import lzma
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

import released_contents
import released_keys
import released_links
import released_retries
import released_topics
import released_waiting
from cluster_nodes import Cluster
from leveret_broker import LEVERET, ROOT, Broker
from polling import await_true

FOLDER = ROOT / "tests" / "released"
# The folders, from the oldest version to the newest.
NAMES = ("90864e0", "e45d485", "ca987cf", "8725843", "85e4485", "5ac6e16")
HERE = Path(__file__).resolve().parent
HTTP = ("management.tcp.ip=127.0.0.1", "management.tcp.port=0")
LISTENERS = (*HTTP, released_keys.LISTENER, *released_waiting.LISTENERS)
# Segments of 4 MB, so that much of the backlog leaves the journal.
SMALL_JOURNAL = "journal.size=32MB"
# These modules fill and check the parts of `expected.json` that older versions lack.
PARTS = {"links": released_links, "keys": released_keys, "retries": released_retries,
         "topics": released_topics}
CHECKED_PARTS = {**PARTS, "waiting": released_waiting}


class Release:
    def __init__(self, name):
        self.name = name
        self.folder = FOLDER / name

    @property
    def expected(self):
        return json.loads((self.folder / "expected.json").read_text())

    @property
    def replicates(self):
        """Whether this version has replicated queues."""
        return (self.folder / "cluster.tar.xz").exists()

    @property
    def has_backup(self):
        """Whether a backup of a member is recorded. It holds `cluster_expected`."""
        return (self.folder / "backup.tar.xz").exists()

    @property
    def cluster_expected(self):
        return json.loads((self.folder / "cluster-expected.json").read_text())

    def unpack(self, kind, data_dir):
        """Unpacks the archive `kind`.tar.xz. Returns when it was written, in seconds."""
        with tarfile.open(self.folder / f"{kind}.tar.xz") as archive:
            archive.extractall(data_dir)
            written_s = int(max(member.mtime for member in archive.getmembers()))
        # An archive has the ballast as one hole, which a broker would not adopt.
        for path in Path(data_dir).rglob("ballast"):
            with path.open("r+b") as ballast:
                os.posix_fallocate(ballast.fileno(), 0, path.stat().st_size)
        return written_s

    def binary(self, directory):
        """Nothing where this machine cannot run it."""
        path = Path(directory) / f"leveret-{self.name}"
        with lzma.open(self.folder / "leveret.xz") as packed, \
                open(path, "wb") as file:
            shutil.copyfileobj(packed, file)
        path.chmod(0o755)
        try:
            subprocess.run([path, "--version"], check=True,
                           capture_output=True)
        except (OSError, subprocess.CalledProcessError):
            return None
        return path


def all_releases():
    return [Release(name) for name in NAMES]


def previous_release():
    """Returns the newest released version, from which most users upgrade."""
    return Release(NAMES[-1])


def fill(broker):
    """Fills a blank broker, and returns what `expected.json` says about it."""
    since = {"store": released_waiting.fill(broker, "store")}
    released_contents.fill(broker)
    for module in PARTS.values():
        module.fill(broker)
    since["journal"] = released_waiting.fill(broker, "journal")
    places = released_contents.PLACES + released_keys.PLACES
    expected = {**released_contents.contents(broker, places),
                **{part: module.contents(broker) for part, module in CHECKED_PARTS.items()}}
    return {**expected, "will": released_topics.leave_will(broker),
            "waiting since": since}


def changes(expected, broker):
    """Returns what the broker lacks of a release's contents."""
    found = released_contents.changes(expected, broker)
    for part, module in CHECKED_PARTS.items():
        if part in expected:
            held = module.contents(broker)
            found += [f"{key}: {held[key]} instead of {was}"
                      for key, was in expected[part].items() if held[key] != was]
    if "will" in expected and (will := released_topics.await_will(broker)) != expected["will"]:
        found.append(f"will: {will} instead of {expected['will']}")
    return found


def clock_at(moment_s, directory):
    """Environment of a broker whose clock begins then."""
    library = Path(directory) / "set_clock.so"
    if not library.exists():
        subprocess.run(["gcc", "-O1", "-shared", "-fPIC", "-o", library,
                        HERE / "set_clock.c"], check=True)
    return {"LD_PRELOAD": str(library), "LEVERET_CLOCK": str(moment_s)}


def pack(data_dir, archive):
    """Preallocated files are mostly holes."""
    for ballast in Path(data_dir).rglob("ballast"):
        subprocess.run(["fallocate", "--dig-holes", ballast], check=True)
    subprocess.run(
        ["tar", "--sparse", "--sort=name", "--owner=0", "--group=0",
         "--numeric-owner", "--xz", "-cf", archive, "-C", data_dir, "."],
        check=True, env={**os.environ, "XZ_OPT": "-6"})


def three_nodes(directory):
    """Returns the cluster that cluster.tar.xz holds. Its nodes are not started."""
    cluster = Cluster(directory, 3, hint=3, replicate=None)
    for node in cluster.nodes:
        node.settings = [*LISTENERS, SMALL_JOURNAL]
    return cluster


def await_replicas(node, count):
    """Waits until each queue has a leader and `count` replicas that are online."""
    def online():
        return {queue["name"]: queue.get("leader") and len(queue.get("online", ()))
                for queue in released_contents.ask(node.broker, "GET", "queues")}

    await_true(lambda: set(online().values()) == {count}, lambda: f"replicas online: {online()}")


def write_expected(path, expected):
    path.write_text(json.dumps(expected, indent=1, ensure_ascii=False) + "\n")


def record_backup(folder, node):
    with tempfile.TemporaryDirectory(prefix="leveret-released-") as backup:
        subprocess.run([LEVERET, "ctl", "--data-dir", node.data, "backup", backup], check=True)
        pack(backup, folder / "backup.tar.xz")


def record_cluster(folder, scratch):
    cluster = three_nodes(scratch)
    try:
        cluster.start()
        cluster.await_members(3)
        cluster.await_ready()
        first = cluster.nodes[0]
        expected = fill(first.broker)
        await_replicas(first, 3)
        record_backup(folder, cluster.nodes[1])
    finally:
        cluster.close()
    for node in cluster.nodes:
        (node.directory / "log").unlink()
    pack(scratch, folder / "cluster.tar.xz")
    write_expected(folder / "cluster-expected.json", expected)


def record(name):
    folder = FOLDER / name
    folder.mkdir(parents=True)
    with tempfile.TemporaryDirectory(prefix="leveret-released-") as scratch:
        data_dir = Path(scratch) / "data"
        broker = Broker(data_dir, (*LISTENERS, SMALL_JOURNAL)).start()
        expected = fill(broker)
        broker.kill()
        pack(data_dir, folder / "killed.tar.xz")
        broker = Broker(data_dir).start()
        if broker.stop() != 0:
            raise RuntimeError(broker.log_text())
        pack(data_dir, folder / "clean.tar.xz")
        binary = Path(scratch) / "leveret"
        subprocess.run(["strip", "-o", binary, LEVERET], check=True)
        with lzma.open(folder / "leveret.xz", "wb", preset=9) as packed:
            packed.write(binary.read_bytes())
    write_expected(folder / "expected.json", expected)
    with tempfile.TemporaryDirectory(prefix="leveret-released-") as scratch:
        record_cluster(folder, Path(scratch))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    record(sys.argv[1])
