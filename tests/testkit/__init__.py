# SPDX-License-Identifier: BSD-3-Clause
"""What the Python tests of several subjects share. It builds on tools/lab."""
