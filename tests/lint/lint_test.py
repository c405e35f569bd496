"""Plants a violation for each linter in a scratch checkout, and expects lint.py to fail."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import clang_tidy
import files

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]


class CheckoutCase(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory(prefix="leveret-lint-")
        self.addCleanup(scratch.cleanup)
        self.root = Path(scratch.name).resolve()
        files.git(self.root, "init", "--quiet")
        for name in (".clang-format", ".clang-tidy", ".flake8", ".gitignore", "pyproject.toml"):
            shutil.copy(ROOT / name, self.root)
        self.write(files.EXEMPT_LIST, "")

    def write(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)


class Linters(CheckoutCase):
    def setUp(self):
        super().setUp()
        self.cache = self.root / "build" / "cache"
        self.write("build/lint/compile_commands.json", json.dumps(
            [{"file": f"{self.root}/broker/a.cc", "command": f"c++ -I{self.root} -c a.cc"}]))
        self.write(clang_tidy.COMMON_HEADERS, "")
        self.write("broker/tsconfig.json", json.dumps(
            {"extends": str(HERE / "tsconfig.base.json"), "include": ["*.js"]}))

    def lint(self, *words):
        return subprocess.run([sys.executable, "-B", HERE / "lint.py", *words], cwd=self.root,
                              env={**os.environ, "LEVERET_CACHE": str(self.cache)},
                              capture_output=True, text=True, check=False)

    def expect(self, code, *words):
        done = self.lint(*words)
        self.assertEqual(code, done.returncode, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def check(self, linter, path, good, bad, finding):
        self.write(path, good)
        self.expect(0, linter)
        self.write(path, bad)
        printed = self.expect(1, linter)
        self.assertIn(finding, printed)
        self.assertIn(f"lint failed: {linter}\n", printed)

    def test_clang_format(self):
        self.check("clang-format", "tests/a.cc", "int a();\n", "int  a();\n", "clang-formatted")

    def test_gofmt(self):
        self.check("gofmt", "a/a.go", "package a\n", "package  a\n", "a/a.go")

    def test_go_vet(self):
        self.write("a/go.mod", "module a\n")
        source = 'package a\n\nimport "fmt"\n\nfunc A() { fmt.Printf("%%%s", 1) }\n'
        self.check("go-vet", "a/a.go", source % "d", source % "s", "wrong type")

    def test_clang_tidy(self):
        self.check("clang-tidy", "tests/a.cc", "int name();\n", "int Name();\n", "case style")

    def test_clang_tidy_checks_a_header_that_nothing_includes(self):
        self.check("clang-tidy", "broker/a.h", "int name();\n", "int Name();\n", "case style")

    def test_clang_tidy_judges_the_modules_of_a_group_by_themselves(self):
        self.write("broker/mqtt/a.cc", "static int name() { return 1; }\n")
        self.check("clang-tidy", "broker/stomp/a.cc", "static int name() { return 2; }\n",
                   "int Name();\n", "case style")

    def test_clang_tidy_finds_a_fault_in_any_module_of_a_group(self):
        self.write("broker/mqtt/a.cc", "int name();\n")
        self.write("broker/stomp/a.cc", "int Name();\n")
        self.assertIn("fails on broker/stomp", self.expect(1, "clang-tidy"))

    def test_clang_tidy_checks_again_when_an_exempt_header_changes(self):
        self.write(files.EXEMPT_LIST, "storage/old.h\n")
        self.write("broker/a.cc", '#include "storage/old.h"\nint size(Old old) { return old.n; }\n')
        self.check("clang-tidy", "storage/old.h", "struct Old { int n; int BadName(); };\n",
                   "struct Old { Old(const Old&); int n; };\n", "unnecessary-value-param")

    def test_clang_tidy_reuses_the_results_of_another_clone(self):
        self.write("broker/a.cc", "int name();\n")
        self.expect(0, "clang-tidy")
        self.assertTrue((self.root / "build/lint/units").exists())
        cache = self.cache
        self.setUp()
        self.cache = cache
        self.write("broker/a.cc", "int name();\n")
        self.expect(0, "clang-tidy")
        self.assertFalse((self.root / "build/lint/units").exists())

    def test_flake8(self):
        self.check("flake8", "tests/a.py", "print(1)\n", "import os\n", "F401")

    def test_mypy(self):
        self.write("tests/untyped.py", "def f(a):\n    return a\n")
        self.check("mypy", "bench/a.py", "def f(a: int) -> int:\n    return a\n",
                   "def f(a):\n    return a\n", "no-untyped-def")

    def test_shellcheck_finds_a_script_by_its_first_line(self):
        self.check("shellcheck", "tests/script", '#!/usr/bin/env bash\nls "$1"\n',
                   "#!/usr/bin/env bash\nls $1\n", "SC2086")

    def test_eslint(self):
        self.check("eslint", "tests/a.mjs", "export const a = 1;\n", "export var a = 1;\n",
                   "no-var")

    def test_tsc(self):
        self.check("tsc", "broker/a.js", "/** @param {number} a */\nexport const f = a => a;\n",
                   "export const f = a => a;\n", "TS7006")

    def test_tsc_rejects_a_file_that_no_project_covers(self):
        self.write("bench/a.js", "export const a = 1;\n")
        self.assertIn("no tsconfig.json covers", self.expect(1, "tsc"))

    def test_an_exempt_file_is_left_alone(self):
        self.write("new.py", "print(1)\n")
        self.write("moved.py", "import os\n")
        self.write(files.EXEMPT_LIST, "moved.py old.py\n")
        self.expect(0, "flake8")

    def test_a_mistyped_linter_is_an_error(self):
        self.write("new.py", "print(1)\n")
        self.expect(2, "flake9")


class ExemptList(CheckoutCase):
    def setUp(self):
        super().setUp()
        self.write("a.py", "")
        self.write("b.py", "")
        self.write(files.EXEMPT_LIST, "a.py\nb.py\n")
        self.release = self.commit()

    def commit(self):
        files.git(self.root, "add", ".")
        files.git(self.root, "-c", "user.name=test", "-c", "user.email=test@localhost",
                  "-c", "commit.gpgsign=false", "commit", "--quiet", "--message=test")
        return files.git(self.root, "rev-parse", "HEAD").strip()

    def errors(self, text):
        self.write(files.EXEMPT_LIST, text)
        return "\n".join(files.exempt_list_errors(self.root, self.release))

    def test_a_file_may_move_or_leave_the_list(self):
        (self.root / "a.py").rename(self.root / "moved.py")
        self.assertEqual("", self.errors("# A comment.\nmoved.py a.py\n"))

    def test_a_new_file_cannot_be_added_even_by_a_commit(self):
        self.write("new.py", "")
        self.assertIn("new.py cannot become exempt", self.errors("a.py\nnew.py\n"))
        self.commit()
        self.assertIn("new.py cannot become exempt", self.errors("a.py\nnew.py\n"))

    def test_a_copy_is_not_exempt(self):
        self.write("copy.py", "")
        self.assertIn("copy.py cannot become exempt", self.errors("a.py\ncopy.py a.py\n"))

    def test_a_file_that_has_left_cannot_return(self):
        self.assertEqual("", self.errors("a.py\n"))
        self.commit()
        self.assertIn("b.py cannot become exempt", self.errors("a.py\nb.py\n"))

    def test_a_deleted_file_must_leave_the_list(self):
        (self.root / "b.py").unlink()
        self.assertIn("b.py does not exist", self.errors("a.py\nb.py\n"))


if __name__ == "__main__":
    unittest.main()
