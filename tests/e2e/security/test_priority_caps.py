# SPDX-License-Identifier: BSD-3-Clause
"""A tenant's priority_max, with hand-built frames. The hosts' kernels verify the checksums."""
import pytest

from e2e.security.test_identity import NEXT_SECRET, SECRET
from e2e.security.test_rate_limits import plain
from e2e.security.test_secrets import change
from lab.keyed import write_secrets
from lab.laboratory import client
from lab.timing import HANG_SECONDS

REQUEST = 0x13


@pytest.mark.parametrize("fast_path", [True, False])
@pytest.mark.parametrize("source_check", ["tag", "off"])
@pytest.mark.sampled
def test_only_messages_above_the_cap_are_lowered(hosts, tmp_path, source_check, fast_path):
    router = hosts.router
    mirror = {"expression": "data", "ports": "edge0", "action": "mirror", "mirror_port": "edge1"}
    policies = [] if fast_path else [("policy mirror", mirror)]
    change(router, ("port edge0", {"source_check": source_check}), *policies,
           ("tenant shop", {"secret_file": write_secrets(tmp_path / "shop", SECRET)}),
           ("tenant free", {"secret_file": write_secrets(tmp_path / "free", NEXT_SECRET)}))
    capped, free = plain(hosts, "a", SECRET), plain(hosts, "a", NEXT_SECRET)
    receiver = plain(hosts, "b")

    def arriving(sender):
        for level in range(16):
            sender.send(receiver.id, b"data", priority=level)
        return [receiver.receive(HANG_SECONDS).priority for _ in range(16)]

    assert arriving(capped) == [*range(16)]
    for keys, cap in (({"priority_max": "low"}, 1), ({"priority_max": "critical"}, 15),
                      ({"priority_max": "high"}, 8), ({"priority_max": "normal"}, 5),
                      ({"enforce": False}, 15)):
        change(router, ("tenant shop", keys))
        assert arriving(capped) == [min(level, cap) for level in range(16)]
        assert arriving(free) == [*range(16)]
    ports = {row["port"]: row for row in router.command("show", "fast-path")["ports"]}
    assert (ports["edge0"]["share_percent"] > 90) == fast_path


def test_the_reply_of_the_c_library_inherits_the_capped_priority(hosts, tmp_path):
    change(hosts.router, ("tenant shop", {"secret_file": write_secrets(tmp_path / "shop", SECRET),
                                          "priority_max": "high"}))
    hosts.start("b", hosts.library.parent / "examples/example-greeter-c", "ROUTER")
    hosts.await_capability("greet/hello")
    caller = plain(hosts, "a", SECRET)
    for sent, expected in ((1, 1), (5, 5), (10, 8)):
        request = caller.send(client.capability_id("greet/hello"), b"Ada", addressing=1,
                              performative=REQUEST, priority=sent)
        while (reply := caller.receive(HANG_SECONDS)).message != request.message:
            pass  # earlier replies are retransmitted, because this caller sends no ACKs
        assert reply.priority == expected
