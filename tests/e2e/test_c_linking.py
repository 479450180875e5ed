# SPDX-License-Identifier: BSD-3-Clause
"""The names that the C library exports, and programs that were linked with its earlier release."""
import re
import subprocess

import pytest

from c_programs import (
    CLIENT, SOURCES, MockRouter, compile_c, linked_with, output_of, run_scenario, suite)
from testing import earlier_release


@pytest.fixture(name="library", scope="module")
def folder_of_the_library(build):
    return build.resolve() / "tools/client/c"


@pytest.fixture(name="earlier", scope="module")
def earlier_library(tmp_path_factory):
    """A folder with the sources and the shared library of the earlier release."""
    try:
        commit = earlier_release.full_name(earlier_release.RELEASE)
    except earlier_release.MissingCommit as missing:
        pytest.skip(str(missing))
    tree = tmp_path_factory.mktemp("earlier")
    output_of("git", "-C", earlier_release.ROOT, "archive", "-o", tree / "client.tar", commit,
              "tools/client")
    output_of("tar", "-C", tree, "-xf", tree / "client.tar")
    folder = tree / "tools/client/c"
    compile_c(folder / "libposthaste.so", "-shared", "-fPIC", "-Wl,-soname,libposthaste.so.1",
              *folder.glob("*.c"), "-lcrypto", "-luuid", headers=folder)
    return folder


def names(*arguments):
    listed = output_of("nm", "--defined-only", "--extern-only", *arguments)
    return set(re.findall(r"^\w+ \w (\w+)$", listed, flags=re.M))


def earlier_program(source, earlier, library, folder):
    """Compiled and linked with the earlier release. It runs with the present library."""
    return compile_c(folder / source.stem, source, f"-L{earlier}", f"-Wl,-rpath,{library}",
                     "-lposthaste", headers=earlier)


def test_the_shared_library_exports_what_the_header_declares(library, tmp_path):
    declared = set(re.findall(r"^(?!typedef)\w[\w *]* (ph_\w+)\(",
                              "".join(each.read_text() for each in CLIENT.glob("c/posthaste*.h")),
                              flags=re.M))
    assert names("--dynamic", library / "libposthaste.so") == declared
    output_of(compile_c(tmp_path / "program", SOURCES / "own_names.c", *linked_with(library)))


def test_the_static_library_has_ph_names_only(library, tmp_path):
    archive = tmp_path / "libposthaste.a"  # of the objects that Meson uses for both kinds
    output_of("ar", "rcs", archive, *(library / f"libposthaste.so.1.0.0.p/{source.name}.o"
                                      for source in CLIENT.glob("c/*.c")))
    others = {name for name in names(archive) if not name.startswith(("ph_", "__"))}
    assert not others, "add them to private_names.h"
    output_of(compile_c(tmp_path / "program", SOURCES / "own_names.c", archive, "-lcrypto",
                        "-luuid"))


def test_names_types_and_layouts_of_the_earlier_release_are_kept(library, earlier, tmp_path):
    public = {name for name in names("--dynamic", earlier / "libposthaste.so")
              if name.startswith("ph_")}
    assert public <= names("--dynamic", library / "libposthaste.so")
    assert "[libposthaste.so.1]" in output_of("readelf", "-d", library / "libposthaste.so")
    old, new = (output_of(compile_c(tmp_path / "layout", SOURCES / "layout.c", headers=headers))
                for headers in (earlier, CLIENT / "c"))
    assert old == new
    # The compiler refuses a second declaration of a function with other types.
    prototypes = re.findall(r"^\w[\w *]* ph_\w+\([^;]*;", (earlier / "posthaste.h").read_text(),
                            flags=re.M)
    assert len(prototypes) == len(public)
    subprocess.run(["cc", "-fsyntax-only", "-xc", f"-I{CLIENT}/c", "-"], check=True, text=True,
                   input="\n".join(["#include <posthaste.h>", *prototypes]))


def test_a_program_of_the_earlier_release_keeps_to_the_protocol(library, earlier, tmp_path):
    adapter = earlier_program(earlier.parent / "conformance/adapter.c", earlier, library, tmp_path)
    for word in ("request_is_answered", "small_messages", "unknown_name", "end_deregisters",
                 "identity_is_proved"):
        assert set(suite.run([str(adapter)], only=word).values()) == {""}, word


def test_signals_do_not_end_calls_of_a_program_of_the_earlier_release(library, earlier, tmp_path):
    program = earlier_program(SOURCES / "process.c", earlier, library, tmp_path)
    with MockRouter() as router:
        run_scenario(program, "calls_go_on_without_restart", router)
