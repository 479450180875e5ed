# SPDX-License-Identifier: BSD-3-Clause
"""The scripted agent in Python and in C, and its driver. README.md has the protocol."""
