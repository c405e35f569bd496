"""Runs eslint and tsc, which it installs from npm."""

import shutil
import subprocess
from collections import defaultdict
from pathlib import Path

HERE = Path(__file__).resolve().parent
PROGRAMS = HERE / "node_modules" / ".bin"
# This npm project holds the libraries of the web page, and tsc reads their types.
PAGE_LIBRARIES = HERE.parents[1] / "broker" / "web" / "tools"


def install(project: Path) -> None:
    """Installs the locked packages of an npm project, unless they are there."""
    lock, installed = project / "package-lock.json", project / "node_modules" / ".installed-lock"
    if installed.exists() and installed.read_bytes() == lock.read_bytes():
        return
    subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"], cwd=project,
                   check=True)
    shutil.copy(lock, installed)


def eslint(root: Path, files: list[str]) -> bool:
    install(HERE)
    command = [str(PROGRAMS / "eslint"), "--config", str(HERE / "eslint.config.js"),
               "--max-warnings=0", *files]
    return subprocess.run(command, cwd=root, check=False).returncode == 0


def tsc(root: Path, files: list[str]) -> bool:
    """Checks the nearest tsconfig.json above each file, which must cover the file."""
    install(HERE)
    install(PAGE_LIBRARIES)
    projects: dict[Path | None, list[str]] = defaultdict(list)
    for file in files:
        above = (root / folder / "tsconfig.json" for folder in Path(file).parents)
        projects[next((path for path in above if path.exists()), None)].append(file)
    clean = True
    for project, members in projects.items():
        covered = []
        if project:
            command = [str(PROGRAMS / "tsc"), "--project", str(project)]
            clean &= subprocess.run(command, cwd=root, check=False).returncode == 0
            covered = subprocess.run([*command, "--listFilesOnly"], capture_output=True, text=True,
                                     check=False).stdout.splitlines()
        for file in members:
            if str(root / file) not in covered:
                print(f"{file}: no tsconfig.json covers this file")
                clean = False
    return clean
