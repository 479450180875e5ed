# SPDX-License-Identifier: BSD-3-Clause
"""posthaste-link."""
