# SPDX-License-Identifier: BSD-3-Clause
"""Tests of pub/sub between client cores."""
