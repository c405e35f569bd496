"""The reference of all metrics, from the scrapes of a cluster that has every kind of object."""

import contextlib
import functools
import json
import re
import subprocess
import tempfile
import urllib.request
from pathlib import Path
from typing import NamedTuple

from cluster_nodes import Cluster, PortHolder, connect
from key_reference import MEANINGS, Mismatch, quoted, table
from leveret_broker import LEVERET, ROOT
from polling import await_true

# A metric belongs to the first subject whose pattern matches its name.
TOTALS = {
    "Messages": "_global_messages_|_message_size_",
    "Clients and logins": "_connection|_channel|_auth_|_consumer|_publishers",
    "Queues, exchanges and links": "_queue|_exchange|_shovel_|_federation_",
    "The node": "",
}
OBJECTS = {
    "The type and role of each queue": "^rabbitmq_queue_info",
    "Each queue": "^rabbitmq_queue_",
    "Each stream": "_stream_",
    "Each replicated queue": "_raft_",
    "Each exchange": "_exchange_",
    "Each connection": "_connection_",
    "Each shovel and federation link": "_link_",
    "Each channel": "",
}


class Family(NamedTuple):
    labels: tuple  # It is None if the scrape has no sample.


class Scrapes(NamedTuple):
    totals: dict  # name -> Family
    objects: dict  # the same, for the metrics that have a sample for each object
    groups: dict  # name -> its groups in /metrics/detailed


def families(nodes, path):
    """Returns name -> Family for the metrics of all nodes, because only one reports a shovel."""
    text = ""
    for node in nodes:
        url = f"http://127.0.0.1:{node.broker.ports['prometheus']}/metrics{path}"
        with urllib.request.urlopen(url) as answer:
            text += answer.read().decode()
    found = {}
    for name in re.findall(r"^# TYPE (\S+)", text, re.M):
        sample = re.search(rf"^{name}(?:_sum)?(\{{.*\}})? \S+$", text, re.M)
        found[name] = Family(sample and tuple(re.findall(r'[{,](\w+)="', sample[1] or "")))
    return found


def group_names():
    text = "".join(file.read_text() for file in (ROOT / "broker/metrics").glob("*.cc"))
    return sorted(set(re.findall(r'"(\w+_metrics|queue_consumer_count)"', text)))


@contextlib.contextmanager
def furnished_cluster():
    """Yields three nodes that have a client, replicated queues, a shovel and a login backend."""
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="lvt-")))
        # The HTTP backend adds a metric. It is never asked, because `internal` admits the client.
        service = stack.enter_context(PortHolder().socket).getsockname()[1]
        cluster = Cluster(directory, 3, hint=3, replicate="durable")
        stack.callback(cluster.close)
        for node in cluster.nodes:
            node.settings = [
                "prometheus.tcp.listener=127.0.0.1:0",
                "auth_backends.1=internal", "auth_backends.2=http",
                *(f"auth_http.{kind}_path=http://127.0.0.1:{service}/"
                  for kind in ("user", "vhost", "resource", "topic"))]
        cluster.start()
        cluster.await_ready()
        cluster.await_members(3)
        first = cluster.nodes[0]
        channel = stack.enter_context(connect(first)).channel()
        for kind in ("quorum", "stream"):
            channel.queue_declare(kind, durable=True, arguments={"x-queue-type": kind})
        shovel = {"src-uri": "amqp://", "src-queue": "quorum",
                  "dest-uri": "amqp://", "dest-queue": "stream"}
        subprocess.run([LEVERET, "ctl", "-q", "--data-dir", first.data,
                        "set_parameter", "shovel", "shovel", json.dumps(shovel)], check=True)
        yield cluster.nodes


@functools.cache
def scrapes():
    with furnished_cluster() as nodes:
        each = {}

        def without_samples():
            each.update(families(nodes, "/per-object"))
            return [name for name, family in each.items() if family.labels is None]

        await_true(lambda: not without_samples(), lambda: f"no samples of {without_samples()}")
        totals = families(nodes, "")
        groups = {}
        for group in group_names():
            for name in families(nodes, f"/detailed?family={group}"):
                if "_detailed_" in name:
                    groups.setdefault(name.replace("_detailed", ""), []).append(group)
    objects = {name: family for name, family in each.items() if family != totals.get(name)}
    return Scrapes(totals, objects, groups)


def by_subject(names, subjects):
    found = {subject: [] for subject in subjects}
    for name in names:
        subject = next(one for one, pattern in subjects.items() if re.search(pattern, name))
        found[subject].append(name)
    return found.items()


def group_of(name):
    return quoted(scrapes().groups.get(name, []))


def shared_rows(names, cells_of):
    """Returns a row for each set of metrics that have the same cells."""
    rows = {}
    for name in names:
        rows.setdefault(cells_of(name), []).append(name)
    return [[quoted(names, " "), *cells] for cells, names in rows.items()]


def total_lines(notes):
    totals, objects, _ = scrapes()
    if stale := set(notes) - set(totals) - set(objects):
        raise Mismatch(f"{MEANINGS.name} has the stale metrics {sorted(stale)}")
    for subject, names in by_subject([name for name in totals if name not in objects], TOTALS):
        yield from (f"### {subject}", "")
        yield from table(["metrics", "labels", "group", "note"], *shared_rows(
            names, lambda name: (quoted(totals[name].labels), group_of(name), notes.get(name, ""))))
        yield ""


def object_lines(notes):
    totals, objects, _ = scrapes()
    for subject, names in by_subject(objects, OBJECTS):
        labels, = {objects[name].labels for name in names}
        yield from (f"### {subject}", "", f"The labels are {quoted(labels)}.", "")
        yield from table(["metrics", "total", "group", "note"], *shared_rows(
            names,
            lambda name: ("yes" if name in totals else "", group_of(name), notes.get(name, ""))))
        yield ""
