# SPDX-License-Identifier: BSD-3-Clause
"""Other hosts get only the metrics and the probes, unless [http] allow_from lists them."""
import contextlib
import http.client

import pytest

from e2e.operations.test_monitoring import QUIET_PORT
from lab.laboratory import TwoRouters
from lab.namespaces import link, wait_until
from lab.router import HTTP
from lab.timing import HANG_SECONDS

PUBLIC = ["/metrics", "/livez", "/readyz", "/livez?verbose", "/%6civez"]
PRIVATE = ["/", "/status.js", "/check", "/show/agents", "/show/log", "/show/config"]
OTHER_SPELLINGS = ["//show/log", "/%73how/log", "/metrics/../show/log", "/livez/", "/METRICS",
                   "/show/log?/metrics", "/show/log/metrics", "http://localhost/show/log", "/none"]
# The addresses of the router and of another host, the prefix length, and the listen address.
IPV4 = ("10.9.0.1", "10.9.0.2", 24, "0.0.0.0")
IPV6 = ("fd09::1", "fd09::2", 64, "[::]")


def fetch(space, address, path, method="GET", **headers):
    connection = http.client.HTTPConnection(address, HTTP[1], timeout=HANG_SECONDS)
    with contextlib.closing(connection):
        with space.entered():
            connection.connect()
        connection.request(method, path, headers={
            name.replace("_", "-"): value for name, value in headers.items()})
        response = connection.getresponse()
        return response.status, response.read().decode()


class Exposed:
    """Starts a router whose HTTP port another host can reach."""

    def __init__(self, lab, router=None, family=IPV4, extra=()):
        self.address, self.other_address, length, listen = family
        self.router = router or lab.router("r", [QUIET_PORT], lab.namespace("r"))
        self.other = lab.namespace("other")
        link(self.router.namespace, "management", self.other, "eth0")
        self.router.namespace.address("management", f"{self.address}/{length}")
        self.other.address("eth0", f"{self.other_address}/{length}")
        self.sections = [*self.router.sections, ("http", {"listen": listen}), *extra]
        self.router.configure(self.sections)
        self.router.start().await_logged("status page and metrics: http://")

    def allow(self, *networks):
        keys = {"allow_from": networks} if networks else {}
        self.router.configure([*self.sections, ("http", keys)])
        assert self.router.command("reload")["result"] == "applied"

    def from_other(self, path, method="GET", **headers):
        return fetch(self.other, self.address, path, method, **headers)

    def from_itself(self, path, **headers):
        return fetch(self.router.namespace, self.address, path, **headers)


@pytest.mark.parametrize("family", [IPV4, IPV6], ids=["IPv4", "IPv6"])
def test_another_host_needs_allow_from_for_all_but_metrics_and_probes(lab, family):
    site = Exposed(lab, family=family)
    wait_until(lambda: site.from_other("/readyz")[0] == 200)
    for path in PUBLIC:
        assert site.from_other(path, Host="router.example")[0] == 200, path
    for path in PRIVATE + OTHER_SPELLINGS:
        status, text = site.from_other(path, Host="localhost", X_Forwarded_For="127.0.0.1")
        assert status == 403 and f"add {site.other_address} " in text, path
        assert "[http] allow_from" in text
        assert site.from_other(path, "HEAD")[0] == 403
    for method in ("POST", "OPTIONS", "TRACE"):
        assert site.from_other("/show/log", method)[0] == 405
    assert {site.from_itself(path)[0] for path in PRIVATE} == {200}

    for networks, status in (([f"{site.other_address[:-1]}0/{family[2]}"], 200), ([], 403),
                             (["192.0.2.0/24", site.other_address], 200), ([site.address], 403)):
        site.allow(*networks)
        assert {site.from_other(path)[0] for path in PRIVATE} == {status}, networks


def test_host_names_work_only_from_listed_networks(lab):
    site = Exposed(lab)
    assert site.from_itself("/show/log", Host="rebound.example")[0] == 403
    assert site.from_itself("/metrics", Host="router.example")[0] == 200
    site.allow("0.0.0.0/0")
    assert site.from_other("/show/log", Host="router.example:9747")[0] == 200
    assert site.router.http("/show/log", Host="rebound.example")[0] == 403


def test_a_proxy_on_loopback_opens_nothing_to_its_clients(lab):
    site = Exposed(lab)
    forwarded = {"X-Forwarded-For": "192.0.2.7"}
    status, text = site.router.http("/show/log", **forwarded)
    assert status == 403 and "add 192.0.2.7 " in text
    assert site.router.http("/metrics", **forwarded)[0] == 200
    site.allow("192.0.2.0/24")
    assert site.router.http("/show/log", **forwarded)[0] == 200


def test_the_metrics_have_no_agent_and_no_file_name(lab):
    network = TwoRouters(lab)
    site = Exposed(lab, network.west)
    agent = network.agent("a1")
    agent.register(name="cart-of-ada")
    status, text = site.from_other("/metrics")
    assert status == 200 and 'posthaste_port_agents{port="edge1"} 1' in text
    for private in (agent.id, agent.id.hex, "cart-of-ada", network.address("a1"), lab.folder):
        assert str(private) not in text


def test_another_host_learns_only_the_code_of_what_fails_readiness(lab):
    site = Exposed(lab, extra=[
        ("cluster", {"address": "10.9.0.1", "seeds": "10.9.0.2"}),
        ("port fabric", {"device": "net_null1,no-rx=1", "role": "fabric",
                         "addresses": "10.0.0.1/24"})])
    assert site.from_other("/readyz") == (503, "not ready: not_joined\n")
    assert "has not joined its cluster" in site.from_itself("/readyz")[1]
    site.allow("10.9.0.2")
    assert "has not joined its cluster" in site.from_other("/readyz")[1]


@pytest.mark.parametrize("listen", [":9747", "localhost", "127.0.0.1, [::1]:9747"])
def test_http_serves_both_ip_families_together(lab, listen):
    router = lab.router("r", [QUIET_PORT, ("http", {"listen": listen})], lab.namespace("r")).start()
    router.await_logged("status page and metrics: http://", 2)
    for address in "127.0.0.1", "::1":
        assert fetch(router.namespace, address, "/show/version")[0] == 200
