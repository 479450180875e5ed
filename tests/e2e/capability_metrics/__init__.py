# SPDX-License-Identifier: BSD-3-Clause
"""Request metrics of capabilities, and their alerts."""
