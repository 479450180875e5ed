# SPDX-License-Identifier: BSD-3-Clause
"""End-to-end tests, by subject."""
