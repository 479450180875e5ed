# SPDX-License-Identifier: BSD-3-Clause
"""Compiles and runs the programs of c_client/, for the tests of the C library."""
import os
import pathlib
import shlex
import subprocess
import sys

from lab.hosts import CLIENT

sys.path.insert(0, str(CLIENT / "conformance"))
import suite  # noqa: E402,F401  (its folder is no package; the tests import it from here)

SOURCES = pathlib.Path(__file__).parent / "c_client"
COMPILER = shlex.split(os.environ.get("CC", "cc"))  # with a sanitizer, if the library has one


def compile_c(program, *inputs, headers=CLIENT / "c"):
    subprocess.run([*COMPILER, "-D_GNU_SOURCE", f"-I{headers}", "-pthread", "-o", program, *inputs],
                   check=True)
    return program


def linked_with(library):
    """The arguments that link with the shared library in a folder."""
    return f"-L{library}", f"-Wl,-rpath,{library}", "-lposthaste"


def output_of(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=60).stdout
