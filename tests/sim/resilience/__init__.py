# SPDX-License-Identifier: BSD-3-Clause
"""Tests of whole sites under faults."""
