# SPDX-License-Identifier: BSD-3-Clause
"""The delivery contract, across the client libraries."""
