# SPDX-License-Identifier: BSD-3-Clause
"""The commands of tools/bench that are written in Python."""
