"""Runs clang-tidy on the files of each module together, and remembers what has passed.

clang-tidy spends most of its time on parsing the same headers, so one translation unit per module
is several times faster than one per file. A module is a folder with a CMakeLists.txt, together
with its subfolders. The standard headers that all units read are precompiled, and modules that read
the same headers of the broker are first tried together.

A unit that passes leaves an empty file in the folder `clang-tidy` of $LEVERET_CACHE, or else of the
build folder. Its name is a digest of all that the result depends on, without the checkout's path.
"""

import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

# `./dev lint` configures this folder with a compile command for each source file.
BUILD = "build/lint"
# Version 22 skips the system's headers, and so needs a quarter of the time of earlier ones.
PROGRAM = "clang-tidy-22"
COMPILER = "clang++-22"
COMMON_HEADERS = f"{BUILD}/CMakeFiles/leveret_common_headers.dir/cmake_pch.hxx"
PRECOMPILED = f"{BUILD}/units/common.pch"
INCLUDE = re.compile(r'^\s*#\s*include\s+["<]([^">]+)[">]', re.M)
# A file that defines one of these functions cannot share a translation unit.
ENTRY_POINT = re.compile(r"\bint (main|LLVMFuzzerTestOneInput)\(")
# The modules that match one pattern are tried as one unit. A module belongs to its first pattern.
GROUPS = ("broker/(app|service|metrics|member|stomp|mqtt|logins)",
          "bench|broker/(management|links|sqs|testkit|client|net)",
          "broker/(amqp.*|auth|bench|ctl|http|links/drain|session|websocket)",
          "cluster/.*|protocol|storage",
          "tests/broker/(client|sqs)",
          "tests/broker(/(?!bench$|core$).*)?|tests/simulation",
          "tests/(cluster|cluster/discovery|cluster/node|protocol|storage)")


@dataclass
class Unit:
    name: str
    files: list[str]
    options: list[str]


def module_of(file: Path) -> Path:
    """Returns the folder whose CMakeLists.txt builds the file, or else the file's own folder."""
    nearby = (file.parent, file.parent.parent)
    return next((one for one in nearby if (one / "CMakeLists.txt").exists()), file.parent)


def read_options(root: Path) -> dict[Path, list[str]]:
    """Returns the macros and include folders with which each module's sources are compiled."""
    options: dict[Path, list[str]] = defaultdict(list)
    for entry in json.loads((root / BUILD / "compile_commands.json").read_text()):
        words = shlex.split(entry["command"].replace("-isystem ", "-isystem"))
        known = options[module_of(Path(entry["file"]).resolve())]
        known += [word for word in words
                  if word.startswith(("-D", "-I", "-isystem")) and word not in known]
    return options


def make_units(root: Path, files: list[str]) -> list[Unit]:
    groups = defaultdict(list)
    for file in files:
        # An absent_* file defines the same functions as the optional part that it replaces.
        alone = (file.endswith(".c") or Path(file).name.startswith("absent_")
                 or ENTRY_POINT.search((root / file).read_text()))
        groups[file if alone else os.path.relpath(module_of(root / file), root)].append(file)
    options = read_options(root)
    # The build has no command for a folder of headers, or for a project that a test builds.
    everywhere = sorted({word for words in options.values() for word in words
                         if word.startswith("-I")})
    return [Unit(name, members, options.get(module_of(root / members[0]), everywhere))
            for name, members in groups.items()]


def included_files(root: Path, unit: Unit) -> list[Path]:
    """Returns the unit's files and all that they include, except the system's headers."""
    folders = [Path(word[2:]) for word in unit.options if word.startswith("-I")]
    found = {root / file for file in unit.files}
    pending = list(found)
    while pending:
        file = pending.pop()
        for name in INCLUDE.findall(file.read_text()):
            candidates = {folder / name for folder in (file.parent, *folders)} - found
            new = [candidate for candidate in candidates if candidate.is_file()]
            found.update(new)
            pending += new
    return sorted(found)


def digest_of(root: Path, unit: Unit, invocation: bytes) -> str:
    digest = hashlib.sha256(invocation)
    for file in (root / ".clang-tidy", *included_files(root, unit)):
        digest.update(os.path.relpath(file, root).encode())
        digest.update(hashlib.sha256(file.read_bytes()).digest())
    return digest.hexdigest()


def source_of(root: Path, unit: Unit) -> Path:
    suffix = ".c" if unit.name.endswith(".c") else ".cc"
    return root / BUILD / "units" / (unit.name.replace("/", "-") + suffix)


def command_of(root: Path, unit: Unit) -> list[str]:
    language = (["-std=c23"] if unit.name.endswith(".c")
                else ["-std=c++23", "-include-pch", str(root / PRECOMPILED)])
    # Findings in other files are dropped: such a file is exempt, or another unit reports it.
    only = json.dumps([{"name": f"/{file}"} for file in unit.files])
    return [PROGRAM, "--quiet", f"--config-file={root / '.clang-tidy'}",
            f"--line-filter={only}", str(source_of(root, unit)), "--",
            *language, "-w", "-ferror-limit=0", *unit.options]


def mark_of(root: Path, unit: Unit, tools: bytes) -> Path:
    """Returns the file that exists if the unit has passed as it is now."""
    invocation = tools + json.dumps(command_of(root, unit)).replace(str(root), "").encode()
    cache = Path(os.environ.get("LEVERET_CACHE") or root / BUILD) / "clang-tidy"
    return cache / digest_of(root, unit, invocation)


def precompile(root: Path) -> None:
    (root / PRECOMPILED).parent.mkdir(exist_ok=True)
    header = root / COMMON_HEADERS
    subprocess.run([COMPILER, "-std=c++23", "-w", "-fpch-instantiate-templates",
                    *read_options(root)[module_of(header)],
                    "-x", "c++-header", header, "-o", root / PRECOMPILED], check=True)


def make_groups(units: list[Unit]) -> list[list[Unit]]:
    groups = defaultdict(list)
    for unit in units:
        patterns = [] if unit.name in unit.files else GROUPS
        groups[next((one for one in patterns if re.fullmatch(one, unit.name)), unit.name)] += [unit]
    return list(groups.values())


def joined(units: list[Unit]) -> Unit:
    return Unit(units[0].name, [file for unit in units for file in unit.files],
                list(dict.fromkeys(word for unit in units for word in unit.options)))


def check_group(root: Path, units: list[Unit], tools: bytes) -> str:
    """Returns the findings, or nothing if all units pass."""
    marks = [mark_of(root, unit, tools) for unit in units]
    unit = joined(units)
    source_of(root, unit).write_text("".join(f'#include "{root / file}"\n' for file in unit.files))
    done = subprocess.run(command_of(root, unit), capture_output=True, text=True, check=False)
    if done.returncode != 0 and len(units) > 1:
        # Two modules may use the same private name, so only their own results count.
        findings = "".join(check_group(root, [one], tools) for one in units)
        if not findings:
            print(f"These modules pass only one by one, which is slower:\n{done.stdout[:1000]}")
        return findings
    if done.returncode != 0:
        return f"clang-tidy fails on {unit.name}:\n{done.stdout}{done.stderr}"
    for one, mark in zip(units, marks):
        # If a file was saved meanwhile, it is unknown which of its versions has passed.
        if mark == mark_of(root, one, tools):
            mark.parent.mkdir(parents=True, exist_ok=True)
            mark.touch()
    return ""


def tool_versions() -> bytes:
    """Returns the versions of clang-tidy and of the packages that have the system's headers."""
    commands = [[PROGRAM, "--version"]]
    if shutil.which("dpkg-query"):
        commands.append(["dpkg-query", "--show", "lib*-dev"])
    return b"".join(subprocess.run(command, check=True, capture_output=True).stdout
                    for command in commands)


def run(root: Path, files: list[str]) -> bool:
    tools = tool_versions()
    units = [unit for unit in make_units(root, files) if not mark_of(root, unit, tools).exists()]
    # The largest groups start first, so that no core waits for a late one.
    groups = sorted(make_groups(units), key=lambda group: -len(joined(group).files))
    if units:
        precompile(root)
    clean = True
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for findings in pool.map(lambda group: check_group(root, group, tools), groups):
            print(findings, end="", flush=True)
            clean = clean and not findings
    return clean
