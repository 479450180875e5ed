# SPDX-License-Identifier: BSD-3-Clause
"""Tests of pools of slow providers with limited slots."""
