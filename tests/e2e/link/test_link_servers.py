# SPDX-License-Identifier: BSD-3-Clause
"""How `expose` judges a server that is busy, on another host, or at a Unix socket."""
import select
import socket

import pytest

from lab.namespaces import wait_until
from testkit.link_ends import NAME, both_ways, dropping, receive, reset, two_hosts


def listener(host, address, family=socket.AF_INET, backlog=100):
    with host.space.entered():
        return host.keep(socket.create_server(address, family=family, backlog=backlog))


@pytest.mark.timed
def test_streams_are_the_only_check_of_a_server_on_another_host(lab):
    home, away = two_hosts(lab)
    server = listener(away, ("", 3003))
    provider = home.expose("10.9.0.2:3003")
    server.accept()[0].close()  # the connection that has found it up
    assert not select.select([server], [], [], 2.5)[0]
    server.close()
    assert home.caller("--timeout", 0).is_refused("accepts no connections")
    provider.await_line("^not offering .*Connection refused")
    listener(away, ("", 3003))
    provider.offering(2)


def test_a_server_on_another_host_is_watched_if_the_user_asks(lab):
    home, away = two_hosts(lab)
    with listener(away, ("fd09::2", 3003), socket.AF_INET6):
        provider = home.expose("--probe-interval", 0.1, "[fd09::2]:3003")
    assert provider.await_line("^not offering .*Connection refused")


@pytest.mark.timed
def test_servers_with_a_full_backlog_are_waited_for(lab):
    home, away = two_hosts(lab)
    path = str(lab.folder / "server.sock")
    servers = {"3003": listener(home, ("", 3003), backlog=0),
               "10.9.0.2:3003": listener(away, ("", 3003), backlog=0),
               path: listener(home, path, socket.AF_UNIX, backlog=0)}
    providers, clients = [], []
    for priority, (address, server) in enumerate(servers.items(), 1):
        providers.append(home.expose(address, name=f"{NAME}@{priority}"))
        caller = home.caller()
        clients.append(caller.dial(b"fills"))
        caller.link.await_line(f"^connected to {providers[-1].id}")
        select.select([server], [], [])
        clients.append(caller.dial(b"waits"))
    assert not select.select(clients, [], [], 4.5)[0]
    for server in servers.values():
        server.listen(100)
    for server in servers.values():
        assert any(receive(home.keep(server.accept()[0]), 5) == b"waits" for _ in range(3))
    assert not any(provider.lines("^not offering") for provider in providers)


@pytest.mark.slow
def test_a_dead_host_is_noticed_although_its_client_gives_up_first(lab):
    home, away = two_hosts(lab)
    server = listener(away, ("", 3003))
    provider, caller = home.expose("10.9.0.2:3003"), home.caller()
    server.accept()[0].close()
    both_ways(caller.dial(), home.keep(server.accept()[0]))
    with dropping(away.space, "meta l4proto tcp"):
        near = caller.dial()
        wait_until(lambda: home.space.run("ss", "-Htn", "state", "syn-sent").stdout)
        reset(near)
        assert provider.await_line("^not offering .*timed out")


def test_a_unix_socket_is_offered_while_it_listens(laptop, lab):
    path = lab.folder / "a server.sock"
    provider = laptop.link("expose", NAME, "--allow-anyone", f"unix:{path}")
    provider.await_line("^not offering .*No such file")
    with listener(laptop, str(path), socket.AF_UNIX) as server:
        provider.offering()
        near, far = laptop.caller().dial(), laptop.keep(server.accept()[0])
        both_ways(near, far, 1_000_000)
        far.close()
        assert receive(near) == b""
    assert provider.await_line("^not offering .*Connection refused")


def test_a_bare_port_tells_of_a_server_on_the_loopback_of_ipv6(laptop):
    listener(laptop, ("::1", 3003), socket.AF_INET6)
    assert laptop.link("expose", NAME, "--allow-anyone", 3003).await_line("write localhost:3003")
