# SPDX-License-Identifier: BSD-3-Clause
"""Runs the Python commands of tools/bench on an existing build."""
import sys

from lab.laboratory import ROOT
from lab.namespaces import run


def command_line(name, build):
    return sys.executable, "-B", ROOT / f"tools/benchmark/bench_{name}.py", "--build", build


def command(name, *defaults):
    """A function that runs the command with these arguments, followed by its own."""
    def run_command(build, *words, **options):
        return run(*command_line(name, build), *defaults, *words, check=False, timeout=300,
                   **options)
    return run_command
