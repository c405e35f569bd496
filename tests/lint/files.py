"""Finds the files that the linters check, and guards the list of exempt ones."""

import re
import subprocess
from pathlib import Path

EXEMPT_LIST = "tests/lint/exempt.txt"
# Only the files of this commit, the first release, may be exempt.
FIRST_RELEASE = "90864e0"
# broker/web/tools/make_libraries generates these files from the code of other projects.
GENERATED = {"broker/web/page/libraries.js", "broker/web/page/plot.js"}

LANGUAGE_OF_SUFFIX = {
    **dict.fromkeys((".h", ".hpp", ".cc", ".cpp", ".c"), "c++"),
    **dict.fromkeys((".py", ".pyi"), "python"),
    **dict.fromkeys((".js", ".mjs", ".cjs"), "javascript"),
    **dict.fromkeys((".sh", ".bash"), "shell"),
    ".go": "go",
}
LANGUAGE_OF_INTERPRETER = {
    "sh": "shell", "bash": "shell", "dash": "shell", "python": "python", "node": "javascript"}
INTERPRETER = re.compile(rb"#!.*[/ ](sh|bash|dash|python|node)[\d.]*(\s|$)")


def git(root: Path, *arguments: str) -> str:
    return subprocess.run(["git", "-C", root, *arguments], check=True, capture_output=True,
                          text=True).stdout


def language_of(path: Path) -> str | None:
    if path.suffix in LANGUAGE_OF_SUFFIX:
        return LANGUAGE_OF_SUFFIX[path.suffix]
    with path.open("rb") as file:
        found = INTERPRETER.match(file.readline(200))
    return LANGUAGE_OF_INTERPRETER[found[1].decode()] if found else None


def parse_exempt_list(text: str) -> list[tuple[str, str]]:
    """Returns each entry as the file's path today and its path in the first release."""
    lines = [line.partition("#")[0].split() for line in text.splitlines()]
    return [(words[0], words[-1]) for words in lines if words]


def linted_files(root: Path) -> dict[str, str]:
    """Returns the language of each file to lint. New files count before they are committed."""
    exempt = {path for path, _ in parse_exempt_list((root / EXEMPT_LIST).read_text())}
    listed = git(root, "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")
    paths = sorted(set(listed) - exempt - GENERATED)
    languages = {path: language_of(root / path) for path in paths if (root / path).is_file()}
    return {path: language for path, language in languages.items() if language}


def has_history(root: Path, release: str) -> bool:
    try:
        git(root, "cat-file", "-e", f"{release}^{{commit}}")
    except subprocess.CalledProcessError:
        return False
    return True


def exempt_list_errors(root: Path, release: str = FIRST_RELEASE) -> list[str]:
    """Checks that the list only shrinks: it may hold what every committed version of it held."""
    entries = parse_exempt_list((root / EXEMPT_LIST).read_text())
    errors = [f"{path} does not exist: remove its line, or write its new path in front"
              for path, _ in entries if not (root / path).is_file()]
    if not has_history(root, release):
        print(f"this clone lacks commit {release}, so additions to {EXEMPT_LIST} go unnoticed")
        return errors
    allowed = set(git(root, "ls-tree", "-r", "-z", "--name-only", release).split("\0"))
    for commit in git(root, "log", "--format=%H", "--diff-filter=AM", "--", EXEMPT_LIST).split():
        earlier = parse_exempt_list(git(root, "show", f"{commit}:{EXEMPT_LIST}"))
        allowed &= {origin for _, origin in earlier}
    for path, origin in entries:
        if origin not in allowed:
            errors.append(f"{path} cannot become exempt: the list only shrinks")
        # An old file passes its exemption on to one file only.
        allowed.discard(origin)
    return errors
