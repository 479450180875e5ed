# SPDX-License-Identifier: BSD-3-Clause
"""Runs the tests of one file, or those with a name, soon after a change.

Of a C++ test program only the file in question is compiled and linked, with the libraries that the
whole program has.
"""
from __future__ import annotations

import dataclasses
import os
import pathlib
import re
import shlex
import subprocess
from collections.abc import Iterable, Sequence
from typing import Any

from runner.builds import BENCHMARKS, DEVELOPMENT, OPTIMIZED, PYTHON_SUITE
from runner.report import ROOT, Cases, Report, command_line, junit
from runner.suites import QUICK_PARALLEL, install, run_pytest
from testing.sources import source_files

CASE = re.compile(r"^(?:TEST(?:_[FP])?|RC_GTEST_PROP|TYPED_TEST)\(\s*(\w+),\s*(\w+)|"
                  r"^def (test_\w+)", flags=re.M)


@dataclasses.dataclass(frozen=True)
class Chosen:
    """A test file, and which of its cases run: those whose name has `words`; all where empty."""
    path: pathlib.Path
    words: str = ""


def test_files() -> list[pathlib.Path]:
    """All but those of packages and image, which only `--only` runs."""
    return [ROOT / path for path in source_files(ROOT)
            if re.fullmatch(r"tests/(?!appliance/).*(_(test|fuzz)\.cpp|/test_\w+\.py)", path)]


def subject_of(path: pathlib.Path) -> str:
    """What a test file is about, by its name: rib for rib_property_test.cpp."""
    return re.sub(r"^test_|(_property)?_(test|fuzz)$", "", path.stem)


def choose(subject: str) -> list[Chosen]:
    """The tests of a test file, a folder, a source file, or those with a name. FILE::WORDS
    chooses by both."""
    if "::" in subject:
        subject, _, words = subject.partition("::")
        return [Chosen(choice.path, words) for choice in choose(subject)]
    tests = test_files()
    for path in (pathlib.Path(subject).resolve(), (ROOT / subject).resolve()):
        if path in tests:
            return [Chosen(path)]
        if path.is_dir():
            return [Chosen(test) for test in tests if test.is_relative_to(path)]
        if path.is_file() and path.is_relative_to(ROOT):
            return of_source(path, tests)
    named = [Chosen(test) for test in tests if subject in (test.stem, subject_of(test))]
    return named or [Chosen(test, subject) for test in tests
                     if any(subject in f"{'.'.join(filter(None, case))}"
                            for case in CASE.findall(test.read_text(encoding="utf-8")))]


def of_source(path: pathlib.Path, tests: Iterable[pathlib.Path]) -> list[Chosen]:
    """Tests that are named after a source file; without any, those that include its header."""
    named = [Chosen(test) for test in tests
             if subject_of(test) == path.stem or subject_of(test).startswith(f"{path.stem}_")]
    header = f'#include "{path.relative_to(ROOT).with_suffix(".h")}"'
    return named or [Chosen(test) for test in tests
                     if header in test.read_text(encoding="utf-8")]


class Program:
    """A test program of the development build, reduced to one of its files."""

    def __init__(self, path: pathlib.Path) -> None:
        self.path = path
        self.target: dict[str, Any] = next(
            target for target in DEVELOPMENT.introspect("targets")
            if any(str(path) in group.get("sources", ()) for group in target["target_sources"]))
        self.test: dict[str, Any] = next(
            test for test in DEVELOPMENT.introspect("tests")
            if self.target["filename"][0] in test["cmd"])
        self.program = DEVELOPMENT.folder / "one" / path.stem

    def link_command(self) -> list[str]:
        """As for the whole program, without the objects of its other files."""
        whole = pathlib.Path(self.target["filename"][0]).relative_to(DEVELOPMENT.folder)
        told = subprocess.run(["ninja", "-C", DEVELOPMENT.folder, "-t", "commands", "-s", whole],
                              check=True, capture_output=True, text=True).stdout
        folder = pathlib.Path(self.target["defined_in"]).parent
        own = "_".join(self.path.relative_to(folder).parts) + ".o"
        words = [word for word in shlex.split(told.splitlines()[-1])
                 if not word.endswith(".o") or pathlib.Path(word).name == own]
        words[words.index("-o") + 1] = str(self.program)
        return words

    def compile(self, report: Report) -> bool:
        command = self.link_command()
        parts = [word for word in command
                 if word.endswith((".o", ".a")) and not os.path.isabs(word)]
        others = [pathlib.Path(target["filename"][0]).relative_to(DEVELOPMENT.folder)
                  for target in DEVELOPMENT.introspect("targets")
                  if target["id"] in self.test["depends"] and target["id"] != self.target["id"]]
        self.program.parent.mkdir(exist_ok=True)
        return (DEVELOPMENT.compile(report, files=[*parts, *map(str, others)], quiet=True) and
                report.run(f"{self.path.stem}: link",
                           ["env", "-C", DEVELOPMENT.folder, *command],
                           DEVELOPMENT.folder / "log/link.txt", quiet=True))

    def run(self, report: Report, words: str) -> None:
        results = self.program.with_suffix(".xml")
        arguments = [word for word in self.test["cmd"] if word != self.target["filename"][0]]
        if self.test["protocol"] == "gtest":
            arguments += [f"--gtest_output=xml:{results}", f"--gtest_filter=*{words}*"]

        def repeat(_suite: str, _group: str, name: str) -> str:
            return command_line(["tools/test", f"{self.path.relative_to(ROOT)}::{name}"])
        report.run(self.path.stem, [self.program, *arguments],
                   DEVELOPMENT.folder / f"log/{self.path.stem}.txt", env=self.test["env"],
                   cases=junit(results, repeat) if self.test["protocol"] == "gtest" else None)


def run_scripts(report: Report, scripts: Sequence[Chosen], quick: bool) -> None:
    """Runs Python tests: only the quick ones in parallel, or all of them one after the other."""
    text = "" if quick else "".join(choice.path.read_text(encoding="utf-8") for choice in scripts)
    needs_more = re.search(r"mark\.(slow|timed|bench)|\bqemu", text)
    if needs_more and not install(report, "--rest"):
        return
    benchmarks = BENCHMARKS if re.search("bench|crowd|emulated_path", text) else ()
    if OPTIMIZED.compile(report, suites=[PYTHON_SUITE], files=benchmarks, quiet=True):
        words = {choice.words for choice in scripts}
        run_pytest(report, "Python tests", "one",
                   [*(("--quick", *QUICK_PARALLEL) if quick else ()),
                    *(str(choice.path) for choice in scripts),
                    *(("-k", " or ".join(sorted(words))) if "" not in words else ())])


def run_one(report: Report, subjects: Sequence[str], quick: bool) -> None:
    """Runs the tests of the named files, folders or names."""
    chosen = {choice.path: choice for subject in subjects for choice in choose(subject)}
    if not chosen:
        report.count(f"no test file, source file or test has the name {' or '.join(subjects)}",
                     Cases(failed=1))
        return
    if scripts := [choice for choice in chosen.values() if choice.path.suffix == ".py"]:
        run_scripts(report, scripts, quick)
    sources = [choice for choice in chosen.values() if choice.path.suffix == ".cpp"]
    if sources and DEVELOPMENT.configure(report, quiet=True):
        for choice in sources:
            program = Program(choice.path)
            if program.compile(report):
                program.run(report, choice.words)
