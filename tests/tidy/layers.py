#!/usr/bin/env python3
"""Checks the layers inside the large folders. Prints one line per violation.

    python3 tests/tidy/layers.py [ROOT]

A file includes only its own layer and lower ones, and no two components include each other,
directly or through others. A component is a header with the source files that implement it. Only
the callback interfaces and back pointers that are listed here may lead upwards.
"""

import re
import sys
from collections import Counter, defaultdict
from pathlib import Path

from house_rules import files_below, without_comments_and_strings

# The lowest layer comes first. "." stands for the files of the folder itself.
LAYERS = {
    "storage": ". journal scratch rocksdb store",
    "broker/core": "message api record queue matching topology commit peer context pages delivery "
                   "stream replication remote definitions methods failover admin .",
    "broker/app": "routes services . test_broker library process",
    "broker/config": "host . syntax keys load",
    "broker/management": "json views api controllers",
    "broker/net": "io tls accept lanes peer",
    "broker/sqs": "wire auth queues .",
    "broker/links": "transfer drain runtime shovel federation .",
}
FOLDER_FILES_MAX = 44

# A lower layer defines each of these interfaces, and a higher one implements it.
CALLBACKS = {"DurableStore", "File", "LaneListener", "Link", "ListedConnection",
             "MessageMover", "PeerListener", "QueueListener", "ServiceListener", "SessionListener",
             "ShardListener", "ShardLog", "SocketEvents", "WaiterListener"}
# A lower layer holds pointers to these classes, and never follows them.
BACK_POINTERS = {"ChannelState", "Exchange", "KeyRule", "SessionState", "VirtualHost"}
# The components of each set form one data structure, and may include each other.
MUTUAL = [{f"broker/core/topology/{name}" for name in
           "definition_size exchange policy queue_arguments topology virtual_host".split()}]

INCLUDE = re.compile(r'^#include "([^"]+)"', re.M)
DECLARED = re.compile(r"^(?:class|struct) (\w+);", re.M)
DEFINED = re.compile(r"^(?:class|struct) (\w+)(?: final)?\s*(:[^{;:][^{;]*)?\{", re.M)
NESTED = re.compile(r"^(?:class|struct) (\w+)::\w+ [^;{]*\{", re.M)


def module_of(path):
    return "/".join(path.split("/")[:2 if path.startswith("broker/") else 1])


def rank_of(path):
    """Returns the position of the file's layer, or None if the table does not have it."""
    layers = LAYERS[module_of(path)].split()
    layer = path.rpartition("/")[0][len(module_of(path)) + 1:] or "."
    return layers.index(layer) if layer in layers else None


class Tree:
    def __init__(self, root):
        self.paths = [path for path in files_below(root, (".h", ".cc"))
                      if path.startswith(("broker/", "storage/"))]
        self.texts = {path: (root / path).read_text() for path in self.paths}
        self.includes = {path: [one for one in INCLUDE.findall(text) if one in self.texts]
                         for path, text in self.texts.items()}
        self.layered = [path for path in self.paths
                        if module_of(path) in LAYERS and rank_of(path) is not None]

    def component_of(self, path):
        """A source file without a header of its name belongs to the header whose name starts its
        own, such as core.h for core_dispatch.cc. Without one it is a component by itself."""
        stem = path.rpartition(".")[0]
        if stem + ".h" in self.texts:
            return self.enclosing_header(stem + ".h")[:-2]
        owners = [one for one in self.includes[path] if stem.startswith(one[:-2] + "_")]
        return self.enclosing_header(max(owners, key=len))[:-2] if owners else stem

    def enclosing_header(self, header):
        """A header that defines a private nested class is part of the enclosing class."""
        for outer in NESTED.findall(self.texts[header]):
            for one in self.includes[header]:
                if outer in dict(DEFINED.findall(self.texts[one])):
                    return one
        return header


def misplaced_files(tree):
    for path in tree.paths:
        if module_of(path) in LAYERS and rank_of(path) is None:
            yield f"{path} is in no layer of {module_of(path)}"
    for folder, count in Counter(path.rpartition("/")[0] for path in tree.paths).items():
        if count > FOLDER_FILES_MAX:
            yield f"{folder} has {count} files, more than {FOLDER_FILES_MAX}"


def is_above(upper, lower):
    return module_of(upper) == module_of(lower) and (rank_of(upper) or 0) > rank_of(lower)


def upward_includes(tree):
    for path in tree.layered:
        for included in tree.includes[path]:
            if is_above(included, path):
                yield f"{path} includes {included} of a higher layer"


def upward_classes(tree):
    """Finds forward declarations and virtual calls that lead upwards without an include."""
    code = {path: without_comments_and_strings(tree.texts[path]) for path in tree.layered}
    homes = {(module_of(path), name): path for path in code if path.endswith(".h")
             for name, _ in DEFINED.findall(code[path])}
    for path, text in code.items():
        for name in DECLARED.findall(text):
            home = homes.get((module_of(path), name))
            if home and is_above(home, path) and name not in BACK_POINTERS:
                yield f"{path} declares {name} of a higher layer"
        for _, bases in DEFINED.findall(text):
            for base in re.findall(r"\w+", bases):
                home = homes.get((module_of(path), base))
                if home and home != path and "virtual " in code[home] and \
                        is_above(path, home) and base not in CALLBACKS:
                    yield f"{path} implements {base}, which is not a listed callback interface"


def cycles(tree):
    uses = defaultdict(set)
    for path in tree.paths:
        uses[tree.component_of(path)] |= {tree.component_of(one) for one in tree.includes[path]}
    reach = {}
    for start in list(uses):
        reach[start], pending = {start}, [start]
        while pending:
            found = uses[pending.pop()] - reach[start]
            reach[start] |= found
            pending += found
    groups = {frozenset(other for other in reach[one] if one in reach[other]) for one in reach}
    for group in sorted(sorted(group) for group in groups if len(group) > 1):
        if not any(allowed.issuperset(group) for allowed in MUTUAL):
            yield "these components include each other: " + " ".join(group)


def violations(root):
    tree = Tree(root)
    return [line for check in (misplaced_files, upward_includes, upward_classes, cycles)
            for line in check(tree)]


if __name__ == "__main__":
    found = violations(Path(sys.argv[1] if len(sys.argv) > 1 else Path(__file__).parents[2]))
    print(*found, f"{len(found)} violations", sep="\n")
    sys.exit(1 if found else 0)
