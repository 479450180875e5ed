# SPDX-License-Identifier: BSD-3-Clause
"""The cores of both clients in a simulated network. The tests in the folder above run it."""
