# SPDX-License-Identifier: BSD-3-Clause
"""Registration, lookup and delivery of single frames."""
