#!/usr/bin/env python3
"""Prints what a selection of tests needs, before anything is built.

    needs.py BUILD-FOLDER CTEST-OPTION...

The first line names the targets to build. The second names the groups of Debian packages to
install, as `dev` defines them. Only -R and -L are evaluated. Other options of ctest can only
narrow a selection, so the answer covers them.
"""

import argparse
import json
import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

CASE = re.compile(r"^TEST(_F|_P)?\(\s*(\w+),\s*(\w+)\s*\)", re.M)
INSTANCE = re.compile(r"^INSTANTIATE_TEST_SUITE_P\(\s*(\w+),\s*(\w+),", re.M)


@dataclass
class Test:
    name: str
    labels: list[str]
    targets: list[str]
    # The name of a parameterised case lacks its last part, which only the built program knows.
    parameterised: bool = False


def cases_in(text: str) -> Iterator[tuple[str, bool]]:
    """Yields the name of each GoogleTest case in the source, and whether it is parameterised."""
    instances = INSTANCE.findall(text)
    for kind, suite, case in CASE.findall(text):
        if kind != "_P":
            yield f"{suite}.{case}", False
            continue
        for prefix, instantiated in instances:
            if instantiated == suite:
                yield f"{prefix}/{suite}.{case}/", True


def read_index(build: Path) -> Iterator[Test]:
    for entry in json.loads((build / "test_index.json").read_text()):
        labels, targets = entry["labels"], entry["targets"]
        for name in entry["names"]:
            yield Test(name, labels, targets)
        for name in entry["seeded"]:
            yield Test(f"seeds.{name}", [*labels, "seeds"], targets)
        text = "\n".join(Path(source).read_text() for source in entry["sources"])
        for name, parameterised in cases_in(text):
            yield Test(name, [*labels, "quick"], targets, parameterised)


def select(tests: list[Test], options: list[str]) -> list[Test]:
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("-R", "--tests-regex", default="")
    parser.add_argument("-L", "--label-regex", action="append", default=[])
    # Without this line, -LE would be read as -L with the value E.
    parser.add_argument("-LE", "--label-exclude")
    wanted, _ = parser.parse_known_args(options)
    labelled = [
        test for test in tests
        if all(any(re.search(pattern, label) for label in test.labels)
               for pattern in wanted.label_regex)]
    named = [test for test in labelled if re.search(wanted.tests_regex, test.name)]
    # A pattern that matches no known name may still match the name of a parameter.
    if not named and "/" in wanted.tests_regex:
        return [test for test in labelled if test.parameterised]
    return named


def package_groups(test: Test) -> set[str]:
    if "lint" in test.labels:
        return {"lint"}
    if "integration" not in test.labels:
        return set()
    if "quick" in test.labels:
        return {"client"}
    return {"client", "service", "browser"} if "web" in test.labels else {"client", "service"}


def main() -> int:
    options = sys.argv[2:]
    try:
        tests = select(list(read_index(Path(sys.argv[1]))), options)
    except re.error as error:
        print(f"not a regular expression: {error.pattern!r}: {error}", file=sys.stderr)
        return 64
    if not tests:
        print(f"no test matches {' '.join(options)}", file=sys.stderr)
        return 1
    print(*sorted({target for test in tests for target in test.targets}))
    print(*sorted({group for test in tests for group in package_groups(test)}))
    return 0


if __name__ == "__main__":
    sys.exit(main())
