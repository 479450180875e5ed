# SPDX-License-Identifier: BSD-3-Clause
"""The Python package and posthaste-agent."""
