# SPDX-License-Identifier: BSD-3-Clause
"""Short runs of the benchmarks, and their load generators."""
