#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Runs clang-tidy on changed C and C++ files, and other linters on all scripts.

flake8 checks Python, mypy the Python tools, shellcheck bash, ESLint JavaScript and TypeScript,
and tsc the TypeScript package.
"""
import argparse
import concurrent.futures
import contextlib
import functools
import hashlib
import importlib.util
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
import zlib
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

if __name__ == "__main__":
    sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests"))

from runner.builds import DEVELOPMENT
from runner.report import ROOT, Report
from testing import npm
from testing.earlier_release import RELEASE, cache_home
from testing.jobs import COMPILE_JOBS, COMPILER_ENVIRONMENT
from testing.sources import NO_CHECKOUT, is_checkout, source_files
from testing.toolchain import CLANG, CLANG_TIDY

CPP = (".cpp", ".c", ".h")
JAVASCRIPT = (".js", ".mjs", ".cjs", ".ts")
TYPESCRIPT_PACKAGE = "tools/client/javascript/"
C_CLIENT = "tools/client/c/"
TOOLS_IN_TESTS = ("tests/history/", "tests/runner/", "tests/sim/sites/",
                  *(f"tests/testkit/{name}.py" for name in ("hosts", "page", "tshark", "users")))
ESLINT = ROOT / "tools/testing/eslint"
BASELINE = ROOT / "tools/testing/lint_baseline.txt"  # written by --record
SEPARATE_MAX = 12  # C++ files; each takes about 10 s of CPU time, nearly all of it in headers
PASSED_MAX = 6000  # entries of the cache, of about 8 KB each
INCLUDE = re.compile(r'^\s*#\s*include\s*[<"]([^>"]+)[>"]', flags=re.M)
FINDING = re.compile(r"(?P<path>[^\s:][^:]*):(?P<line>\d+):(?:\d+:)? (?:warning|error): "
                     r"(?P<what>.*?)\s+\[(?P<check>[^\]]+)\]")
FLAKE8_FINDING = re.compile(r"(?P<path>[^:]+):(?P<line>\d+):\d+: (?P<check>\w+) (?P<what>.*)")

EPILOG = f"""\
clang-tidy checks the files that differ from the baseline, committed or not. The baseline is the
newest release, or a later commit that --record has written to tools/testing/lint_baseline.txt.
Renames and changes to the folders in #include paths do not count. Files that passed are cached in
$XDG_CACHE_HOME/posthaste/lint, until their text, headers, flags or clang-tidy setup change.

If more than {SEPARATE_MAX} changed C++ files are not cached, those of one Meson target are parsed
together. This hides missing #includes and unused file-scope constants. --all and FILE always
parse file by file. Checks that cannot run are reported in lines that begin with "skipped:".

Settings: .clang-tidy, .flake8, .mypy.ini, tools/testing/eslint/.
To accept a finding, append NOLINT(CHECK): REASON (C++) or noqa: CODE (Python) to the line.

status: 0 nothing found, 1 findings, 2 an installed tool could not run"""


class ToolFailure(Exception):
    """A tool could not run; the text says which one and why."""


class MissingTool(ToolFailure):
    """A tool is not installed, so its check is skipped."""


class Finding(NamedTuple):
    path: str
    line: int
    check: str
    what: str

    def __str__(self) -> str:
        return f"{self.path}:{self.line}: {self.check}: {self.what}"


def run(command: Sequence[str | pathlib.Path], good: Iterable[int] = (0,),
        cwd: pathlib.Path = ROOT, env: dict[str, str] | None = None) -> str:
    """The output of a command. Raises ToolFailure where its status is not a good one, and where
    status 1 comes with a complaint instead of findings."""
    try:
        done = subprocess.run(command, cwd=cwd, env={**os.environ, **(env or {})}, text=True,
                              capture_output=True, errors="replace", check=False)
    except OSError as error:
        raise MissingTool(f"{command[0]}: {error.strerror} (tools/bootstrap installs it)") from None
    if done.returncode not in good or (done.returncode == 1 and done.stderr and not done.stdout):
        said = (done.stderr.strip() or done.stdout.strip() or "no output").splitlines()
        raise ToolFailure(f"{command[0]}: status {done.returncode}: " + " | ".join(said[-5:]))
    return done.stdout


# Choice of files.

def git(*arguments: str) -> list[str]:
    return [each for each in run(["git", *arguments]).split("\0") if each.strip()]


def last_passed_commit() -> str:
    """The recorded commit, unless the release is newer. Empty if the history lacks the release."""
    if not run(["git", "rev-parse", "--quiet", "--verify", f"{RELEASE}^{{commit}}"], good=(0, 1)):
        return ""
    recorded = BASELINE.read_text(encoding="utf-8").strip() if BASELINE.exists() else ""
    return recorded if recorded in run(["git", "rev-list", f"{RELEASE}..HEAD"]).split() else RELEASE


def base_commit() -> str:
    """The last commit that passed or, if the history lacks it, the oldest commit."""
    if passed := last_passed_commit():
        return passed
    oldest = run(["git", "rev-list", "--first-parent", "--max-parents=0", "HEAD"]).strip()
    print(f"skipped: clang-tidy on the changes up to {oldest[:8]}: the history has no commit "
          f"{RELEASE[:8]} (in a shallow clone, run: git fetch --unshallow)")
    return oldest


def text_of(path: str) -> str:
    return (ROOT / path).read_text(encoding="utf-8", errors="replace")


def normalized(path: str, text: str) -> list[str]:
    """What stays the same when a file or its headers move to other folders."""
    return [os.path.splitext(path)[1], INCLUDE.sub("", text),
            *sorted(os.path.basename(name) for name in INCLUDE.findall(text))]


def changed_files(base: str) -> list[str]:
    """The C and C++ files that are new or have changed since a commit, other than by moves."""
    only_cpp = ["--", *(f"*{suffix}" for suffix in CPP)]
    changed = git("ls-files", "--others", "--exclude-standard", "-z", *only_cpp)
    fields = iter(git("diff", "--name-status", "-M", "--diff-filter=d", "-z", base, *only_cpp))
    for status, old in zip(fields, fields):
        path = next(fields) if status.startswith("R") else old
        if status == "A" or (normalized(old, run(["git", "show", f"{base}:{old}"]))
                             != normalized(path, text_of(path))):
            changed.append(path)
    return changed


def named_files(names: Sequence[str]) -> list[str]:
    """The files of the tree that the command line names, themselves or by their folder."""
    files: set[str] = set()
    tree = source_files(ROOT)
    for name in names:
        path = pathlib.Path(name).resolve()
        found = path.is_relative_to(ROOT) and [
            each for each in tree if (ROOT / each).is_relative_to(path)]
        if not found:
            raise ToolFailure(f"{name}: no file of this tree")
        files.update(found)
    return sorted(files)


# clang-tidy.

@functools.lru_cache(maxsize=None)
def includes(path: str) -> tuple[str, ...]:
    """Our headers that a file includes itself, in order."""
    folders = ("", os.path.dirname(path), C_CLIENT)
    return tuple(os.path.join(folder, name) for name in INCLUDE.findall(text_of(path))
                 for folder in folders if (ROOT / folder / name).is_file())


def with_headers(path: str) -> list[str]:
    """A file and all our headers it includes, directly or not."""
    found, pending = {path}, [path]
    while pending:
        new = set(includes(pending.pop())) - found
        found |= new
        pending += new
    return sorted(found)


class File(NamedTuple):
    path: str
    target: str
    language: str
    flags: list[str]


def with_flags(paths: Sequence[str]) -> list[File]:
    """How the development build compiles these files, in its order. A header or an unlisted source
    is treated like the nearest source that includes it, or else like the nearest of all."""
    if not DEVELOPMENT.configure(Report(), quiet=True):
        raise ToolFailure("meson: the development build cannot be configured")
    entries: dict[str, dict[str, str]] = {}
    for entry in json.loads((DEVELOPMENT.folder / "compile_commands.json").read_bytes()):
        if (file := DEVELOPMENT.folder / entry["file"]).is_file():
            entries.setdefault(os.path.relpath(file, ROOT), entry)
    files = []
    for path in [*(it for it in entries if it in paths), *sorted(set(paths) - set(entries))]:
        source = path if path in entries else max(entries, key=lambda it: (
            it[-2:] == path[-2:], path in includes(it), len(os.path.commonprefix([it, path]))))
        command = entries[source]["command"]
        flags = shlex.split(command[command.index(" -"):command.rindex(" -MD ")])
        language = "c" if source.endswith(".c") else "c++"
        if path.endswith(".h") and (language == "c" or path.startswith(C_CLIENT)):
            flags.append("-Wno-unused-function")  # static inline functions are for includers
        files.append(File(path, os.path.dirname(entries[source]["output"]), language, flags))
    return files


@functools.lru_cache(maxsize=None)
def digest_of(path: str) -> bytes:
    return hashlib.sha256((ROOT / path).read_bytes()).digest()


def digest_of_all(paths: Iterable[str], *words: str) -> str:
    """Of the names and contents of files, and of these words."""
    digest = hashlib.sha256("\0".join(words).encode())
    for path in paths:
        digest.update(os.fsencode(f"\0{path}\0") + digest_of(path))
    return digest.hexdigest()


class PassedFiles:
    """The files in which clang-tidy found nothing, kept for all clones. An entry is named by a
    fingerprint. It lists the other headers that clang-tidy read, and is valid until one changes.
    An entry that cannot be read or written only costs another check."""

    def __init__(self) -> None:
        self.folder = cache_home() / "posthaste/lint"
        self.began_ns = time.time_ns()
        about = run([CLANG_TIDY, "--version"]).splitlines()  # also names the machine's CPU
        self.settings = digest_of_all([".clang-tidy", shutil.which(CLANG_TIDY) or os.devnull],
                                      *(line for line in about if "version" in line))

    def entry(self, file: File, unity: bool) -> pathlib.Path:
        flags = (flag.replace(str(ROOT), ".") for flag in file.flags)
        return self.folder / digest_of_all(with_headers(file.path), file.path, self.settings,
                                           str(unity), *flags)

    def has(self, file: File, unity: bool) -> bool:
        entry, valid = self.entry(file, unity), False
        with contextlib.suppress(OSError, zlib.error):
            digest, *read = os.fsdecode(zlib.decompress(entry.read_bytes())).split("\0")
            valid = digest == digest_of_all(read)
            os.utime(entry)  # trim() keeps the entries that were used last
        return valid

    def add(self, files: Sequence[File], unity: bool, header_list: pathlib.Path) -> None:
        with contextlib.suppress(OSError):
            ours = {path for file in files for path in with_headers(file.path)}
            read = {os.path.realpath(DEVELOPMENT.folder / name).removeprefix(f"{ROOT}/")
                    for name in os.fsdecode(header_list.read_bytes()).splitlines()}
            others = sorted(read - ours)
            data = zlib.compress(os.fsencode("\0".join([digest_of_all(others), *others])))
            # clang-tidy may have read another text of a file that changed during this run.
            if all((ROOT / path).stat().st_ctime_ns < self.began_ns for path in read | ours):
                self.folder.mkdir(parents=True, exist_ok=True)
                for file in files:
                    self.entry(file, unity).write_bytes(data)  # zlib detects a partial write

    def trim(self) -> None:
        with contextlib.suppress(OSError):  # another run may be trimming, too
            for entry in sorted(self.folder.iterdir(), key=os.path.getmtime)[:-PASSED_MAX]:
                entry.unlink()


def units_of(files: Sequence[File], unity: bool) -> list[list[File]]:
    """Groups the files that are parsed together. Even without `unity`, a header goes with a source
    that includes it first, since nothing before it can hide a missing #include."""
    first = {header: file for file in reversed(files) if not file.path.endswith(".h")
             for header in includes(file.path)[:1]}
    units: dict[str, list[File]] = {}
    for file in sorted(files, key=lambda it: it.path.endswith(".h")):
        main = first.get(file.path, file)
        name = main.target if unity and main.language == "c++" else main.path
        units.setdefault(name, []).append(file)
    return sorted(units.values(), key=len, reverse=True)


def parse_findings(output: str, folder: pathlib.Path = ROOT) -> set[Finding]:
    found = set()
    for match in map(FINDING.match, output.splitlines()):
        if match:
            path = os.path.relpath(os.path.join(folder, match["path"]), ROOT)
            check = match["check"].removesuffix(",-warnings-as-errors")
            found.add(Finding(path, int(match["line"]), check, match["what"]))
    return found


def check_unit(files: Sequence[File], passed: PassedFiles) -> set[Finding]:
    unity = len(units_of(files, unity=False)) > 1
    with tempfile.TemporaryDirectory(prefix="lint-", dir=DEVELOPMENT.folder) as folder:
        main, header_list = ROOT / files[0].path, pathlib.Path(folder, "headers")
        if unity:
            main = pathlib.Path(folder, "unity.cpp")
            main.write_text("".join(f'#include "{ROOT / it.path}"\n' for it in files), "utf-8")
        language = files[0].language + ("-header" if main.suffix == ".h" else "")
        pathlib.Path(folder, "compile_commands.json").write_text(json.dumps([{
            "directory": str(DEVELOPMENT.folder), "file": str(main),
            "arguments": [CLANG, f"-x{language}", *files[0].flags, "-c", str(main)]}]), "utf-8")
        listing = [f"--extra-arg={word}"
                   for option in ("-sys-header-deps", "-header-include-file", header_list)
                   for word in ("-Xclang", option)]
        reported = "|".join(re.escape(file.path) for file in files)
        output = run([CLANG_TIDY, "--quiet", "-p", folder, "--config-file=.clang-tidy", *listing,
                      f"--header-filter=(^|/)({reported})$", main], good=(0, 1),
                     env=COMPILER_ENVIRONMENT).strip()
        if not output:
            passed.add(files, unity, header_list)
    found = parse_findings(output, DEVELOPMENT.folder)
    if output and not found:
        raise ToolFailure(f"clang-tidy: {files[0].path}: {output.splitlines()[0]}")
    if unity and any(it.check.startswith("clang-diagnostic-") for it in found):
        # Meson splits a large target into several units, whose private names may collide here.
        half = len(files) // 2
        return check_unit(files[:half], passed) | check_unit(files[half:], passed)
    return found


def clang_tidy(paths: Sequence[str], allow_unity: bool) -> set[Finding]:
    if not paths:
        return set()
    passed = PassedFiles()
    pending = [file for file in with_flags(paths)
               if not any(passed.has(file, unity) for unity in {False, allow_unity})]
    unity = allow_unity and sum(file.language == "c++" for file in pending) > SEPARATE_MAX
    pool = concurrent.futures.ThreadPoolExecutor(COMPILE_JOBS)
    try:
        results = pool.map(lambda unit: check_unit(unit, passed), units_of(pending, unity))
        return {finding for found in results for finding in found}
    finally:
        pool.shutdown(cancel_futures=True)
        passed.trim()


# Scripts.

def run_module(module: str, files: Sequence[str]) -> str:
    """The output of a checker in Python. Without the garbage collector it takes a tenth less."""
    if files and not importlib.util.find_spec(module):
        raise MissingTool(f"{module} is not installed (tools/bootstrap installs it)")
    code = f"import gc, runpy; gc.disable(); runpy.run_module('{module}', run_name='__main__')"
    return run([sys.executable, "-c", code, *files], good=(0, 1)) if files else ""


def flake8(files: Sequence[str]) -> set[Finding]:
    output = run_module("flake8", files)
    return {Finding(match["path"].removeprefix("./"), int(match["line"]), match["check"],
                    match["what"])
            for match in map(FLAKE8_FINDING.match, output.splitlines()) if match}


def mypy(files: Sequence[str]) -> set[Finding]:
    return parse_findings(run_module("mypy", files))


def shellcheck(files: Sequence[str]) -> set[Finding]:
    command = ["shellcheck", "--shell=bash", "--severity=warning", "--format=gcc", *files]
    return parse_findings(run(command, good=(0, 1))) if files else set()


def node_with_packages(project: pathlib.Path) -> tuple[pathlib.Path, pathlib.Path]:
    try:
        return npm.node(), npm.packages(project)
    except npm.MissingProgram as missing:
        raise MissingTool(str(missing)) from None
    except npm.InstallFailure as failure:
        raise ToolFailure(str(failure)) from None


def eslint(files: Sequence[str]) -> set[Finding]:
    if not files:
        return set()
    node, packages = node_with_packages(ESLINT)
    output = run([node, packages / "eslint/bin/eslint.js", "--format=json", "--config",
                  ESLINT / "eslint.config.cjs", *files], good=(0, 1),
                 env={"NODE_PATH": str(packages)})
    return {Finding(os.path.relpath(file["filePath"], ROOT), each.get("line", 1),
                    each["ruleId"] or "syntax", each["message"])
            for file in json.loads(output) for each in file["messages"]}


def tsc(files: Sequence[str]) -> set[Finding]:
    """Compiles the whole package. The tests take the result from the cache."""
    if not files:
        return set()
    node_with_packages(ROOT / TYPESCRIPT_PACKAGE)
    output = run([sys.executable, ROOT / TYPESCRIPT_PACKAGE / "build.py", "--check"], good=(0, 1))
    errors = re.findall(r"^(\S+)\((\d+),\d+\): error (TS\d+): (.*)", output, flags=re.M)
    findings = {Finding(TYPESCRIPT_PACKAGE + path, int(line), check, what)
                for path, line, check, what in errors}
    if output and not findings:
        raise ToolFailure(output)
    return findings


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tools/lint.py", description=__doc__, epilog=EPILOG,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--since", metavar="REV", help="compare with this commit")
    choice.add_argument("--all", action="store_true", help="check all files (hours if not cached)")
    choice.add_argument("--record", action="store_true",
                        help="run only clang-tidy and, if it passes, make HEAD the baseline")
    choice.add_argument("files", nargs="*", default=[], metavar="FILE",
                        help="check only these files or folders, in any language")
    return parser.parse_args()


def lint(options: argparse.Namespace) -> int:
    scripts = named_files(options.files) if options.files else source_files(ROOT)
    base, cpp = "", []
    if options.files or options.all:
        cpp = [path for path in scripts if path.endswith(CPP)]
    elif options.since or is_checkout(ROOT):
        base = options.since or base_commit()
        cpp = changed_files(base)
    else:
        print(f"skipped: clang-tidy on the changed files: {NO_CHECKOUT}")
    compared = f" since {options.since or base[:8]}" if base else ""
    python = [path for path in scripts if is_script(path, ".py", b"python")]
    bash = [path for path in scripts if is_script(path, ".bash", b"bash")]
    javascript = [path for path in scripts if path.endswith(JAVASCRIPT)]
    typescript = [path for path in javascript if path.startswith(f"{TYPESCRIPT_PACKAGE}src/")]
    print(f"lint: {len(cpp)} C and C++ files{compared}; {len(python)} Python files", flush=True)
    no_tests = [path for path in python
                if not path.startswith("tests/") or path.startswith(TOOLS_IN_TESTS)]
    return max(report("clang-tidy", functools.partial(clang_tidy, allow_unity=bool(base)), cpp),
               report("flake8", flake8, python), report("mypy", mypy, no_tests),
               report("shellcheck", shellcheck, bash), report("eslint", eslint, javascript),
               report("tsc", tsc, typescript))


def record_baseline() -> int:
    """Nothing may be skipped here, since later runs trust the baseline."""
    if not (base := last_passed_commit()):
        raise ToolFailure("--record needs the history since the newest release")
    if uncommitted := git("diff", "--name-only", "-z", "HEAD"):
        raise ToolFailure(f"--record: commit {uncommitted[0]} first")
    head = run(["git", "rev-parse", "HEAD"])
    if findings := clang_tidy(changed_files(base), allow_unity=True):
        print(*sorted(findings), sep="\n")
        return 1
    BASELINE.write_text(head, encoding="utf-8")
    print(f"lint: {head[:8]} is the new baseline; commit {BASELINE.relative_to(ROOT)}")
    return 0


def main() -> int:
    options = parse_arguments()
    try:
        return record_baseline() if options.record else lint(options)
    except ToolFailure as failure:
        print(f"lint: {failure}", file=sys.stderr)
        return 2


def is_script(path: str, suffix: str, interpreter: bytes) -> bool:
    """True for files with this suffix, and for those with this interpreter in their first line."""
    with open(ROOT / path, "rb") as stream:
        first = stream.readline(80)
    return path.endswith(suffix) or (first.startswith(b"#!") and interpreter in first)


def report(name: str, tool: Callable[[Sequence[str]], set[Finding]], files: Sequence[str]) -> int:
    """Runs a tool, prints its findings and their count; returns the status it calls for."""
    began = time.monotonic()
    try:
        findings = sorted(tool(files))
    except MissingTool as missing:
        print(f"skipped: {name}: {missing}", flush=True)
        return 0
    except ToolFailure as failure:
        print(f"{name}: could not run: {failure}", flush=True)
        return 2
    for finding in findings:
        print(finding)
    print(f"{name}: {len(files)} files, {len(findings)} findings "
          f"({time.monotonic() - began:.1f} s)", flush=True)
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
