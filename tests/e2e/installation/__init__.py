# SPDX-License-Identifier: BSD-3-Clause
"""The quickstart, packages and supported environments."""
