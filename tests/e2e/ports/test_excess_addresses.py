# SPDX-License-Identifier: BSD-3-Clause
"""A port serves eight addresses of each IP version, and warns about any others."""
import pytest

IPV4 = [f"10.1.{n}.1/24" for n in range(1, 11)]
IPV6 = [f"fd00:{n}::1/64" for n in range(1, 10)]


def sections(addresses, **keys):
    return [("http", {"listen": "off"}),
            ("port edge", {"device": "net_null0,no-rx=1", "addresses": addresses, **keys})]


@pytest.mark.parametrize("addresses, keys, excess", [
    (IPV4[:8] + IPV6[:8], {}, None), (IPV4, {}, "10.1.9.1, 10.1.10.1"), (IPV6, {}, "fd00:9::1"),
    (IPV4[:8], {"shared_address": "10.1.1.100"}, "10.1.8.1")])
def test_the_check_names_excess_addresses(lab, addresses, keys, excess):
    done = lab.router("r", sections(addresses, **keys)).run("--elsewhere", "--check")
    assert done.returncode == 0, done.stderr
    if excess:
        assert f"warning: [port edge] messages to {excess} are dropped" in done.stderr
    else:
        assert "are dropped" not in done.stderr


def test_a_start_and_a_reload_log_excess_addresses(lab):
    router = lab.router("r", sections(IPV4[:9])).start()
    router.await_logged("port edge: messages to 10.1.9.1 are dropped")
    router.configure(sections(IPV4))
    router.command("reload")
    router.await_logged("port edge: messages to 10.1.9.1, 10.1.10.1 are dropped")
