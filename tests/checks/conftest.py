# SPDX-License-Identifier: BSD-3-Clause
"""Lets the tests of the checks import the parts of tools/test and of the history check."""
import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[2]
