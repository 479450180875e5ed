# SPDX-License-Identifier: BSD-3-Clause
"""The status page in headless Chromium, which runs in the router's namespace."""
import json
import re
import uuid

import pytest

from e2e.operations.test_monitoring import QUIET_PORT
from lab.bonded import BondedRouter
from lab.browser import page_of, set_screen
from lab.cluster import Cluster
from lab.laboratory import TwoRouters
from lab.namespaces import wait_until
from lab.replay import replay_sections

MARKUP = '<img src=x onerror="document.title=1"><b>bold</b>'
# Names of the greatest length, in wide letters.
NODES = {number: f"{'W' * 126}-{number}" for number in (1, 2, 3)}
UNBROKEN, WORDS = "W" * 255, "long name " * 25 + "ends."
CAPABILITIES = ["m" * 100, "w" * 100]

LAYOUT_FAULTS = """
const faults = new Set();
const all = (selector) => [...document.querySelectorAll(selector)].filter((it) =>
  it.textContent && it.getClientRects().length);
const check = (fault, selector, isWrong) => all(selector).filter(isWrong).forEach((it) =>
  faults.add(`${fault}: ${(it.closest("[id]") ?? it.querySelector("[id]")).id}`));
const fontSize = (it) => parseFloat(getComputedStyle(it).fontSize) * (it.getCTM?.().a ?? 1);
check("overflows", "html, body *", (it) => it.clientWidth && it.scrollWidth > it.clientWidth + 1);
check("small text", "body *", (it) => fontSize(it) < 12);
check("narrow message", "#log td:last-child", (it) => it.offsetWidth < 280);
check("narrow name", "td.text", (it) => it.offsetWidth < 100);
if (document.querySelector("#whole:checked")) {
  check("cut off", "td, .name", (it) => it.scrollHeight > it.clientHeight + 1);
} else {
  check("high row", "#senders tr, #receivers tr", (it) => it.offsetHeight > 160);
}
return [...faults];
"""


def await_text(page, part, text, meanwhile=lambda: True):
    def shown():
        return page.find_element("id", part).get_property("textContent")
    wait_until(lambda: meanwhile() and text in shown(), 60.0,
               lambda: f"{text!r} in {part}: {shown()!r}", pause=0.1)


def test_the_router_serves_the_page_with_its_files_and_data(lab):
    router = lab.router("r", [QUIET_PORT], lab.namespace("r")).start()
    status, page = router.http("/")
    assert status == 200 and 'id="ports"' in page
    files = re.findall(r'(?:src|href)="([\w.-]+\.(?:js|css))"', page)
    assert files
    for name in files:
        status, text = router.http(f"/{name}")
        assert status == 200 and text, name
    assert [row["name"] for row in json.loads(router.http("/show/ports")[1])] == ["edge"]


@pytest.mark.slow
def test_the_page_follows_the_router_and_shows_names_as_text(lab):
    network = TwoRouters(lab).start()
    with page_of(network.west) as page:
        await_text(page, "map", "east")
        await_text(page, "ports", "10.1.2.1/24")
        sender, receiver = network.agent("a1"), network.registered("a2", lease_ms=600_000)
        sender.register(name=MARKUP, capabilities=["vision/ocr"], lease_ms=600_000)
        sender.send(uuid.uuid4())
        await_text(page, "senders", MARKUP, lambda: sender.send(receiver.id))
        await_text(page, "receivers", str(receiver.id), lambda: sender.send(receiver.id))
        await_text(page, "agents", MARKUP)
        await_text(page, "capabilities", "vision/ocr")
        await_text(page, "drops", "unknown_agent")
        await_text(page, "left", "destination")
        await_text(page, "ports", "Fast path")
        await_text(page, "ports", "Link, Mbit/s")
        await_text(page, "ports", "10,000")
        assert not page.find_element("id", "bonds").is_displayed()
        page.save_screenshot(str(lab.build / "status-page.png"))
        page.find_element("id", "find").send_keys(str(sender.id))
        await_text(page, "agents", "vision/ocr")
        assert not page.find_elements("css selector", "img, b")
        loaded = page.execute_script("return performance.getEntriesByType('resource')")
        assert loaded and all(entry["name"].startswith(page.current_url) for entry in loaded)

        network.spaces["west"].ip("link", "set", "edge2", "down")
        await_text(page, "findings", "port edge2 is down")
        assert network.west.stop() == 0
        await_text(page, "status", "unreachable")


def texts(page, selector):
    return page.execute_script(
        "return [...document.querySelectorAll(arguments[0])].map((it) => it.textContent)", selector)


@pytest.mark.slow
def test_the_page_of_a_cluster_has_history_names_links_and_faults(lab):
    cluster = Cluster(lab, 2)
    for number, listen in ((1, "127.0.0.1"), (2, "0.0.0.0:9000")):
        router = cluster.routers[number]
        router.configure([*router.sections, ("http", {"listen": listen,
                                                      "allow_from": "10.9.0.0/24"})])
    first = cluster.start().routers[1]
    sender = cluster.agent(1, name="Front desk", lease_ms=600_000)
    provider = cluster.agent(2, name=MARKUP, capabilities=["vision/ocr"], lease_ms=600_000)
    cluster.agent(1, name="bystander", lease_ms=600_000)
    cluster.await_route(provider.id, at=2)

    def send():
        return sender.send(provider.id)
    wait_until(lambda: send() and len(first.command("show", "rate-history")) >= 5, 20.0, pause=0.02)
    with page_of(first) as page:
        await_text(page, "chart", "now")
        line = page.execute_script("return document.querySelector('#chart .received').points")
        assert len(line) >= 5
        await_text(page, "receivers", MARKUP, send)
        for text, names in (("front", ["Front desk"]), (MARKUP, [MARKUP]), ("nobody", []),
                            ("vision/ocr", [MARKUP]), ("stander", ["bystander"])):
            page.find_element("id", "find").clear()
            page.find_element("id", "find").send_keys(text)
            wait_until(lambda: send() and texts(page, "#agents td.text") == names, 20.0, text,
                       pause=0.1)
        assert not page.find_elements("css selector", "img, b")
        assert not texts(page, "#capabilities tr.critical")
        page.save_screenshot(str(lab.build / "status-page-cluster.png"))

        cluster.spaces[1].ip("link", "set", "fabric", "down")
        wait_until(lambda: texts(page, "#map .down"), 20.0, pause=0.1)
        assert texts(page, "#map .down .box > *") == ["r2", "down, on port fabric"]
        await_text(page, "capabilities", "no provider is available")
        page.save_screenshot(str(lab.build / "status-page-fault.png"))

        page.find_element("css selector", "#map a").click()
        wait_until(lambda: page.current_url == "http://10.9.0.2:9000/", 20.0, pause=0.1)
        await_text(page, "name", "r2")
        await_text(page, "map", "r1")
        assert not texts(page, "#map a"), "r1 listens on loopback only"


@pytest.mark.slow
def test_the_page_has_the_members_of_a_bond(lab):
    net = BondedRouter(lab, "active-backup")
    with page_of(net.router.start()) as page:
        await_text(page, "bonds", "e1standby")
        assert page.find_element("id", "bonds").is_displayed()
        net.switch.set_link("s0", up=False)
        await_text(page, "bonds", "e0no_link")
        await_text(page, "findings", "member e0 has no link")
        assert_readable(page)


@pytest.mark.slow
def test_one_busy_worker_stands_out_among_32(lab):
    sections = [*replay_sections(lab.folder), ("dataplane", {"workers": 32}),
                ("port edge", {"workers": 21})]
    router = lab.router("r", sections, lab.namespace("r"), lends=True, idle_sleep_us=10_000)
    with page_of(router.start()) as page:
        wait_until(lambda: texts(page, "#workers li:nth-child(22) .warning"), pause=0.1)
        assert len(texts(page, "#workers meter")) == 32
        (busy,) = texts(page, "#workers li:has(.received)")
        assert busy.startswith("Worker 21 ")
        assert_readable(page)
        assert page.find_element("id", "workers").size["height"] < 400
    assert router.stop() == 0


def assert_readable(page):
    for width in (375, 768, 1000, 1280):
        set_screen(page, width)
        faults = page.execute_script(LAYOUT_FAULTS)
        assert not faults, f"at {width} px: {', '.join(faults)}"


def cluster_with_long_names(lab):
    cluster = Cluster(lab, 3, extra=[("http", {"listen": "0.0.0.0"})])
    for number, router in cluster.routers.items():
        sections = [(header.ljust(len("port ") + 32, "m") if header.startswith("port ") else header,
                     keys) for header, keys in router.sections]
        router.configure([*sections, ("cluster", {"node": NODES[number]})])
        router.start()
    wait_until(lambda: cluster.peers(1) == {NODES[2]: "linked", NODES[3]: "linked"})
    return cluster


@pytest.mark.slow
def test_the_page_names_a_router_as_its_peers_do(lab):
    first = cluster_with_long_names(lab).routers[1]
    with page_of(first) as page:
        await_text(page, "map", NODES[2])
        assert page.title.startswith(f"{NODES[1]}: ")
        assert texts(page, "h1, #map .self .name") == [NODES[1]] * 2
    assert first.command("show", "version")["name"] == "r1"


@pytest.mark.slow
def test_the_longest_names_fit_every_view_at_every_width(lab):
    cluster = cluster_with_long_names(lab)
    near = cluster.agent(1, name=UNBROKEN, capabilities=CAPABILITIES, lease_ms=600_000)
    far = cluster.agent(2, name=WORDS, capabilities=CAPABILITIES, lease_ms=600_000)

    def send():
        return near.send(far.id) and far.send(near.id) and near.send(uuid.uuid4())
    with page_of(cluster.routers[1]) as page:
        cluster.cut_fabric(3)
        await_text(page, "findings", NODES[3])
        await_text(page, "log", NODES[3])
        for wanted, found in (("", UNBROKEN), (CAPABILITIES[0], NODES[2]),
                              (str(near.id), CAPABILITIES[1]), ("long name", WORDS)):
            page.execute_script("document.getElementById('find').value = arguments[0]", wanted)
            await_text(page, "agents", found, send)
            await_text(page, "senders", WORDS, send)
            assert_readable(page)
            page.find_element("id", "whole").click()
            assert_readable(page)
            page.find_element("id", "whole").click()
        assert texts(page, f"#capabilities [title={CAPABILITIES[0]}]") == CAPABILITIES[:1]


@pytest.mark.slow
def test_a_name_cannot_reverse_text(lab):
    network = TwoRouters(lab).start()
    network.agent("a1").register(name="report\u202efdp.exe", lease_ms=600_000)
    with page_of(network.west) as page:
        await_text(page, "agents", "fdp.exe")
        assert texts(page, "#agents td.text") == ["report<U+202E>fdp.exe"]
        assert "\u202e" not in page.page_source
