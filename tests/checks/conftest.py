# SPDX-License-Identifier: BSD-3-Clause
"""Lets the tests of the checks import the parts of tools/test."""
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "tools"))
