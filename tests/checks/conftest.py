# SPDX-License-Identifier: BSD-3-Clause
"""Lets the tests of the checks import the parts of tools/test and of the history check."""
import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests"))
