# SPDX-License-Identifier: BSD-3-Clause
"""The parts of bench_messages.py."""
