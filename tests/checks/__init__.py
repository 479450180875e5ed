# SPDX-License-Identifier: BSD-3-Clause
"""Tests of the linters and the test runner."""
