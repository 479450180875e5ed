# SPDX-License-Identifier: BSD-3-Clause
"""Membership, routes and failover between routers."""
