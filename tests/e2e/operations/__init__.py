# SPDX-License-Identifier: BSD-3-Clause
"""Start, reload, storage, monitoring and diagnostics."""
