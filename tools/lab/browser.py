# SPDX-License-Identifier: BSD-3-Clause
"""A page in headless Chromium, which runs in a router's namespace. By default its status page."""
from __future__ import annotations

import contextlib
import os
import shutil
from collections.abc import Iterator
from typing import TYPE_CHECKING

from lab.namespaces import wait_until
from lab.router import Router

if TYPE_CHECKING:
    from selenium import webdriver

URL = "http://127.0.0.1:9747/"


@contextlib.contextmanager
def page_of(router: Router, url: str = URL, *flags: str) -> Iterator[webdriver.Chrome]:
    # pytest also collects the tests of the page where selenium is not installed.
    from selenium import webdriver
    from selenium.webdriver.chrome.service import Service
    options = webdriver.ChromeOptions()
    for flag in ("headless", "disable-gpu", "disable-dev-shm-usage", "no-proxy-server",
                 "disable-background-networking", "window-size=1400,1500", *flags,
                 *(["no-sandbox"] if os.geteuid() == 0 else [])):
        options.add_argument(f"--{flag}")
    options.ignore_local_proxy_environment_variables()
    service = Service(shutil.which("chromedriver") or "chromedriver")
    with router.namespace.entered(), webdriver.Chrome(service=service, options=options) as page:
        page.get(url)
        yield page


def set_screen(page: webdriver.Chrome, width: int, scheme: str = "light") -> None:
    """Returns when the page is laid out for this width and colour scheme."""
    page.execute_cdp_cmd("Emulation.setEmulatedMedia",
                         {"features": [{"name": "prefers-color-scheme", "value": scheme}]})
    page.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                         {"width": width, "height": 1500, "deviceScaleFactor": 1, "mobile": False})
    wait_until(lambda: page.execute_script("return innerWidth") == width, what="the new width")
    page.execute_async_script("requestAnimationFrame(arguments[0])")
