#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Finds faults in changed C and C++ files and in all scripts without running them.

clang-tidy parses each changed file on its own, so it also finds a missing #include, which a
unity build hides. flake8 checks all Python files. mypy checks the types of Python that is no test.
shellcheck checks all bash scripts, ESLint all JavaScript and TypeScript, and tsc the types.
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
from testing.earlier_release import cache_home
from testing.jobs import COMPILE_JOBS
from testing.sources import NO_CHECKOUT, is_checkout, source_files

# Names the last commit that clang-tidy has passed. Only --record writes it.
RECORD = ".lint-passed"
CPP = (".cpp", ".c", ".h")
JAVASCRIPT = (".js", ".mjs", ".cjs", ".ts")
TYPESCRIPT_PACKAGE = "tools/client/javascript/"
TOOLS_IN_TESTS = ("tests/history/", "tests/sim/sites/")
ESLINT = ROOT / "tools/testing/eslint"
# A file takes about ten seconds of a processor. These limits bound the time of tools/test.
CHANGED_MAX = 150
INCLUDERS_MAX = 20
PASSED_MAX = 4000  # entries of the cache, of about 8 KB each
INCLUDE = re.compile(r'^\s*#\s*include\s*[<"]([^>"]+)[>"]', flags=re.M)
# Flags of a compile command that name outputs; the second group takes an argument.
OUTPUT_FLAGS, OUTPUT_FLAGS_WITH_VALUE = {"-MD"}, {"-MQ", "-MF", "-o", "-c"}
FINDING = re.compile(r"(?P<path>[^\s:][^:]*):(?P<line>\d+):(?:\d+:)? (?:warning|error): "
                     r"(?P<what>.*?)\s+\[(?P<check>[^\]]+)\]")
FLAKE8_FINDING = re.compile(r"(?P<path>[^:]+):(?P<line>\d+):\d+: (?P<check>\w+) (?P<what>.*)")

EPILOG = f"""\
Which C and C++ files are checked:
  without arguments   all that differ from the commit in {RECORD}, committed or not;
                      with more than {CHANGED_MAX} the check fails and asks for --record
  --since REV         all that differ from REV
  --verify-record     all that differ from the commit in {RECORD} before its last move, and
                      no scripts. Moves with no C or C++ change between them count as one.
                      The first record covers all files.
  FILE...             these files and the files of these folders, in any language

Where a header has lost an #include, unchanged files that include the header must still compile.
If the history lacks the recorded commit, the check begins at the commit that wrote the record, or
at the oldest one of a shallow clone. What is left out is named in a line that begins "skipped:".

A C++ file without findings is checked again when its text, a header that it includes (also one of
the system), its compile flags, .clang-tidy or clang-tidy changes. All clones share this cache, in
$XDG_CACHE_HOME/posthaste/lint (default: ~/.cache/posthaste/lint).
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


def configure_dev_build() -> None:
    """Configures the build that compiles each source on its own."""
    if not DEVELOPMENT.configure(Report(), quiet=True):
        raise ToolFailure("meson: the development build cannot be configured")


# Choice of files.

def git(*arguments: str) -> list[str]:
    return [each for each in run(["git", *arguments]).split("\0") if each.strip()]


def revision(name: str) -> str | None:
    """The commit that a name stands for; None where there is none."""
    found = run(["git", "rev-parse", "--quiet", "--verify", f"{name}^{{commit}}"], good=(0, 1))
    return found.strip() or None


def differing(base: str) -> list[str]:
    """Files that exist and differ from a commit, untracked ones included."""
    return sorted({*git("diff", "--name-only", "--diff-filter=d", "-z", base, "--"),
                   *git("ls-files", "--others", "--exclude-standard", "-z")})


def recorded_commit() -> str:
    try:
        return (ROOT / RECORD).read_text(encoding="utf-8").strip()
    except OSError as error:
        raise ToolFailure(f"{RECORD}: {error.strerror}") from None


def base_commit(since: str | None, strict: bool) -> str:
    """The commit that files are compared with. Unless `strict`, a later commit stands in for a
    recorded one that the history lacks."""
    name = since or recorded_commit()
    if found := revision(name):
        return found
    if since or strict or not re.fullmatch(r"[0-9a-f]{40,}", name):
        raise ToolFailure(f"git: no commit is named {name}")
    # To git, the oldest commit of a shallow clone has written every file.
    later = run(["git", "log", "--max-count=1", "--format=%H", "--", RECORD]).strip() or "HEAD"
    skip_up_to(later, f"the history has no commit {name[:8]}")
    return later


def skip_up_to(commit: str, reason: str) -> None:
    print(f"skipped: clang-tidy on the changes up to {commit[:8]}: {reason} "
          "(in a shallow clone, run: git fetch --unshallow)")


def covers_cpp(before: str, after: str) -> bool:
    """True if a move of the record between these commits covers a C or C++ file of the tree."""
    moved_over = git("diff", "--name-only", "-z", before, after, "--")
    return any(path.endswith(CPP) for path in set(moved_over).intersection(differing(before)))


def base_before_last_move() -> str | None:
    """The commit that the record named before its last move over a C or C++ file; None if there
    was no earlier record. The move need not be committed."""
    current = recorded_commit()
    writers = git("log", "--first-parent", "--diff-filter=AM", "-z", "--format=%H", "--", RECORD)
    moved_to = revision(current) or (writers[0] if writers else "HEAD")
    for writer in writers:
        name = run(["git", "show", f"{writer}:{RECORD}"]).strip()
        # A name such as HEAD or main no longer tells which commit it stood for.
        if name == current or not re.fullmatch(r"[0-9a-f]{4,}", name):
            continue
        found = revision(name)
        # --record names the parent of the commit that writes the record.
        before = found or revision(f"{writer}^") or writer
        if covers_cpp(before, moved_to):
            if not found:
                skip_up_to(before, f"the history has no commit {name[:8]}")
            return before
    if run(["git", "rev-parse", "--is-shallow-repository"]).strip() == "true":
        oldest = run(["git", "rev-list", "--first-parent", "--max-parents=0", "HEAD"]).strip()
        skip_up_to(oldest, "the history has no earlier record")
        return oldest
    return None


def record_head() -> None:
    if any(path.endswith(CPP) for path in differing("HEAD")):
        raise ToolFailure("--record: commit the C and C++ files first; the record names a commit")
    (ROOT / RECORD).write_text(f"{revision('HEAD')}\n", encoding="utf-8")
    print(f"lint: {RECORD} names HEAD now; commit it")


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
    text = (ROOT / path).read_text(encoding="utf-8", errors="replace")
    named = INCLUDE.findall(text)
    beside = f"{path.rpartition('/')[0]}/"  # C sources name headers of their own folder
    return tuple(name for each in named for name in (each, beside + each)
                 if (ROOT / name).is_file())


def with_headers(path: str) -> list[str]:
    """A file and all our headers it includes, directly or not."""
    found, pending = {path}, [path]
    while pending:
        new = set(includes(pending.pop())) - found
        found |= new
        pending += new
    return sorted(found)


def lost_an_include(header: str, base: str) -> bool:
    before = run(["git", "show", f"{base}:{header}"], good=(0, 128))  # 128: the header is new
    now = (ROOT / header).read_text(encoding="utf-8", errors="replace")
    return bool(set(INCLUDE.findall(before)) - set(INCLUDE.findall(now)))


def includers(changed: Sequence[str], base: str, tree: Sequence[str], limit: int) -> list[str]:
    """Unchanged files that may have relied on an #include which a header has lost. Those that
    include such a header themselves come first."""
    headers = {path for path in changed if path.endswith(".h") and lost_an_include(path, base)}
    found = [path for path in tree
             if headers and path.endswith(CPP) and path not in changed and (ROOT / path).is_file()
             and headers.intersection(with_headers(path))]
    found.sort(key=lambda path: headers.isdisjoint(includes(path)))
    if len(found) > limit:
        print(f"skipped: clang-tidy on {len(found) - limit} unchanged files: they include a header "
              f"that lost an #include (run: tools/lint.py --includers {len(found)})")
    return found[:limit]


class CompileFlags:
    """The flags with which the dev build compiles each source, and would compile a header."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.by_source: dict[str, list[str]] = {}
        self.by_header: dict[str, str] = {}  # a source that includes it
        for entry in json.loads((folder / "compile_commands.json").read_text(encoding="utf-8")):
            path = os.path.relpath(os.path.join(entry["directory"], entry["file"]), ROOT)
            if path not in self.by_source and (ROOT / path).is_file():
                self.by_source[path] = self.without_outputs(shlex.split(entry["command"]))
        for source in self.by_source:
            for header in includes(source):
                self.by_header.setdefault(header, source)

    @staticmethod
    def without_outputs(command: Sequence[str]) -> list[str]:
        first = next(at for at, word in enumerate(command) if word.startswith("-"))
        words = iter(command[first:])
        flags = []
        for word in words:
            if word in OUTPUT_FLAGS_WITH_VALUE:
                next(words)
            elif word not in OUTPUT_FLAGS:
                flags.append(word)
        return flags

    def of(self, path: str) -> list[str]:
        """A header, or a source that no meson.build lists, gets the flags of a neighbour: a
        source that includes it, else the one whose path has most in common."""
        if path in self.by_source:
            return self.by_source[path]
        neighbour = self.by_header.get(path) or max(
            self.by_source, key=lambda source: len(os.path.commonprefix([source, path])))
        language = "c" if neighbour.endswith(".c") else "c++"
        kind = [f"-x{language}-header"] if path.endswith(".h") else []
        # The inline functions of a C header are for the files that include it.
        is_of_c = language == "c" or path.startswith("tools/client/c/")
        unused = ["-Wno-unused-function"] if kind and is_of_c else []
        return [*kind, *self.by_source[neighbour], *unused]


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
    fingerprint. It lists every header that clang-tidy read, and holds while their contents stay.
    An entry that cannot be read or written only costs another check."""

    def __init__(self) -> None:
        self.folder = cache_home() / "posthaste/lint"
        self.began_ns = time.time_ns()
        about = run(["clang-tidy", "--version"]).splitlines()  # also names the machine's CPU
        self.settings = digest_of_all([".clang-tidy", shutil.which("clang-tidy") or os.devnull],
                                      *(line for line in about if "version" in line))

    def fingerprint(self, path: str, command: Sequence[str]) -> str:
        return digest_of_all(with_headers(path), self.settings,
                             *(word.replace(str(ROOT), ".") for word in command))

    def has(self, fingerprint: str) -> bool:
        entry = self.folder / fingerprint
        try:
            digest, *read = os.fsdecode(zlib.decompress(entry.read_bytes())).split("\0")
            if digest != digest_of_all(read):
                return False
        except (OSError, zlib.error):
            return False
        with contextlib.suppress(OSError):
            os.utime(entry)  # trim() keeps the entries that were used last
        return True

    def add(self, fingerprint: str, path: str, header_list: pathlib.Path) -> None:
        with contextlib.suppress(OSError):
            files = {(DEVELOPMENT.folder / os.fsdecode(name)).resolve()
                     for name in header_list.read_bytes().splitlines()} | {ROOT / path}
            read = sorted(str(file).removeprefix(f"{ROOT}/") for file in files)
            text = "\0".join([digest_of_all(read), *read])
            # clang-tidy may have read another text of a file that changed during this run.
            if all(file.stat().st_ctime_ns < self.began_ns for file in files):
                self.folder.mkdir(parents=True, exist_ok=True)
                with tempfile.NamedTemporaryFile(dir=self.folder, delete=False) as written:
                    written.write(zlib.compress(os.fsencode(text)))
                os.replace(written.name, self.folder / fingerprint)

    def trim(self) -> None:
        with contextlib.suppress(OSError):  # another run may be trimming, too
            entries = sorted(self.folder.iterdir(), key=lambda entry: entry.lstat().st_mtime_ns)
            for entry in entries[:-PASSED_MAX]:
                with contextlib.suppress(OSError):
                    entry.unlink()


def units_of(files: Sequence[str]) -> dict[str, list[str]]:
    """The files to parse, and the headers whose findings each of them reports. A header that a
    changed source includes first needs no parse of its own: nothing before it can hide a missing
    #include."""
    units: dict[str, list[str]] = {path: [] for path in files if path.endswith((".cpp", ".c"))}
    first = {headers[0]: path for path in units if (headers := includes(path))}
    for header in files:
        if header.endswith(".h"):
            units.setdefault(first.get(header, header), []).append(header)
    return units


def parse_findings(output: str, folder: pathlib.Path = ROOT) -> set[Finding]:
    found = set()
    for match in map(FINDING.match, output.splitlines()):
        if match:
            path = os.path.relpath(os.path.join(folder, match["path"]), ROOT)
            check = match["check"].removesuffix(",-warnings-as-errors")
            found.add(Finding(path, int(match["line"]), check, match["what"]))
    return found


def clang_tidy(files: Sequence[str]) -> set[Finding]:
    units = units_of(files)
    if not units:
        return set()
    passed = PassedFiles()
    configure_dev_build()
    flags = CompileFlags(DEVELOPMENT.folder)
    commands = {path: ["clang", *flags.of(path), "-c", str(ROOT / path)] for path in units}
    fingerprints = {path: passed.fingerprint(path, [*commands[path], *headers])
                    for path, headers in units.items()}
    pending = [path for path in units if not passed.has(fingerprints[path])]

    findings: set[Finding] = set()
    with tempfile.TemporaryDirectory(prefix="lint-", dir=DEVELOPMENT.folder) as database, \
            concurrent.futures.ThreadPoolExecutor(COMPILE_JOBS) as pool:
        # The dev build's own database has no headers, and some sources more than once.
        pathlib.Path(database, "compile_commands.json").write_text(json.dumps(
            [{"directory": str(DEVELOPMENT.folder), "file": str(ROOT / path),
              "arguments": commands[path]} for path in pending]), encoding="utf-8")
        lists = {path: pathlib.Path(database, fingerprints[path]) for path in pending}
        try:
            for path, found in zip(pending, pool.map(
                    lambda path: check_file(path, units[path], database, lists[path]), pending)):
                findings |= found
                if not found:
                    passed.add(fingerprints[path], path, lists[path])
        finally:
            pool.shutdown(cancel_futures=True)
            passed.trim()
    return findings


def compile_errors(files: Sequence[str]) -> set[Finding]:
    return {found for found in clang_tidy(files) if found.check == "clang-diagnostic-error"}


def check_file(path: str, headers: Sequence[str], database: str,
               header_list: pathlib.Path) -> set[Finding]:
    """What clang-tidy finds in a file and in these headers of it. It writes the names of all
    headers that it reads to `header_list`."""
    reported = "|".join(map(re.escape, headers)) or "$^"  # the latter matches nothing
    listing = [f"--extra-arg={word}"
               for option in ("-sys-header-deps", "-header-include-file", header_list)
               for word in ("-Xclang", option)]
    output = run(["clang-tidy", "--quiet", "-p", database, *listing,
                  f"--header-filter=(^|/)({reported})$", str(ROOT / path)], good=(0, 1))
    found = parse_findings(output)
    if output.strip() and not found:
        raise ToolFailure(f"clang-tidy: {path}: {output.strip().splitlines()[0]}")
    return found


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
    parser.add_argument("--since", metavar="REV", help="compare with this commit")
    parser.add_argument("--record", action="store_true",
                        help=f"if nothing is found, write HEAD to {RECORD}")
    parser.add_argument("--verify-record", action="store_true",
                        help=f"check the files that the last move of {RECORD} covered")
    parser.add_argument("--includers", metavar="N", type=int, default=INCLUDERS_MAX,
                        help="compile at most this many unchanged files (%(default)s)")
    parser.add_argument("files", nargs="*", metavar="FILE", help="check these files or folders")
    options = parser.parse_args()
    if options.record and options.files:
        parser.error("--record needs all changed files, not named ones")
    if options.verify_record and (options.record or options.since or options.files):
        parser.error("--verify-record goes without --record, --since and named files")
    if options.includers < 0:
        parser.error("--includers cannot be negative")
    return options


def verify_record(includers_max: int) -> int:
    if not is_checkout(ROOT):
        print(f"skipped: clang-tidy on the recorded changes: {NO_CHECKOUT}")
        return 0
    earlier = base_before_last_move()
    base = earlier or run(["git", "hash-object", "-t", "tree", os.devnull]).strip()  # no file
    cpp = [path for path in differing(base) if path.endswith(CPP)]
    compared = f"since {base[:8]}" if earlier else "under the first record"
    print(f"lint: {len(cpp)} C and C++ files {compared}", flush=True)
    unchanged = includers(cpp, base, git("ls-files", "-z"), includers_max)
    return max(report("clang-tidy", clang_tidy, cpp),
               report("includers", compile_errors, unchanged))


def lint(options: argparse.Namespace) -> int:
    unchanged: list[str] = []
    if options.files:
        compared, scripts = "named", named_files(options.files)
        cpp = [path for path in scripts if path.endswith(CPP)]
    elif not (is_checkout(ROOT) or options.since or options.record):
        print(f"skipped: clang-tidy on the changed files: {NO_CHECKOUT}")
        compared, scripts, cpp = "changed", source_files(ROOT), []
    else:
        base = base_commit(options.since, strict=options.record)
        compared = f"since {base[:8]}"
        scripts = source_files(ROOT)
        cpp = [path for path in differing(base) if path.endswith(CPP)]
        if len(cpp) > CHANGED_MAX and not (options.since or options.record):
            raise ToolFailure(f"{len(cpp)} files have changed {compared}, more than {CHANGED_MAX}; "
                              f"run tools/lint.py --record, and commit {RECORD}")
        unchanged = includers(cpp, base, scripts, options.includers)
    python = [path for path in scripts if is_script(path, ".py", b"python")]
    bash = [path for path in scripts if is_script(path, ".bash", b"bash")]
    javascript = [path for path in scripts if path.endswith(JAVASCRIPT) and (ROOT / path).is_file()]
    typescript = [path for path in javascript if path.startswith(f"{TYPESCRIPT_PACKAGE}src/")]
    print(f"lint: {len(cpp)} C and C++ files {compared}; {len(python)} Python files", flush=True)
    no_tests = [path for path in python
                if not path.startswith("tests/") or path.startswith(TOOLS_IN_TESTS)]
    status = max(report("clang-tidy", clang_tidy, cpp),
                 report("includers", compile_errors, unchanged), report("flake8", flake8, python),
                 report("mypy", mypy, no_tests), report("shellcheck", shellcheck, bash),
                 report("eslint", eslint, javascript), report("tsc", tsc, typescript))
    if options.record and status == 0:
        run(["clang-tidy", "--version"])  # without it, the files were skipped
        record_head()
    return status


def main() -> int:
    try:
        options = parse_arguments()
        return verify_record(options.includers) if options.verify_record else lint(options)
    except ToolFailure as failure:
        print(f"lint: {failure}", file=sys.stderr)
        return 2


def is_script(path: str, suffix: str, interpreter: bytes) -> bool:
    """True for files with this suffix, and for those with this interpreter in their first line."""
    if path.endswith(suffix):
        return (ROOT / path).is_file()
    if not (ROOT / path).is_file():
        return False
    with open(ROOT / path, "rb") as stream:
        first = stream.readline(80)
    return first.startswith(b"#!") and interpreter in first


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
