# SPDX-License-Identifier: BSD-3-Clause
"""The scenarios, by topic. suite.py imports each module."""
