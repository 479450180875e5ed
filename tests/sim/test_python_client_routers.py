# SPDX-License-Identifier: BSD-3-Clause
"""The addresses that a Python agent has for the names of its routers, without a name server."""
import socket

from lab.laboratory import client
from lab.timing import HANG_SECONDS
from posthaste import routers  # lab.laboratory has put its folder on the path

NAME = "router.example"


def test_a_name_gets_its_new_address_and_keeps_it_while_the_name_server_fails(monkeypatch):
    answers = ["192.0.2.1"]

    def get_addresses(_name, port, _family, _kind, _protocol, flags):
        if flags & socket.AI_NUMERICHOST or not answers:
            raise socket.gaierror("no answer")
        return [(None, None, None, None, (address, port)) for address in answers]

    def hosts_after_a_lookup():
        for _ in range(2):  # a call takes the results of the one before
            named.look_up_again()
            assert routers.LOOKUPS[NAME, client.PORT].done.wait(HANG_SECONDS)
        return [address[0].removeprefix(routers.MAPPED) for address in named.addresses()]
    monkeypatch.setattr(socket, "getaddrinfo", get_addresses)
    monkeypatch.setattr(routers, "FRESH_SECONDS", 0.0)
    named = routers.Routers([NAME], 0)
    named.wait(HANG_SECONDS)
    assert hosts_after_a_lookup() == ["192.0.2.1"]
    answers[:] = ["192.0.2.2"]
    assert hosts_after_a_lookup() == ["192.0.2.2"]
    answers.clear()
    assert hosts_after_a_lookup() == ["192.0.2.2"]
