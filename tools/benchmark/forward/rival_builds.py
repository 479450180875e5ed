# SPDX-License-Identifier: BSD-3-Clause
"""Compiles the programs that `tools/bench forward` compares the router with. They are kept beside
the builds of tools/testing/earlier_release.py."""
import fcntl
import hashlib
import pathlib
import re
import shlex
import sys
import tempfile

from lab.namespaces import run
from testing import earlier_release

HERE = pathlib.Path(__file__).resolve().parent
WORKER = "tools/benchmark/forward-worker"
WORKER_SOURCES = [f"common/{name}.cpp" for name in ("eal", "machine", "report")] + [
    f"forward/{name}.cpp" for name in (
        "forward_plan", "forward_worker", "generator", "instructions", "json_payloads",
        "matched_names", "modelled_nic", "overload", "population", "rig", "scenario", "tables",
        "rule_sets", "tenants", "traffic", "variants")]
REFERENCE_WORKER = "tools/benchmark/reference-worker"
# The worker needs only this part of the control plane library, which is slow to compile.
CONFIG_SOURCE = re.compile(
    r"'((?:config/\w+|policy/(?:policy_rules|rule_\w+)|ports/(?:multicast|port_options))\.cpp)'")
WORKER_TARGET = """
reference_needs = [crypto, hyperscan, iniparser, nlohmann_json, threads, worker_setup]
reference_config = static_library(
  'reference_config',
  {config_sources},
  cpp_args: '-ffunction-sections',
  dependencies: reference_needs,
  override_options: control_optimization,
)
executable(
  'reference-worker',
  {sources},
  link_args: '-Wl,--gc-sections',
  link_with: [reference_config, files_lib],
  dependencies: reference_needs,
  override_options: lcore_optimization,
)
"""
L3FWD_SOURCES = pathlib.Path("/usr/share/dpdk/examples/l3fwd")


def update(path: pathlib.Path, text: str) -> None:
    """An unchanged file keeps its time, so that ninja does not compile it again."""
    if not path.exists() or path.read_text("utf-8") != text:
        path.parent.mkdir(exist_ok=True)
        path.write_text(text, "utf-8")


def commit_of(reference: str) -> str:
    """The full commit name of a release or a git revision."""
    try:
        return earlier_release.full_name(reference)
    except earlier_release.MissingCommit as error:
        raise RuntimeError(f"--reference {reference} is not a build folder, a release or a "
                           f"commit: {error}") from error


def worker_target(tree: pathlib.Path) -> str:
    """The Meson rules for the worker, in the source tree of an earlier commit."""
    rules = (tree / "controlplane/meson.build").read_text("utf-8")
    library = rules.partition("\ncontrolplane_lib = ")[2].partition("\n)")[0]
    sources = dict.fromkeys((*CONFIG_SOURCE.findall(library), "rate_limits/rate_sections.cpp"))
    return WORKER_TARGET.format(
        config_sources=[f"../../controlplane/{path}" for path in sources],
        sources=WORKER_SOURCES)


def reference_worker(name: str) -> pathlib.Path:
    """forward-worker with this tree's benchmark, and the router's libraries of the commit with
    this full name. These have the sources and the compiler options of that commit."""
    folder = earlier_release.cache_home() / "posthaste" / f"{name}-worker"
    folder.parent.mkdir(parents=True, exist_ok=True)
    with open(folder.with_suffix(".lock"), "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        tree = earlier_release.SourceTree(folder, name, lock.fileno())
        if not (folder / "build-release/build.ninja").exists():
            tree.unpack()
        benchmark = folder / "tools/benchmark"
        headers = (*HERE.glob("*.h"), *HERE.parent.glob("common/*.h"))
        for source in (*headers, *(HERE.parent / it for it in WORKER_SOURCES)):
            update(benchmark / source.relative_to(HERE.parent), source.read_text("utf-8"))
        targets = run("git", "-C", HERE, "show", f"{name}:tools/benchmark/meson.build").stdout
        update(benchmark / "meson.build", targets + worker_target(folder))
        tree.run("bash", "tools/build_release", REFERENCE_WORKER)
    return folder / "build-release" / REFERENCE_WORKER


def l3fwd() -> pathlib.Path | None:
    """DPDK's example, unchanged and optimised for this processor, with l3fwd_ports.cpp. None if its
    sources are not installed."""
    sources = sorted(L3FWD_SOURCES.glob("*.c"))
    if not sources:
        return None
    ports = HERE / "l3fwd_ports.cpp"
    headers = (HERE / "cold_frames.h", HERE / "slice_protocol.h")
    text = "".join(path.read_text("utf-8") for path in (*sources, ports, *headers))
    included = re.findall(r'#include "(\w+\.c)"', text)
    flags = [*shlex.split(run("pkg-config", "--cflags", "--libs", "libdpdk").stdout),
             "-O3", "-march=native", "-std=gnu++23", "-w", "-DALLOW_EXPERIMENTAL_API", "-lstdc++",
             f"-I{L3FWD_SOURCES.parent / 'common'}",
             *(f"-Wl,--wrap={each}" for each in re.findall(r"__wrap_(\w+)", text))]
    # The macros name the processor's features, and the versions of the compiler and of DPDK.
    macros = sorted(run("gcc", *flags, "-dM", "-E", "-xc", "/dev/null").stdout.splitlines())
    digest = hashlib.sha256(repr((text, flags, macros)).encode()).hexdigest()
    program = earlier_release.cache_home() / "posthaste" / f"l3fwd-{digest[:16]}"
    if not program.exists():
        print(f"forward: compiling {L3FWD_SOURCES}", file=sys.stderr)
        program.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=program.parent) as scratch:
            made = pathlib.Path(scratch) / "l3fwd"
            run("gcc", "-o", made, f"-I{earlier_release.ROOT}", ports,
                *(each for each in sources if each.name not in included), *flags)
            made.replace(program)
    return program
