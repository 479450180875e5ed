# SPDX-License-Identifier: BSD-3-Clause
"""The program behind tools/test: builds, parts, environments and the report."""
