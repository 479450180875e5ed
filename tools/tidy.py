#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Checks source conventions: layering, sizes, banned words and calls.

Prints one line per violation, `path:line: rule: what`; status 1 if there is any. An exception
to a rule is an entry in a table of this file, with its reason, and is reviewed as such.
"""
import argparse
import ast
import os
import pathlib
import posixpath
import re
import sys
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

from testing.sources import source_files

Rules = Sequence[tuple[str, str]]  # a regular expression, and what is wrong where it matches

COLUMNS_MAX = 100
FUNCTION_LINES_MAX = 70

# Of the functions of a class in all its source files, so that a further file gains nothing.
CLASS_LINES_MAX = 500
# These classes may not grow. Divide one before you add to it.
LONGER_CLASSES = {
    ("controlplane/cluster", "ClusterRoutes"): 573,
    ("controlplane/neighbours", "Neighbours"): 731,
    ("dataplane/ports", "Port"): 584,
    ("gossip/claims", "ClaimStore"): 1377,
    ("gossip/claims", "Session"): 1263,
    ("gossip/membership", "MembershipState"): 1395,
    ("gossip/membership", "SerfLayer"): 613,
    ("routing/rib", "Rib"): 694,
}

FOLDERS = ("dataplane", "controlplane", "routing", "gossip", "tests", "tools", "configs")
TOP_LEVEL = {*FOLDERS, "meson.build", "meson_options.txt", "README.md", "LICENSE"}  # and dot files

# A folder's README says in one line which of our folders, or single headers, its files may include.
# Folders without such a line follow the folder above them.
MAY_INCLUDE = re.compile(r"^May include: (.+?)\.$", re.M | re.S)

# The README of this folder lists its folders in tables. Each may also include those listed earlier.
ORDERED_FOLDER = "controlplane"
FOLDER_ROW = re.compile(r"^\| \[`(\w+)/`\]", re.M)

# Other projects compile the C client without our include path, so it names its headers from here.
# tests/sim/protocol/test_client_layers.py checks the order of its folders.
C_CLIENT = "tools/client/c/"
WASM_HOST = "tools/client/javascript/wasm/"  # it names its own headers and the client's so, too

# Which DPDK headers the files of a folder may include; first match of the path decides.
DPDK_HEADERS = (
    ("routing/lookup/fib_index.cpp", r"rte_(errno|hash|malloc|version)\.h"),
    ("routing/", r"rte_(hash|hash_crc|rcu_qsbr|malloc|ring|ring_elem|byteorder|errno|prefetch)\.h"),
    ("dataplane/", r"rte_\w+\.h"),
    ("controlplane/process/eal", r"rte_\w+\.h"),
    ("controlplane/small_process.cpp", r"rte_build_config\.h"),
    # The core owns the mbufs that lcores gave up, reads their clock and launches them.
    ("controlplane/core/", r"rte_(cycles|launch|lcore|mbuf)\.h"),
    # The selftest sends and receives frames in place of the workers.
    ("controlplane/selftest/", r"rte_(cycles|eal|ethdev|launch|lcore|mbuf|pause|version)\.h"),
    ("controlplane/workers/worker_options.cpp", r"rte_cycles\.h"),
    # Commands that show what DPDK has.
    ("controlplane/admin/admin_module.cpp", r"rte_version\.h"),
    ("controlplane/monitoring/memory_module.cpp", r"rte_mempool\.h"),
    ("controlplane/ports/port_commands.cpp", r"rte_lcore\.h"),
    ("controlplane/routes/lookup_module.cpp", r"rte_cycles\.h"),
    ("controlplane/memory/process_memory.cpp", r"rte_(lcore|malloc)\.h"),
    ("tools/benchmark/", r"rte_\w+\.h"),
    ("tests/", r"rte_\w+\.h"),
)

# What no lcore runs of dataplane/.
SET_UP = ("dataplane/ports/", "dataplane/bonds/bond", "dataplane/burst/forwarding_state.h",
          "dataplane/sockets/udp_socket")
# Constructors here allocate what the lcore uses later, once.
CONSTRUCTS = {"counters.h", "fan_out.cpp", "idle_wait.h", "name_check.cpp", "recording.h",
              "queue_hooks.h", "rx_backlog.cpp", "tx_backlog.h", "vlan_sorter.h", "worker.h",
              "worker.cpp", "recipients.h", "fabric_sources.h", "fast_path.h", "fast_path.cpp"}

BANNED_EVERYWHERE = (
    (r"\b(TO[D]O|FIX[M]E|X[X]X|HA[C]K)\b", "unfinished work"),
    (r"\b(not imple[m]ented|unimple[m]ented|place[h]older|for no[w])\b", "unfinished work"),
    (r"(?<![\w.])/(wor[k]|hom[e]|roo[t])/", "a machine-specific path"),
)
# Scripts and the files of the packages run on each release of Debian. Comments may name versions.
VERSIONS = (
    (r"(?<![\w-])(lib)?(clang|llvm|lld|gcc|g\+\+)[a-z+-]*-\d+|\bpython3\.\d+",
     "names the version of a tool; leave the version out"),
    (r"DPDK_ABI\s*[:?]?=\s*\W?\d+|\bpmds-\d+|\blibrte[-_][\w.%-]*(?<!\d)\d\d\b",
     "names DPDK's ABI; ask the router or pkg-config for it"),
    (r"\b(bullsey[e]|bookwor[m]|trixi[e]|fork[y])\b", "names a release; ask the machine for it"),
)
NAMES_VERSIONS = {
    "tests/checks/test_tidy.py",  # plants them
    "tools/packaging/debian_system.py",  # lists the releases that are tested in a chroot
}
BANNED_ON_LCORES = (
    (r"\bnew\b(?!\s*\()", "allocates"),
    (r"\b(malloc|calloc|realloc|strdup)\s*\(", "allocates"),
    (r"\bstd::(string|vector|map|unordered_map|deque|function|make_unique|make_shared)\b",
     "allocates"),
    (r"\b(printf|fprintf|snprintf|RTE_LOG|rte_log)\s*\(|\bstd::(cout|cerr|format)\b", "prints"),
    (r"\bthrow\b", "throws"),
    (r"\bstd::(mutex|lock_guard|unique_lock|condition_variable)\b", "locks"),
)
# Files of pure folders that may: key_hash makes the secret key of the tables, at start.
DRAWS_RANDOM = {"routing/lookup/key_hash.cpp"}
BANNED_IN_PURE_CODE = (
    (r"\bstd::chrono::\w*clock\b|\b(clock_gettime|gettimeofday|rte_rdtsc\w*|__rdtsc)\b|"
     r"\brte_get_(timer|tsc)_cycles\b|(?<![\w.>:])time\s*\(", "reads a clock"),
    (r"\bstd::(random_device|rand)\b|(?<![\w.>:])(rand|random|getrandom)\s*\(|\brte_rand\b",
     "draws random numbers"),
)
TIMED_WAITS = (
    (r"\bsleep_(for|until)\b|\b(u|nano)?sleep\s*\(|\btime\.sleep\b|\brte_delay_\w+\s*\(",
     "sleeps; wait for the event instead"),
)
WAITS_BY_DESIGN = (
    "configs/web/backend.py",  # it paces its stream, so that a reader sees the parts arrive
    "tests/history/",  # its stall meter measures how late it wakes
    "tests/sim/simulator/calls/time_and_threads.cpp",  # it defines them for virtual time
    "tests/testkit/agents/recording.",  # a script paces its messages
    "tools/benchmark/shares/callers.py",  # they pace their calls
    "tools/benchmark/clients/client_agents.cpp",  # a provider's work takes time, but no processor
    "tools/benchmark/clients/agents.py",  # the same
    "tools/client/posthaste/subprocesses.py",  # no event tells that more cancellations follow
    "tools/ctl/cluster_check.cpp",  # no event tells that a starting router listens
)
# Test code reads the time from lab.clock only, so that it cannot mix real and simulated time.
USES_LAB_CLOCK = ("tests/", "tools/lab/")
REAL_CLOCK = re.compile(r"time\.(clock_gettime|monotonic|perf_counter|time)(_ns)?|"
                        r"date(time)?\.(now|today|utcnow)")
READS_REAL_CLOCK = (
    "tests/history/stall_meter.py",  # a separate process without a laboratory
    "tests/runner/report.py",  # it times the steps of tools/test
    "tests/sim/simulator/test_clock.py",  # it mixes the clocks on purpose
    "tests/vm/numa_guest.py",  # it runs in a virtual machine, without a laboratory
    "tools/lab/clock.py",
    "tools/lab/quickstart_lab.py",  # it measures real latencies for the user
    "tools/lab/quickstart_listen.py",  # the same
)
SHELL_WAITS = ((r"(^|[;&|]|\bdo|\bthen)\s*sleep\s", "sleeps; wait for the event instead"),)
LINK = re.compile(r"\]\((?!\w+:)([^)\s]+)\)")
PAGE_NAME = re.compile(r"(?<![\w}-])(\w[\w/-]*\.md\b(?:#[\w-]+)?)")
MADE_UP_PAGES = ("tests/checks/",)  # they write the pages of small repositories
BANNED_NAMES = (r"\b(?:class|struct|union|enum(?: class)?)\s+"
                r"(\w*(?:Manager|Handler|Helper|Util|Info))\b")


def package_hosts() -> set[str]:
    """Hosts this machine installs packages from; they have no business in the tree."""
    hosts: set[str] = set()
    for source in [pathlib.Path("/etc/apt/sources.list"),
                   *pathlib.Path("/etc/apt/sources.list.d").glob("*")]:
        if source.is_file() and os.access(source, os.R_OK):
            # Only domain names: a mirror at "localhost" would match ordinary text.
            hosts |= set(re.findall(r"^[^#\n]*?https?://([\w.-]+\.[a-z]+)\b",
                                    source.read_text(errors="replace"), flags=re.M))
    return hosts


CODE_TOKEN = re.compile(
    r'//[^\n]*|/\*.*?\*/|R"(?P<tag>[^(\s]*)\(.*?\)(?P=tag)"|'
    r"""(?:u8|[uUL])?"(?:\\.|[^"\\\n])*"|(?<![0-9a-fA-F])'(?:\\.|[^'\\\n])+'""", re.S)


def without_comments_and_strings(text: str) -> str:
    """The C++ text with comments and literals blanked; every line keeps its number."""
    def blank(match: re.Match[str]) -> str:
        return re.sub(r"[^\n]", " ", match.group(0))
    return CODE_TOKEN.sub(blank, text)


def cpp_functions(code: str) -> Iterator[tuple[int, int, str]]:
    """(first line, last line, name) of every function body, by matching braces."""
    code = re.sub(r"^[ \t]*#(?:[^\n]*\\\n)*[^\n]*", lambda m: re.sub(r"[^\n]", " ", m.group(0)),
                  code, flags=re.M)
    # Per open brace: start offset and name of the function it opens, or None.
    stack: list[tuple[int | None, str | None]] = []
    head = 0     # where the text before the next brace begins
    for match in re.finditer(r"[{};]", code):
        where, mark = match.start(), match.group(0)
        if mark == "{":
            before = code[head:where]
            inside = any(start is not None for start, _ in stack)
            name = None if inside else function_name(before)
            first = head + len(before) - len(before.lstrip())
            stack.append((first, name) if name else (None, None))
        elif mark == "}" and stack:
            start, name = stack.pop()
            if name and start is not None:
                yield code.count("\n", 0, start) + 1, code.count("\n", 0, where) + 1, name
        head = where + 1


def function_name(before: str) -> str | None:
    before = re.sub(r"\b(public|private|protected)\s*:", " ", before).strip()
    if "(" not in before or re.match(r"(inline\s+)?namespace\b", before):
        return None
    before = re.sub(r"\balignas\(\w+\)", " ", before)
    if re.search(r"(^|[\s>])(class|struct|union|enum)\s+[\w:\s]+(:\s[^()]*)?$", before):
        return None
    if re.search(r"=\s*$", before):
        return None
    found = re.search(r"([\w:~]+(?:\s*operator\S+)?)\s*\(", before)
    return found.group(1) if found else None


def anchors(page: str) -> set[str]:
    """The names that GitHub gives the headings of a page."""
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
            for heading in re.findall(r"^#+ (.*)", page, flags=re.M)}


class Tree:
    def __init__(self, root: pathlib.Path) -> None:
        self.root = root
        self.files = source_files(root)
        self.builds = [path for path in self.files if path.endswith("meson.build")]
        self.violations: list[str] = []
        self.hosts = package_hosts()
        page = f"{ORDERED_FOLDER}/README.md"
        rows = FOLDER_ROW.findall(self.text(page)) if page in self.files else []
        self.order = [f"{ORDERED_FOLDER}/{name}/" for name in rows]
        # By folder and class: the lines of its functions in each source file.
        self.classes: dict[tuple[str, str], Counter[str]] = defaultdict(Counter)

    def report(self, path: str, line: int, rule: str, what: str) -> None:
        self.violations.append(f"{path}:{line}: {rule}: {what}")

    def text(self, path: str) -> str:
        return (self.root / path).read_text(encoding="utf-8", errors="replace")

    def search(self, path: str, text: str, rule: str, patterns: Rules) -> None:
        for pattern, what in patterns:
            for match in re.finditer(pattern, text, flags=re.M):
                line = text.count("\n", 0, match.start()) + 1
                self.report(path, line, rule, f"'{match.group(0).strip()}' {what}")

    def check(self) -> list[str]:
        self.check_layout()
        self.check_layers()
        self.check_order()
        for path in self.files:
            kind = self.kind_of(path)
            if kind not in (None, "cpp", "prose") or path.startswith("tools/packaging/"):
                self.check_versions(path)
            if kind is None:
                continue
            text = self.text(path)
            self.check_text(path, kind, text)
            self.check_links(path, text)
            if kind == "cpp":
                self.check_cpp(path, text)
            elif kind == "python":
                self.check_python(path, text)
            elif kind == "shell":
                self.check_shell(path, text)
        self.check_classes()
        return self.violations

    def kind_of(self, path: str) -> str | None:
        suffix = pathlib.PurePath(path).suffix
        if suffix in (".cpp", ".c", ".h"):
            return "cpp"
        if suffix == ".py":
            return "python"
        if pathlib.PurePath(path).name in ("meson.build", "meson_options.txt"):
            return "meson"
        if suffix in (".md", ".ini", ".txt") or path == "LICENSE" or path.startswith("."):
            return "prose" if path != ".ci/run" else "shell"
        with open(self.root / path, "rb") as stream:
            first = stream.readline(80)
        if first.startswith(b"#!/usr/bin/make"):
            return "make"
        if first.startswith(b"#!"):
            return "python" if b"python" in first else "shell"
        return None  # a capture, a corpus entry

    def check_layout(self) -> None:
        for path in self.files:
            top = path.split("/", 1)[0]
            if top not in TOP_LEVEL and not top.startswith("."):
                self.report(path, 1, "layout", "outside the agreed top level")
        for folder in FOLDERS:
            if f"{folder}/README.md" not in self.files:
                self.report(f"{folder}/README.md", 1, "layout", "missing")

    def check_links(self, path: str, text: str) -> None:
        """A page's links are relative. Other files may name a page by the end of its path."""
        if path.startswith(MADE_UP_PAGES):
            return
        is_page = path.endswith(".md")
        for match in (LINK if is_page else PAGE_NAME).finditer(text):
            name, _, anchor = match[1].partition("#")
            if is_page:
                target = posixpath.normpath(f"{path}/../{name}") if name else path
                found = [file for file in self.files if f"{file}/".startswith(f"{target}/")]
            else:
                found = [file for file in self.files
                         if f"/{file}".endswith(f"/{name.split('doc/posthaste/')[-1]}")]
            if not any(not anchor or anchor in anchors(self.text(file)) for file in found):
                self.report(path, text.count("\n", 0, match.start()) + 1, "link",
                            f"'{match[1]}' leads to no {'heading' if found else 'file'}")

    def check_text(self, path: str, kind: str, text: str) -> None:
        lines = text.split("\n")
        if text and not text.endswith("\n"):
            self.report(path, len(lines), "text", "no newline at the end")
        for number, line in enumerate(lines, 1):
            if line != line.rstrip() and kind != "prose":
                self.report(path, number, "text", "trailing whitespace")
            if len(line) > COLUMNS_MAX and kind != "prose":
                self.report(path, number, "columns", f"{len(line)} > {COLUMNS_MAX}")
        for host in self.hosts:
            if host in text:
                self.report(path, 1, "machine", f"names the package host {host}")
        if kind == "prose":
            self.search(path, text, "machine", BANNED_EVERYWHERE[-1:])
            return
        self.search(path, text, "words", BANNED_EVERYWHERE)
        if kind != "meson" and not any("SPDX-License-Identifier: BSD-3-Clause" in line
                                       for line in lines[:2]):
            self.report(path, 1, "licence", "no SPDX line at the top")

    def check_versions(self, path: str) -> None:
        if path not in NAMES_VERSIONS and not path.endswith(".md"):
            code = re.sub(r"(^|[ \t])#(?!!).*", "", self.text(path), flags=re.M)
            self.search(path, code, "versions", VERSIONS)

    def check_cpp(self, path: str, text: str) -> None:
        code = without_comments_and_strings(text)
        self.check_includes(path, text)
        self.check_listed(path)
        for first, last, name in cpp_functions(code):
            if last - first + 1 > FUNCTION_LINES_MAX:
                self.report(path, first, "size",
                            f"{name} has {last - first + 1} > {FUNCTION_LINES_MAX} lines")
            owner = name.rpartition("::")[0]
            if owner:
                self.classes[path.rpartition("/")[0], owner][path] += last - first + 1
        for match in re.finditer(BANNED_NAMES, code):
            self.report(path, code.count("\n", 0, match.start()) + 1, "names",
                        f"{match.group(1)} is not a descriptive name")
        if path.endswith(".h"):
            if "#pragma once" not in text:
                self.report(path, 1, "header", "no #pragma once")
            self.search(path, code, "header", ((r"^\s*using namespace\b", "in a header"),))
        folder, name = path.split("/", 1)[0], pathlib.PurePath(path).name
        if folder == "dataplane" and not path.startswith(SET_UP):
            self.search(path, code, "lcore",
                        [(pattern, what) for pattern, what in BANNED_ON_LCORES
                         if what != "allocates" or name not in CONSTRUCTS])
        if path.startswith("dataplane/stages/") and name != "parse.cpp":  # its row names groups
            self.check_drops(path, code)
        if folder in ("routing", "gossip"):
            self.search(path, code, "pure",
                        BANNED_IN_PURE_CODE[:1] if path in DRAWS_RANDOM else BANNED_IN_PURE_CODE)
        if folder in ("tests", "tools") and not path.startswith(WAITS_BY_DESIGN):
            self.search(path, code, "wait", TIMED_WAITS)

    def check_classes(self) -> None:
        for (folder, name), files in self.classes.items():
            lines = sum(files.values())
            if lines > (lines_max := LONGER_CLASSES.get((folder, name), CLASS_LINES_MAX)):
                self.report(max(files), 1, "classes",
                            f"{name} has {lines} > {lines_max} lines; divide it into classes")

    def check_drops(self, path: str, code: str) -> None:
        """The table of the stages lists their drop reasons."""
        page = "dataplane/README.md"
        for match in re.finditer(r"\bDrop::(?!none\b)(\w+)", code):
            if f"`{match.group(1)}`" not in self.text(page):
                self.report(path, code.count("\n", 0, match.start()) + 1, "drops",
                            f"{page} does not list {match.group(1)}")

    def check_includes(self, path: str, text: str) -> None:
        folder = path.rsplit("/", 1)[0]
        may = (f"{folder}/", *self.may_include(folder), *self.folders_above(folder))
        roots = ([C_CLIENT] if path.startswith(C_CLIENT) else
                 [C_CLIENT, WASM_HOST] if path.startswith(WASM_HOST) else [])
        for number, line in enumerate(text.split("\n"), 1):
            ours = re.match(r'\s*#\s*include\s*"([^"]+)"', line)
            if ours and not (any(root + ours.group(1) in self.files for root in roots) if roots
                             else ours.group(1).startswith(may)):
                self.report(path, number, "layers", f'{folder}/ may not include "{ours.group(1)}"')
            dpdk = re.match(r"\s*#\s*include\s*[<\"](rte_\w+\.h)", line)
            if dpdk:
                allowed = next((headers for prefix, headers in DPDK_HEADERS
                                if path.startswith(prefix)), r"(?!)")
                if not re.fullmatch(allowed, dpdk.group(1)):
                    self.report(path, number, "layers", f"{dpdk.group(1)} does not belong here")

    def folders_above(self, folder: str) -> list[str]:
        """The folders that precede it in the order."""
        return self.order[:self.order.index(f"{folder}/")] if f"{folder}/" in self.order else []

    def check_order(self) -> None:
        """Each folder has its row, and no line "May include" goes round the order."""
        folders = {path.rpartition("/")[0] for path in self.files
                   if path.startswith(f"{ORDERED_FOLDER}/") and path.count("/") > 1
                   and path.endswith((".cpp", ".h"))}
        for folder in sorted(folders):
            if f"{folder}/" not in self.order:
                self.report(f"{ORDERED_FOLDER}/README.md", 1, "layers", f"no row for {folder}/")
            if any(each.startswith(ORDERED_FOLDER) for each in self.may_include(folder)):
                self.report(f"{folder}/README.md", 1, "layers",
                            f'needs a line "May include" that names nothing in {ORDERED_FOLDER}/')

    def may_include(self, folder: str) -> tuple[str, ...]:
        """What the README of the folder, or of the next one above it that says so, allows."""
        while folder:
            page = f"{folder}/README.md"
            found = MAY_INCLUDE.search(self.text(page)) if page in self.files else None
            if found:
                return tuple(re.findall(r"`([^`]+)`", found.group(1)))
            folder = folder.rpartition("/")[0]
        return ()

    def check_layers(self) -> None:
        """Folders may not allow each other in a circle."""
        folders = {path.rpartition("/")[0] for path in self.files if path.endswith("README.md")}
        allowed = {folder: {other for other in folders if other != folder and
                            f"{other}/".startswith(self.may_include(folder) or ("/",))}
                   for folder in folders if folder}
        # What has nothing of the others below it, or nothing above it, is in no circle.
        while free := {folder for folder in allowed if not allowed[folder] & set(allowed) or
                       all(folder not in below for below in allowed.values())}:
            for folder in free:
                del allowed[folder]
        if allowed:
            self.report(f"{min(allowed)}/README.md", 1, "layers",
                        f"these may include each other: {', '.join(sorted(allowed))}")

    def check_listed(self, path: str) -> None:
        if not path.endswith((".cpp", ".c")):
            return
        folder, name = path.rsplit("/", 1)
        cmake = f"{folder}/CMakeLists.txt"
        if cmake in self.files and name in re.split(r"[\s()]", self.text(cmake)):
            return
        for build in self.builds:
            base = build[: -len("meson.build")]
            if path.startswith(base):
                if re.search(rf"'{re.escape(path[len(base):])}'", self.text(build)):
                    return
                stem = pathlib.PurePath(name).stem  # tests are named by their subject in a loop
                if base == folder + "/" and re.search(rf"'{re.escape(stem)}'", self.text(build)):
                    return
                if base == folder + "/" and stem.endswith(("_test", "_fuzz")):
                    subject = stem.rsplit("_", 1)[0]
                    if re.search(rf"'{re.escape(subject)}'", self.text(build)):
                        return
        self.report(path, 1, "build", "in no meson.build: not compiled")

    def check_python(self, path: str, text: str) -> None:
        try:
            tree = ast.parse(text)
        except SyntaxError as error:
            self.report(path, error.lineno or 1, "python", str(error))
            return
        uses_lab_clock = path.startswith(USES_LAB_CLOCK) and path not in READS_REAL_CLOCK
        for node in ast.walk(tree):
            if uses_lab_clock and isinstance(node, (ast.Attribute, ast.ImportFrom)):
                self.check_clock(path, node)
            if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
                length = (node.end_lineno or node.lineno) - node.lineno + 1
                if length > FUNCTION_LINES_MAX:
                    self.report(path, node.lineno, "size",
                                f"{node.name} has {length} > {FUNCTION_LINES_MAX} lines")
        if not path.startswith(("tools/tidy.py", *WAITS_BY_DESIGN)):
            self.search(path, text, "wait", TIMED_WAITS)

    def check_clock(self, path: str, node: ast.Attribute | ast.ImportFrom) -> None:
        if isinstance(node, ast.ImportFrom):
            names = [f"{node.module}.{each.name}" for each in node.names]
        else:
            owner = getattr(node.value, "id", None) or getattr(node.value, "attr", None)
            names = [f"{owner}.{node.attr}"]
        for name in filter(REAL_CLOCK.fullmatch, names):
            self.report(path, node.lineno, "clock", f"'{name}' is real time; use lab.clock")

    def check_shell(self, path: str, text: str) -> None:
        if "set -euo pipefail" not in text:
            self.report(path, 1, "shell", "missing set -euo pipefail")
        if not (self.root / path).stat().st_mode & 0o100:
            self.report(path, 1, "shell", "not executable")
        self.search(path, text, "wait", SHELL_WAITS)


def main() -> int:
    arguments = argparse.ArgumentParser(description=__doc__.split("\n", maxsplit=1)[0])
    arguments.add_argument("--root", type=pathlib.Path,
                           default=pathlib.Path(__file__).resolve().parent.parent)
    options = arguments.parse_args()
    tree = Tree(options.root)
    violations = tree.check()
    for violation in violations:
        print(violation)
    print(f"tidy: {len(tree.files)} files, {len(violations)} violations")
    return 1 if violations else 0


if __name__ == "__main__":
    sys.exit(main())
