# SPDX-License-Identifier: BSD-3-Clause
"""How near each client library comes to a rate limit. Run it by name, on idle cores:

    sudo /usr/bin/python3 -m pytest -qs tests/e2e/measure_rate_limits.py"""
import concurrent.futures
import time

import pytest

from test_rate_limits import BYTES, MESSAGES, LimitedAgent, hosts_of_a_router, shown  # noqa: F401
from test_secrets import both_clients_of_both_releases, change  # noqa: F401

SECONDS = 8  # that the limit takes for what is sent, of which one passes at once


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
        sender = LimitedAgent(hosts, "a", *clients[number]).registered()
        receiver = LimitedAgent(hosts, "b", *clients[number], capabilities=[name]).registered()
        hosts.await_capability(name)
        began = time.monotonic()
        sender.order(command, name if by_name else receiver.id, count, size)
        assert sender.lines.get(timeout=130) == "sent", clients[number]
        seconds = time.monotonic() - began
        assert command == "ask" or receiver.has_got(count)
        return (SECONDS - 1) / seconds

    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        shares = [*pool.map(share, range(len(clients)))]
    print(f"\n{key} = {limit}: {command} {count} of {size} bytes{' by name' * by_name}: " +
          ", ".join(f"{'released ' * bool(old)}{language} {each:.2f}"
                    for (language, old), each in zip(clients, shares)) +
          f"; {shown(hosts.router)['limits'][0]['refused']} frames refused")
