# SPDX-License-Identifier: BSD-3-Clause
"""A sender without good will spreads the fragments of a message over the workers of a router."""
import contextlib
import socket
import struct
import uuid

import pytest

from lab.laboratory import client
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS

PORTS = (4801, 4802)  # each has a worker of its own


@pytest.fixture(name="rig", params=["in", "out"])
def two_workers(request, lab):
    space = lab.namespace("r")
    router = lab.router("r", [
        ("dataplane", {"workers": 2}),
        *((f"port p{worker}", {"device": "socket", "addresses": "127.0.0.1", "udp_port": port,
                               "workers": worker, "source_check": "off"})
          for worker, port in enumerate(PORTS)),
        ("policy secrets", {"expression": "password", "action": "drop",
                            "direction": request.param})], space).start()
    with contextlib.ExitStack() as stack:
        wire, inbox = (stack.enter_context(space.socket(socket.AF_INET, socket.SOCK_DGRAM))
                       for _ in range(2))
        inbox.settimeout(HANG_SECONDS)
        receiver, sender = uuid.uuid4(), uuid.uuid4()
        inbox.sendto(client.Message(client.ROUTER_ID, receiver, type=client.REGISTER).encode(),
                     ("127.0.0.1", PORTS[0]))
        assert client.Message.decode(inbox.recv(2000)).type == client.ACK

        def send(worker, message, index, count, text, flags=client.EXTENDED):
            frame = client.Message(receiver, sender, payload=text, flags=client.FRAGMENT | flags,
                                   message=message, tlvs=[(2, struct.pack("!HH", index, count))])
            wire.sendto(frame.encode(), ("127.0.0.1", PORTS[worker]))
        yield router, send, lambda: client.Message.decode(inbox.recv(2000)).payload


def test_one_worker_searches_all_fragments_of_a_message(rig):
    router, send, receive = rig
    send(0, 1, 0, 2, b"pass")
    assert receive() == b"pass"
    send(1, 1, 1, 2, b"word")
    wait_until(lambda: router.drops("policy") == 1, what="the second fragment is dropped")
    for worker, index, text in ((1, 2, b"port"), (0, 1, b"pass"), (1, 0, b"my ")):
        send(worker, 2, index, 3, text)
    assert sorted(receive() for _ in range(3)) == [b"my ", b"pass", b"port"]
    assert router.command("show", "policies")["policies"][0]["acted"] == 1


def test_another_worker_takes_no_other_beginning(rig):
    router, send, receive = rig
    send(0, 1, 0, 2, b"pass")
    assert receive() == b"pass"
    send(1, 1, 0, 2, b"key ")
    send(1, 1, 1, 2, b"word")
    wait_until(lambda: (router.drops("policy_unexamined"), router.drops("policy")) == (1, 1),
               what="both fragments are refused")
    send(1, 2, 0, 1, b"the next message")
    assert receive() == b"the next message"
    wait_until(lambda: router.command("show", "policies")["long_messages"]["bytes"] > 0,
               what="the message takes memory")


def test_a_fragment_without_the_flag_extended_is_dropped(rig):
    router, send, receive = rig
    send(0, 1, 0, 2, b"harmless", flags=0)
    send(0, 2, 0, 1, b"the next message")
    assert receive() == b"the next message"
    wait_until(lambda: router.drops("bad_flags") == 1, what="the fragment is counted")
