#!/usr/bin/env python3
"""Sums up runs of ctest: the slowest tests, the skipped ones, the failures and the totals.

    report.py JUNIT-FILE...

The exit code is 1 if a test failed, or if a file is missing or holds no test.
"""

import re
import sys
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

SLOWEST_SHOWN = 20
FAILURE_LINES_SHOWN = 40
# These are the ways in which unittest and GoogleTest print the reason of a skip.
SKIP_REASON = re.compile(r"skipped ['\"](.*)['\"]$|: Skipped\n(.+)", re.M)


@dataclass
class Result:
    name: str
    outcome: str  # "passed", "failed" or "skipped"
    seconds: float = 0
    output: str = ""


def outcome_of(case: ElementTree.Element) -> str:
    if case.get("status") == "run":
        return "passed"
    # ctest also writes <skipped> for a test that it could not start, and that is a failure.
    skipped = case.find("skipped")
    if skipped is not None and skipped.get("message", "").startswith("SKIP_"):
        return "skipped"
    return "failed"


def read_run(path: Path) -> list[Result]:
    try:
        cases = ElementTree.parse(path).findall("testcase")
    except (OSError, ElementTree.ParseError) as error:
        return [Result(path.stem, "failed", output=f"ctest left no results: {error}")]
    results = [
        Result(f"{path.stem}: {case.get('name')}", outcome_of(case), float(case.get("time", 0)),
               case.findtext("system-out", ""))
        for case in cases]
    return results or [Result(path.stem, "failed", output="no test was selected")]


def summary(results: list[Result]) -> str:
    lines = ["", "The slowest tests:"]
    for result in sorted(results, key=lambda one: -one.seconds)[:SLOWEST_SHOWN]:
        lines.append(f"{result.seconds:7.1f} s  {result.name}")
    skipped = [result for result in results if result.outcome == "skipped"]
    if skipped:
        lines += ["", "Skipped:"]
    for result in skipped:
        reason = SKIP_REASON.search(result.output)
        lines.append(f"  {result.name}" + (f": {reason[1] or reason[2]}" if reason else ""))
    failed = [result for result in results if result.outcome == "failed"]
    for result in failed:
        lines += ["", f"FAILED {result.name}", *result.output.splitlines()[-FAILURE_LINES_SHOWN:]]
    passed = len(results) - len(failed) - len(skipped)
    lines += ["", f"{passed} passed, {len(failed)} failed, {len(skipped)} skipped"]
    return "\n".join(lines)


def main() -> int:
    results = [result for path in sys.argv[1:] for result in read_run(Path(path))]
    print(summary(results))
    return 1 if not results or any(result.outcome == "failed" for result in results) else 0


if __name__ == "__main__":
    sys.exit(main())
