#!/usr/bin/env python3
"""Runs the linters on the checkout in the current folder. `./dev lint` installs them first.

Without arguments, every linter checks every file that tests/lint/exempt.txt does not list.
"""

import argparse
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import clang_tidy
import files
import go
import javascript

# A check receives the root and the files, prints its findings, and returns whether there are none.
Check = Callable[[Path, list[str]], bool]


@dataclass
class Linter:
    language: str
    check: Check
    # The type checkers leave tests out.
    includes_tests: bool = True


def program(*command: str) -> Check:
    def check(root: Path, paths: list[str]) -> bool:
        return subprocess.run([*command, *paths], cwd=root, check=False).returncode == 0
    return check


LINTERS = {
    "clang-format": Linter("c++", program("clang-format-22", "--dry-run", "-Werror")),
    "flake8": Linter("python", program(sys.executable, "-m", "flake8")),
    "mypy": Linter("python", program(sys.executable, "-m", "mypy", "--strict",
                                     "--scripts-are-modules", "--cache-dir=build/lint/mypy"),
                   includes_tests=False),
    "shellcheck": Linter("shell", program("shellcheck", "--external-sources")),
    "eslint": Linter("javascript", javascript.eslint),
    "tsc": Linter("javascript", javascript.tsc, includes_tests=False),
    "gofmt": Linter("go", go.gofmt),
    "go-vet": Linter("go", go.vet),
    "clang-tidy": Linter("c++", clang_tidy.run),
}


def files_of(linter: Linter, languages: dict[str, str]) -> list[str]:
    return [path for path, language in languages.items() if language == linter.language
            and (linter.includes_tests or not path.startswith("tests/"))]


def run_linter(root: Path, name: str, paths: list[str]) -> bool:
    print(f"== {name}: {len(paths)} files", flush=True)
    began = time.monotonic()
    try:
        clean = LINTERS[name].check(root, paths)
    except (OSError, subprocess.CalledProcessError) as error:
        print(f"{name} cannot run: {error}")
        clean = False
    print(f"{name} {'passed' if clean else 'FAILED'} in {time.monotonic() - began:.0f} s",
          flush=True)
    return clean


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("words", nargs="*", metavar="LINTER|FILE|FOLDER", help=", ".join(LINTERS))
    parser.add_argument("--list", action="store_true", help="print the files and check nothing")
    parser.add_argument("--skip", choices=LINTERS, help="leave this linter out")
    options = parser.parse_args()
    root = Path.cwd().resolve()
    names = [name for name in LINTERS if name in options.words] or list(LINTERS)
    names = [name for name in names if name != options.skip]
    places = [Path(word).resolve() for word in options.words if word not in LINTERS] or [root]
    for place in places:
        if not place.exists():
            parser.error(f"{place} is neither a linter nor a file")
    languages = {path: language for path, language in files.linted_files(root).items()
                 if any((root / path).is_relative_to(place) for place in places)}
    work = {name: paths for name in names if (paths := files_of(LINTERS[name], languages))}
    if not work:
        parser.error(f"no file is left to check; {files.EXEMPT_LIST} lists the exempt ones")
    if options.list:
        print(*sorted({path for paths in work.values() for path in paths}), sep="\n")
        return 0
    errors = files.exempt_list_errors(root)
    for error in errors:
        print(f"{files.EXEMPT_LIST}: {error}")
    failed = [name for name, paths in work.items() if not run_linter(root, name, paths)]
    if errors:
        failed.append(files.EXEMPT_LIST)
    print(f"lint failed: {', '.join(failed)}" if failed else "lint passed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
