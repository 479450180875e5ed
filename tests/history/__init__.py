# SPDX-License-Identifier: BSD-3-Clause
"""The history check: agents exchange messages on a site with faults, and rules judge the record."""
