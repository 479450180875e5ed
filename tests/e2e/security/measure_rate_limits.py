# SPDX-License-Identifier: BSD-3-Clause
"""How near each client library comes to a rate limit. Run it by name, on idle cores:

    sudo /usr/bin/python3 -m pytest -qs tests/e2e/security/measure_rate_limits.py"""
import concurrent.futures

import pytest

from e2e.security.test_rate_limits import BYTES, MESSAGES, shown
from e2e.security.test_secrets import both_clients_of_both_releases, change  # noqa: F401
from lab import clock
from lab.namespaces import wait_until
from testkit.agents.driver import Agent

SECONDS = 8  # that the limit takes for what is sent, of which one passes at once


def ask(sender, to, count, size):
    sender.write(sender.command("request", to, size=size) * count)
    assert all(sender.outcome().name == "ok" for _ in range(count))


@pytest.mark.parametrize("key, limit, command, by_name, size", [
    (MESSAGES, 10, "send", False, 500), (MESSAGES, 1_000, "send", False, 100),
    (MESSAGES, 200, "send", True, 100), (MESSAGES, 100, "ask", True, 100),
    (MESSAGES, 20, "send", False, 20_000), (BYTES, 100_000, "send", False, 1_000),
    (BYTES, 500_000, "send", False, 100_000), (BYTES, 1_000_000, "send", False, 8_000_000),
    (BYTES, 3_000, "send", False, 24_000)])
def test_share_of_the_limit(hosts, clients, key, limit, command, by_name, size):
    change(hosts.router, ("port edge0", {key: limit}))
    count = SECONDS * limit // (1 if key == MESSAGES else size)

    def share(number):
        name = f"sink/{number}"
        sender = Agent(hosts, "a", *clients[number]).registered()
        receiver = Agent(hosts, "b", *clients[number], capabilities=[name]).registered()
        hosts.await_capability(name)
        began = clock.now()
        to = name if by_name else receiver.id
        if command == "ask":
            ask(sender, to, count, size)
        else:
            sender.burst(to, count, size)
            assert sender.outcome().name == "ok", clients[number]
        seconds = clock.now() - began
        assert command == "ask" or receiver.has_got(count)
        return (SECONDS - 1) / seconds

    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        shares = [*pool.map(share, range(len(clients)))]
    print(f"\n{key} = {limit}: {command} {count} of {size} bytes{' by name' * by_name}: " +
          ", ".join(f"{'released ' * bool(old)}{language} {each:.2f}"
                    for (language, old), each in zip(clients, shares)) +
          f"; {shown(hosts.router)['limits'][0]['refused']} frames refused")


@pytest.mark.parametrize("count, size", [(1_600, 100), (160, 5_000)])
def test_messages_to_all(hosts, count, size):
    change(hosts.router, ("port edge0", {MESSAGES: count // SECONDS}))
    sender = Agent(hosts, "a", "python").registered()
    receivers = [Agent(hosts, "a", language, capabilities=["news"]).registered()
                 for language in ("python", "c")]
    hosts.await_capability("news")
    began = clock.now()
    sender.begin("publish", "news", size=size, count=count)
    assert all(receiver.has_got(count) for receiver in receivers)
    print(f"\n{count} of {size} bytes to all: {(SECONDS - 1) / (clock.now() - began):.2f}")


def test_neighbour_of_limited_senders(hosts, clients):
    change(hosts.router, ("port edge0", {MESSAGES: 1_000}))
    neighbour, echo = (Agent(hosts, host, "c").registered() for host in "ab")
    pairs = [[Agent(hosts, host, *kind).registered() for host in "ab"] for kind in clients]

    def round_trip():
        began = clock.now()
        ask(neighbour, echo.id, 400, 100)
        return (clock.now() - began) / 400 * 1e6

    alone = round_trip()
    for sender, receiver in pairs:
        sender.burst(receiver.id, 5_000, 1_000)
    wait_until(lambda: shown(hosts.router)["agents_kept"] == len(pairs), 30)
    beside = round_trip()
    assert all(receiver.has_got(5_000) for _, receiver in pairs)
    assert neighbour.id not in {row["agent"] for row in shown(hosts.router)["agents"]}
    print(f"\nround trip of a neighbour: {alone:.0f} us alone, {beside:.0f} us beside them")
