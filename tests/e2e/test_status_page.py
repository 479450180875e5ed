# SPDX-License-Identifier: BSD-3-Clause
"""The status page in headless Chromium, which runs in the router's namespace."""
import contextlib
import os
import shutil
import uuid

from lab.laboratory import TwoRouters
from lab.namespaces import wait_until
from selenium import webdriver
from selenium.webdriver.chrome.service import Service

URL = "http://127.0.0.1:9747/"
MARKUP = '<img src=x onerror="document.title=1"><b>bold</b>'


@contextlib.contextmanager
def page_of(router):
    options = webdriver.ChromeOptions()
    for flag in ("headless", "disable-gpu", "disable-dev-shm-usage", "no-proxy-server",
                 "disable-background-networking", "window-size=1400,1500",
                 *(["no-sandbox"] if os.geteuid() == 0 else [])):
        options.add_argument(f"--{flag}")
    options.ignore_local_proxy_environment_variables()
    service = Service(shutil.which("chromedriver"))
    with router.namespace.entered(), webdriver.Chrome(service=service, options=options) as page:
        page.get(URL)
        yield page


def await_text(page, part, text, meanwhile=lambda: True):
    def shown():
        return page.find_element("id", part).get_property("textContent")
    wait_until(lambda: meanwhile() and text in shown(), 60.0,
               lambda: f"{text!r} in {part}: {shown()!r}", pause=0.1)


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
        page.save_screenshot(str(lab.build / "status-page.png"))
        page.find_element("id", "find").send_keys(str(sender.id))
        await_text(page, "agents", "vision/ocr")
        assert not page.find_elements("css selector", "img, b")
        loaded = page.execute_script("return performance.getEntriesByType('resource')")
        assert loaded and all(entry["name"].startswith(URL) for entry in loaded)

        network.spaces["west"].ip("link", "set", "edge2", "down")
        await_text(page, "findings", "port edge2 is down")
        assert network.west.stop() == 0
        await_text(page, "status", "unreachable")
