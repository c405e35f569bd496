"""Each rule of layers.py finds what it is for."""

import tempfile
import unittest
from pathlib import Path

import layers


def including(*headers):
    return "".join(f'#include "broker/core/{header}"\n' for header in headers)


class Layers(unittest.TestCase):
    def violations(self, files):
        with tempfile.TemporaryDirectory() as directory:
            for name, text in files.items():
                path = Path(directory, "broker/core", name)
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_text(text)
            return layers.violations(Path(directory))

    def assert_violation(self, words, files):
        found = self.violations(files)
        self.assertEqual(len(found), 1, found)
        self.assertIn(words, found[0])

    def test_accepts_downward_includes_and_listed_exceptions(self):
        self.assertEqual([], self.violations({
            "queue/a.h": "struct Exchange;\nclass QueueListener {\n virtual void f();\n};\n",
            "topology/b.h": including("queue/a.h") + "struct Exchange : QueueListener {\n};\n",
            "core.cc": including("topology/b.h")}))

    def test_finds_an_upward_include(self):
        self.assert_violation(
            "of a higher layer", {"queue/a.cc": including("methods/b.h"), "methods/b.h": ""})

    def test_finds_an_upward_declaration(self):
        self.assert_violation(
            "declares B", {"queue/a.h": "class B;\n", "methods/b.h": "class B {\n};\n"})

    def test_finds_an_unlisted_callback(self):
        self.assert_violation("implements A", {
            "queue/a.h": "class A {\n virtual void f();\n};\n",
            "methods/b.h": "class B final : public A {\n};\n"})

    def test_finds_a_cycle_through_a_third_component_and_a_second_source_file(self):
        self.assert_violation("include each other", {
            "queue/a.h": "", "queue/a_more.cc": including("queue/a.h", "queue/b.h"),
            "queue/b.h": including("queue/c.h"),
            "queue/c.h": "", "queue/c.cc": including("queue/a.h")})

    def test_counts_a_private_implementation_class_with_its_owner(self):
        self.assertEqual([], self.violations({
            "queue/a.h": "class A {\n class Impl;\n};\n",
            "queue/a.cc": including("queue/b.h"),
            "queue/b.h": including("queue/a.h") + "class A::Impl {\n};\n"}))

    def test_finds_an_unknown_layer(self):
        self.assert_violation("in no layer", {"misc/a.h": ""})

    def test_finds_a_crowded_folder(self):
        self.assert_violation("files, more than", {
            f"queue/a{number}.h": "" for number in range(layers.FOLDER_FILES_MAX + 1)})


if __name__ == "__main__":
    unittest.main()
