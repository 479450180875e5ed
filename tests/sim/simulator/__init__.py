# SPDX-License-Identifier: BSD-3-Clause
"""The simulated operating system, and its own tests."""
