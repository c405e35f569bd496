#!/usr/bin/python3 -B
"""Plays scenarios until every pair of rows is met, or for some minutes. See README.md."""

import argparse
import collections
import faulthandler
import itertools
import multiprocessing
import os
import random
import shutil
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "tests/integration" / name) for name in ("helpers", "logins")]
os.environ.setdefault("LEVERET_LIBRARY", str(ROOT / "build/release/broker/app/libleveret.so"))

import plans  # noqa: E402
from scenario import QUIET_S, Outcome, Scenario  # noqa: E402

HANGS_S = 500
# This many plans meet every pair.
ROUND = 600


def play_here(results, *arguments):
    faulthandler.dump_traceback_later(HANGS_S, exit=True)
    results.send(Scenario(*arguments).play())
    # A client's thread may still wait for a broker that is gone.
    os._exit(0)


def play(plan, seed, quiet_s=QUIET_S):
    """Plays in another process. The directory of a failed scenario stays, and is named."""
    directory = Path(tempfile.mkdtemp(prefix="leveret-ledger-"))
    context = multiprocessing.get_context("spawn")
    ours, theirs = context.Pipe(duplex=False)
    process = context.Process(target=play_here, args=(theirs, plan, seed, directory, quiet_s))
    process.start()
    theirs.close()
    try:
        outcome = ours.recv()
    except EOFError:
        outcome = Outcome(["the scenario has crashed or hung"], {}, False)
    process.join()
    if outcome.faults:
        outcome.faults.append(f"the logs and data are in {directory}")
    else:
        shutil.rmtree(directory)
    return outcome


def summary_of(faults):
    if len(faults) > 7:
        faults = [*faults[:3], f"... {len(faults) - 7} more", *faults[-4:]]
    return "".join(f"    {fault}\n" for fault in faults)


class Run:
    def __init__(self, options):
        self.options = options
        self.began = time.monotonic()
        self.exercised = set()
        self.counts = collections.Counter()

    def play(self, plan, seed):
        options, began = self.options, time.monotonic()
        if options.minutes and began > self.began + 60 * options.minutes:
            return
        outcome = play(plan, seed, options.quiet_seconds)
        self.counts.update(outcome.counts)
        self.counts["failed" if outcome.faults else "passed"] += 1
        if outcome.is_exercised:
            self.exercised |= plans.pairs_of(plan)
        text = (f"{began - self.began:5.0f} s {time.monotonic() - began:5.1f} s "
                f"{'FAILED' if outcome.faults else 'ok'} --seed {seed} {plans.text_of(plan)}\n")
        print(text + summary_of(outcome.faults), end="", flush=True)
        if outcome.faults and options.shrink:
            print(self.shrink(plan, seed), end="", flush=True)

    def shrink(self, plan, seed):
        """Returns the simplest plan that fails, with its own faults, which may be others."""
        texts = [f"  No simpler plan fails with --seed {seed}\n"]

        def fails(simpler):
            if faults := play(simpler, seed, self.options.quiet_seconds).faults:
                texts.append(f"  It also fails with --seed {seed} {plans.text_of(simpler)}\n"
                             + summary_of(faults))
            return faults
        plans.shrink(plan, fails)
        return texts[-1]

    def report(self):
        pairs = plans.all_pairs()
        if self.options.pairs:
            for pair in sorted(map(sorted, pairs)):
                word = "exercised" if frozenset(pair) in self.exercised else "missed"
                print(word, plans.text_of(dict(pair)))
        counts = self.counts
        print(f"{len(self.exercised)} of {len(pairs)} pairs were exercised. Messages: "
              f"{counts['delivered']} delivered, {counts['removed']} removed by a rule, "
              f"{counts['exempt']} exempt, {counts['missing']} lost or stuck\n"
              f"{counts['passed']} passed, {counts['failed']} failed")


def main():
    faulthandler.cancel_dump_traceback_later()
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rows", nargs="*", metavar="TABLE=ROW", help="rows that every plan has")
    parser.add_argument("--seed", type=int, default=1, help="the seed of the first scenario")
    parser.add_argument("--count", type=int, help="the number of scenarios")
    parser.add_argument("--same-seed", action="store_true", help="give each scenario that seed")
    parser.add_argument("--minutes", type=float, help="start no scenario after this time")
    parser.add_argument("--jobs", type=int, default=3, help="scenarios at a time")
    parser.add_argument("--quiet-seconds", type=float, default=QUIET_S,
                        help="how long to wait for a missing message")
    parser.add_argument("--shrink", action="store_true", help="simplify each plan that fails")
    parser.add_argument("--pairs", action="store_true", help="list the pairs at the end")
    options = parser.parse_args()
    try:
        fixed = plans.parse(options.rows)
    except ValueError as error:
        parser.error(str(error))
    # No scenario takes less than a second.
    count = options.count or (int(60 * options.minutes * options.jobs) if options.minutes else
                              1 if len(fixed) == len(plans.TABLES) else ROUND)
    run = Run(options)
    with ThreadPoolExecutor(options.jobs) as pool:
        stream = plans.covering_plans(random.Random(options.seed), fixed)
        seeds = itertools.count(options.seed, 0 if options.same_seed else 1)
        numbered = zip(itertools.islice(stream, count), seeds)
        for future in [pool.submit(run.play, plan, seed) for plan, seed in numbered]:
            future.result()
    run.report()
    return 1 if run.counts["failed"] or not run.counts["passed"] else 0


if __name__ == "__main__":
    sys.exit(main())
