#!/usr/bin/env python3
"""The web page as part of the binary: a C++ file with all files of page/.

    python3 embed.py page OUTPUT.cc

The page's files stand below a name that is made of their contents, so a
browser keeps them for good and asks for index.html alone.
"""

import gzip
import hashlib
import re
import sys
from pathlib import Path

TYPES = {
    ".html": "text/html; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".css": "text/css; charset=utf-8",
    ".svg": "image/svg+xml",
}
INDEX = "index.html"
# What stands in index.html for the folder of all other files, and for a line
# for each module that the first screen needs.
FOLDER = b"{folder}"
MODULES = b"<!-- modules -->"
# Comments that have their lines to themselves; a third of a module.
COMMENT = re.compile(rb"^ *(//[^\n]*|/\*\*(?:(?!\*/).)*\*/)$", re.M | re.S)
# Their comments are notices that have to stay.
LIBRARIES = ("libraries.js", "plot.js")
# What a module has to have before it runs; `import()` comes later.
IMPORT = re.compile(rb"^(?:import|export)\b[^;()]*?from '\./([^']+)';", re.M)
FIRST = "main.js"


def content_of(path: Path) -> bytes:
    """A module without its comments, each line where it was."""
    content = path.read_bytes()
    if path.suffix != ".js" or path.name in LIBRARIES:
        return content
    return COMMENT.sub(lambda found: b"\n" * found[0].count(b"\n"), content)


def needed_by(first: str, contents: dict[str, bytes]) -> list[str]:
    """The module itself, and all that it imports at once."""
    found = [first]
    for name in found:
        found += [one for one in map(bytes.decode,
                                     IMPORT.findall(contents[name]))
                  if one not in found]
    return found


def files_of(folder: Path) -> dict[str, bytes]:
    """Path below the page's address -> contents; index.html has no path."""
    contents = {path.name: content_of(path)
                for path in sorted(folder.iterdir()) if path.suffix in TYPES}
    digest = hashlib.sha256()
    for name, content in contents.items():
        digest.update(f"{name} {len(content)}\n".encode() + content)
    below = f"page/{digest.hexdigest()[:16]}"
    modules = "\n".join(
        f'<link rel="modulepreload" href="{below}/{name}">'
        for name in needed_by(FIRST, contents))
    index = contents.pop(INDEX).replace(MODULES, modules.encode())
    files = {"": index.replace(FOLDER, below.encode())}
    for name, content in contents.items():
        files[f"{below}/{name}"] = content
    return files


def type_of(path: str) -> str:
    """The media type by the name's ending."""
    return TYPES[Path(path or INDEX).suffix]


def literal(data: bytes) -> str:
    """The bytes as C++ string literals, one a line."""
    lines = []
    line = ""
    for byte in data:
        is_plain = 32 <= byte < 127 and byte not in b'"\\?'
        line += chr(byte) if is_plain else f"\\{byte:03o}"
        if len(line) >= 90:
            lines.append(f'"{line}"')
            line = ""
    return "\n".join([*lines, f'"{line}"'])


def source_of(files: dict[str, bytes]) -> str:
    """The C++ file that broker/management/api/web_page.h describes."""
    out = ["// Made by broker/web/embed.py.",
           '#include "broker/management/api/web_page.h"', "",
           "namespace lvt::broker {", "namespace {", "",
           "constexpr WebFile kWebFiles[] = {"]
    for path, content in files.items():
        packed = gzip.compress(content, 9, mtime=0)
        out += [f'{{"{path}", "{type_of(path)}",',
                f"{{{literal(content)}, {len(content)}}},",
                f"{{{literal(packed)}, {len(packed)}}}}},"]
    return "\n".join([
        *out, "};", "", "}  // namespace", "",
        "std::span<const WebFile> web_files() { return kWebFiles; }", "",
        "}  // namespace lvt::broker", ""])


def main() -> None:
    """Writes the file that the arguments name."""
    folder, output = map(Path, sys.argv[1:])
    output.write_text(source_of(files_of(folder)))


if __name__ == "__main__":
    main()
