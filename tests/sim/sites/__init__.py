# SPDX-License-Identifier: BSD-3-Clause
"""Whole sites in virtual time; see README.md."""
