# SPDX-License-Identifier: BSD-3-Clause
"""Runs the README's two commands in the environments that users have."""
