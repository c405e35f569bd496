#!/usr/bin/python3 -B
"""Plays generated operations against real brokers, seed after seed. See README.md.

The binary is $LEVERET, or build/release/bin/leveret. The exit code is 1 after a finding.
"""

import argparse
import collections
import faulthandler
import itertools
import random
import shutil
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "integration/helpers"))

# These imports need the path above.
import alarms  # noqa: E402
import nodes  # noqa: E402
from bystander import Bystander  # noqa: E402
from finding import Finding  # noqa: E402
from leveret_broker import LEVERET, WATCHDOG_S  # noqa: E402
from operation import Run  # noqa: E402
from steps import Steps, furnish  # noqa: E402
from survival import Survival, restart  # noqa: E402

STEPS = 300
STEPS_BETWEEN_REPAIRS = 50
FLOODED_SEEDS = 8  # Every eighth seed fills the memory, which takes longer than all the rest.

Result = collections.namedtuple("Result", "finding run")


def settings_of(seed):
    rng = random.Random(f"{seed} settings")
    return [f"rabbitmq_compatibility={rng.choice(['3.13', '3.13', '4.2'])}",
            f"io_threads={rng.choice([0, 2])}"]


def _explore(run, witness, steps, exits_only):
    generator = Steps(run)
    for step in range(steps):
        wait_s = 0
        try:
            if step % STEPS_BETWEEN_REPAIRS == 0:
                furnish(run)
                at = step % len(run.nodes)
                witness.publish(run.nodes[at], f"step {step}")
                witness.try_guarded_purge(run.nodes[at], run.nodes[at - 1])
            generator.perform(step)
        except Finding:
            if not exits_only:
                raise
            wait_s = 0.2  # A node that has not replied may be about to exit.
        for node in run.nodes:
            node.check_running(wait_s)


def _play(run, seed, directory, steps, exits_only):
    nodes.start(run.nodes)
    witness = Bystander(run.nodes[0])
    _explore(run, witness, steps, exits_only)
    run.values.begin("checks")
    if exits_only:
        return restart(run)
    run.close_connections()
    if alarms.alarm_of(run.nodes):
        alarms.check_alarms_end(run, witness)
    Survival(run, witness, directory).check_all()
    if seed % FLOODED_SEEDS == 0:
        alarms.flood(run)
    alarms.check_alarms_end(run, witness)
    witness.check(run.nodes[-1])
    for node in run.nodes:
        node.stop(kill=False)


def play(binary, seed, node_count, directory, steps=STEPS, exits_only=False):
    """Plays one seed on new brokers in `directory`. The result's finding is a text, or None."""
    faulthandler.dump_traceback_later(WATCHDOG_S, exit=True)
    settings = settings_of(seed)
    run = Run(seed, nodes.make_nodes(Path(binary).resolve(), directory, node_count, settings),
              settings)
    try:
        try:
            _play(run, seed, directory, steps, exits_only)
        except Finding:
            # A node that has exited explains whatever else went wrong.
            for node in run.nodes:
                node.check_running(wait_s=1)
            raise
    except Finding as finding:
        return Result(str(finding), run)
    finally:
        for connection in run.connections.values():
            connection.drop()
        for node in run.nodes:
            node.close()
    return Result(None, run)


def report(result, seed, options, directory):
    operations = result.run.last(len(result.run.history))
    (directory / "operations").write_text("\n".join(operations) + "\n")
    print(f"\nThe last operations of seed {seed}:", *operations[-options.last:], sep="\n  ")
    print(f"FINDING in seed {seed}: {result.finding}\n"
          f"All operations, the logs and the data are in {directory}. To replay:\n"
          f"  tests/explore/explore.py --seed {seed} --nodes {options.nodes} "
          f"--steps {options.steps}"
          f"{' --exits-only' * options.exits_only}",
          flush=True)


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=0, help="start new seeds for this long")
    parser.add_argument("--seed", type=int, default=random.randrange(10 ** 6),
                        help="the first seed")
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=1)
    parser.add_argument("--steps", type=int, default=STEPS, help="steps per seed")
    parser.add_argument("--last", type=int, default=20, help="operations to print at a finding")
    parser.add_argument("--keep-going", action="store_true", help="continue after a finding")
    parser.add_argument("--exits-only", action="store_true",
                        help="report only a broker that exits or does not start again")
    parser.add_argument("--counts", action="store_true",
                        help="print how often each row was accepted and rejected")
    return parser.parse_args()


def main():
    options = parse_options()
    if not nodes.enter_own_network():
        print("There is no network namespace, because that needs root.")
    end = time.monotonic() + options.minutes * 60
    counts, findings = collections.Counter(), 0
    for seed in itertools.count(options.seed):
        directory = Path(tempfile.mkdtemp(prefix="leveret-explore-"))
        result = play(LEVERET, seed, options.nodes, directory, options.steps, options.exits_only)
        counts += result.run.counts
        if result.finding:
            findings += 1
            report(result, seed, options, directory)
        else:
            shutil.rmtree(directory)
            print(f"seed {seed}: {len(result.run.history)} operations, no finding", flush=True)
        if time.monotonic() >= end or (findings and not options.keep_going):
            break
    for row in sorted({row for row, _ in counts}) if options.counts else ():
        print(f"{counts[row, True]:7} {counts[row, False]:7}  {row}")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
