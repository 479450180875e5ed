# SPDX-License-Identifier: BSD-3-Clause
"""The cores of both clients in a simulated network. tests/e2e/test_client_simulation.py runs it."""
