# SPDX-License-Identifier: BSD-3-Clause
"""A cluster for quick tests, whose routers may wait for a processor without being given up."""
from lab.cluster import Cluster

PATH_TIMEOUT_MS = 3_000
LONG_LEASE_MS = 600_000  # for agents that send no heartbeats


def steady_cluster(lab, count, cluster=None, extra=(), second_fabric=False):
    """With the default profile, a silent router has failed after about five seconds."""
    fabrics = ("fabric", "fabric2") if second_fabric else ("fabric",)
    paths = [(f"port {name}", {"path_timeout_ms": PATH_TIMEOUT_MS}) for name in fabrics]
    return Cluster(lab, count, {"profile": "lan", **(cluster or {})}, [*paths, *extra],
                   second_fabric)
