# SPDX-License-Identifier: BSD-3-Clause
"""The examples and claims of the documentation."""
