# SPDX-License-Identifier: BSD-3-Clause
"""Compatibility with the last release."""
