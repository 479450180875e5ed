# SPDX-License-Identifier: BSD-3-Clause
"""Tests of the router's metrics, workers and devices."""
