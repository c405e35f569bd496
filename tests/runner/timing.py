#!/usr/bin/env python3
"""Measures the stages of a build and test run.

    timing.py run FILE STAGE COMMAND...   runs the command, and appends its times to FILE
    timing.py report FILE                 prints the times of all stages

CPU time and memory cover the processes that the command has waited for. The memory is that of the
largest single process.
"""

import json
import os
import signal
import sys
import time
from pathlib import Path


def run(file: Path, stage: str, command: list[str]) -> int:
    began = time.time()
    child = os.posix_spawnp(command[0], command, os.environ, setsigdef=[signal.SIGPIPE])
    # Ctrl-C reaches the command too, which ends in its own way.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    _, status, usage = os.wait4(child, 0)
    code = os.waitstatus_to_exitcode(status)
    file.parent.mkdir(parents=True, exist_ok=True)
    with file.open("a") as lines:
        print(json.dumps({"stage": stage, "began": began, "ended": time.time(),
                          "cpu_s": usage.ru_utime + usage.ru_stime, "kib": usage.ru_maxrss,
                          "failed": code != 0}), file=lines)
    if code == -signal.SIGINT:
        # A shell continues its script after Ctrl-C unless its child dies of the signal.
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        signal.raise_signal(signal.SIGINT)
    return code if code >= 0 else 128 - code


def minutes(seconds: float) -> str:
    return "{}:{:02}".format(*divmod(round(seconds), 60))


def report(file: Path) -> str:
    lines = file.read_text().splitlines() if file.exists() else []
    stages = sorted((json.loads(line) for line in lines), key=lambda stage: stage["began"])
    if not stages:
        return "No stage has ended."
    first = stages[0]["began"]
    rows = [("start", "wall", "CPU", "MiB", "stage")]
    rows += [(minutes(stage["began"] - first), minutes(stage["ended"] - stage["began"]),
              minutes(stage["cpu_s"]), str(stage["kib"] // 1024),
              stage["stage"] + (" (FAILED)" if stage["failed"] else "")) for stage in stages]
    rows.append(("", minutes(max(stage["ended"] for stage in stages) - first),
                 minutes(sum(stage["cpu_s"] for stage in stages)), "", "in all"))
    return "\n".join("{:>6} {:>6} {:>7} {:>5}  {}".format(*row) for row in rows)


def main() -> int:
    match sys.argv[1:]:
        case ["run", file, stage, *command] if command:
            return run(Path(file), stage, command)
        case ["report", file]:
            print(f"\nThe stages, in minutes and seconds:\n{report(Path(file))}")
            return 0
    print(__doc__, file=sys.stderr)
    return 64


if __name__ == "__main__":
    sys.exit(main())
