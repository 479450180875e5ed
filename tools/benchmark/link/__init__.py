# SPDX-License-Identifier: BSD-3-Clause
"""The rows of `tools/bench link`."""
