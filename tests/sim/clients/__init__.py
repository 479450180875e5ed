# SPDX-License-Identifier: BSD-3-Clause
"""The client's core in a simulated network, for ../protocol/ and ../pubsub/."""
