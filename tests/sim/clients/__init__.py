# SPDX-License-Identifier: BSD-3-Clause
"""The cores of both clients in a simulated network, for ../protocol/ and ../pubsub/."""
