# SPDX-License-Identifier: BSD-3-Clause
"""What plain Meson builds and installs, as a user or a distribution calls it."""
import json
import os
import pathlib
import re
import shlex
import subprocess

import pytest

from runner.report import ROOT
from testing.jobs import COMPILE_JOBS, COMPILER_ENVIRONMENT
from testing.toolchain import CLANGXX, gcc_library_option

HEADERS = {"posthaste.h"}
VERSION, = re.findall(r"^  version: '(.+)',", (ROOT / "meson.build").read_text(), flags=re.M)
CLIENT = {*HEADERS, "libposthaste.so.2", "posthaste.pc", "posthaste-link",
          "posthaste-gate", "posthaste-config.cmake", "posthaste-config-version.cmake"}
LINKS = {"libposthaste.so"}


def output_of(*command, **env):
    done = subprocess.run(command, cwd=ROOT, env={**os.environ, **env}, capture_output=True,
                          text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_the_default_build_has_the_product_in_large_units_and_nothing_else(tmp_path):
    output_of("meson", "setup", tmp_path)
    units = re.findall(r"Compiling C(?:\+\+)? object (\S+)",
                       output_of("ninja", "-C", tmp_path, "-n"))
    assert not [unit for unit in units
                if re.match("tests/|tools/benchmark/|tools/client/(examples|conformance)/", unit)]
    assert 0 < len([unit for unit in units if unit.endswith(".cpp.o")]) <= 40
    installed = json.loads((tmp_path / "meson-info/intro-installed.json").read_text())
    assert ({pathlib.Path(path).name for path in installed.values()} - LINKS ==
            {*CLIENT, "posthaste", "posthastectl"})
    dependencies = (tmp_path / "meson-info/intro-dependencies.json").read_text()
    assert "libdpdk" in dependencies and "gtest" not in dependencies


def test_an_older_gcc_is_refused_with_its_version(tmp_path):
    (tmp_path / "version").write_text("#define _GLIBCXX_RELEASE 15\n")
    done = subprocess.run(["meson", "setup", tmp_path / "build"], cwd=ROOT, capture_output=True,
                          text=True, env={**os.environ, "CXXFLAGS": f"-I{tmp_path}"})
    assert done.returncode != 0 and "needs GCC 16 or later, but found GCC 15" in done.stdout


@pytest.mark.slow
def test_the_test_build_has_all_assertions_and_shares_commands_with_the_release(tmp_path):
    def commands(name, *options):
        output_of("meson", "setup", tmp_path / name, *options)
        entries = json.loads((tmp_path / name / "compile_commands.json").read_text())
        return {entry["output"]: entry["command"] for entry in entries}
    release, tests = commands("release"), commands("tests", "-Dtests=true")
    assert all(each.rfind("-UNDEBUG") > each.rfind("-DNDEBUG") for each in tests.values())
    differing = {re.search(r"(\w+)(\.a)?\.p/", unit)[1] for unit in release
                 if not unit.startswith("tools/") and release[unit] != tests[unit]}
    assert differing == {"libpipeline", "libselftest_load", "libtsc", "libvector1", "libvector8",
                         "libvector16", "libversion"}


@pytest.mark.slow
def test_the_library_and_the_link_are_built_and_installed_without_dpdk(tmp_path):
    build, prefix, packages = tmp_path / "build", tmp_path / "prefix", tmp_path / "packages"
    packages.mkdir()
    for folder in output_of("pkg-config", "--variable=pc_path", "pkg-config").strip().split(":"):
        for path in pathlib.Path(folder).glob("*.pc"):
            if not re.match("libdpdk|libhs", path.name) and not (packages / path.name).exists():
                (packages / path.name).symlink_to(path)
    # The subject is the dependencies, so this uses the compiler settings that are quickest.
    output_of("meson", "setup", build, "-Drouter=false", f"--prefix={prefix}", "--libdir=lib",
              "--buildtype=plain", PKG_CONFIG_LIBDIR=str(packages), PKG_CONFIG_PATH="",
              CXX=shlex.join([CLANGXX, gcc_library_option()]), CFLAGS="-O0")
    output_of("ninja", f"-j{COMPILE_JOBS}", "-C", build, **COMPILER_ENVIRONMENT)
    output_of("meson", "install", "-C", build)
    assert {path.name for path in prefix.rglob("*") if not path.is_dir()} == CLIENT | LINKS
    assert not re.search(r"/rte_\w+\.h|/hs\.h", output_of("ninja", "-C", build, "-t", "deps"))
    # Without its cache, the loader knows only the system's C++ library.
    assert VERSION in output_of("/lib64/ld-linux-x86-64.so.2", "--inhibit-cache",
                                prefix / "bin/posthaste-link", "--version",
                                LD_LIBRARY_PATH=str(prefix / "lib"))
