# SPDX-License-Identifier: BSD-3-Clause
"""A router that learns of 999 others at once, and one that has no room for their agents."""
import resource
import socket
import struct
import uuid

import pytest

from e2e.operations.test_health import findings
from lab.laboratory import client, port
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS
from testkit.steady_cluster import steady_cluster

PUSH_PULL = b"\x06"
OTHERS = 999
LEASE = {"lease_ms": 3_600_000}


def packed(value):
    """MessagePack, as memberlist writes it."""
    if isinstance(value, bool):
        return b"\xc3" if value else b"\xc2"
    if isinstance(value, int):
        return b"\xcd" + struct.pack("!H", value)
    if isinstance(value, dict):
        pairs = b"".join(packed(k) + packed(v) for k, v in value.items())
        return bytes([0x80 + len(value)]) + pairs
    data = value.encode() if isinstance(value, str) else value
    return b"\xda" + struct.pack("!H", len(data)) + data


def member(number):
    name, host = f"p{number}", f"{1 + number // 250}.{1 + number % 250}"
    tags = {"role": "posthaste", "rp": "7947", "dp": f"10.0.{host}:{client.PORT}",
            "rid": uuid.uuid5(client.NAMESPACE, f"router/posthaste/{name}").hex[:16]}
    return packed({"Name": name, "Addr": socket.inet_aton(f"10.9.{host}"), "Port": 7946,
                   "Meta": b"\xff" + packed(tags), "Incarnation": 1, "State": 0,
                   "Vsn": bytes([1, 5, 2, 2, 5, 4])})


@pytest.mark.slow
def test_a_router_takes_999_routers_from_one_exchange(lab):
    space = lab.namespace("r")
    space.address("lo", "10.9.0.1/16")
    router = lab.router("r", [
        port("fabric", "fabric", ["10.0.0.1/16"], device="net_null0,no-rx=1"),
        ("cluster", {"address": "10.9.0.1", "routers_max": 1000})], space)
    files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, files[1]))
    try:
        router.start()
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, files)
    assert resource.prlimit(router.process.pid, resource.RLIMIT_NOFILE)[0] >= min(3280, files[1])
    with space.socket(socket.AF_INET, socket.SOCK_STREAM) as seed:
        seed.settimeout(HANG_SECONDS)
        seed.connect(("10.9.0.1", 7946))
        seed.sendall(PUSH_PULL + packed({"Nodes": OTHERS, "UserStateLen": 0, "Join": True})
                     + b"".join(map(member, range(OTHERS))))
        assert seed.recv(1)
    wait_until(lambda: router.command("show", "gossip")["feed"]["routers"] == OTHERS,
               what="a next hop for each router", pause=0.1)
    wait_until(lambda: router.command("show", "gossip")["sockets"]["dialled"] > 0)
    assert sum(router.command("show", "gossip")["members"].values()) == OTHERS + 1
    assert len(router.command("show", "topology")["routers"]) == OTHERS + 1


def test_what_has_no_room_is_a_finding_that_names_the_key(lab):
    cluster = steady_cluster(lab, 2)
    small = cluster.routers[2]
    sections = [(header, {**keys, "claims_max": 1024} if header == "cluster" else keys)
                for header, keys in small.sections]
    small.configure([*sections, ("capabilities", {"names_max": 8})])
    cluster.start()
    agent = cluster.agent(1, capabilities=[f"tool/v{number}" for number in range(9)], **LEASE)
    wait_until(lambda: "capabilities_left_out" in findings(small))
    assert "[capabilities] names_max" in findings(small)["capabilities_left_out"]
    wait_until(lambda: "[capabilities] names_max allows" in small.log_text())
    agent.deregister()
    wait_until(lambda: "capabilities_left_out" not in findings(small))

    for number in range(700):  # each has a claim and a list
        with cluster.agent(1, capabilities=[f"tool/v{number}"], **LEASE).socket:
            pass
    wait_until(lambda: "claims_refused" in findings(small))
    assert "[cluster] claims_max" in findings(small)["claims_refused"]
    wait_until(lambda: "claims of other routers are refused" in small.log_text())
