# SPDX-License-Identifier: BSD-3-Clause
"""The Python package inside servers, process pools and test runners, installed from its wheel."""
import concurrent.futures
import http.client
import importlib.util
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import zipapp

import pytest

from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS
from testkit.hosts import CLIENT, TwoHosts

pytestmark = pytest.mark.slow
GUNICORN = "-m gunicorn --bind unix:http --workers 3 "
WSGI = GUNICORN + "--config gunicorn_hooks.py wsgi_app:app "
# The modules that a host needs, its arguments to Python, and its number of HTTP workers.
HOSTS = {
    "uvicorn-uvloop": ("fastapi uvicorn uvloop",
                       "-m uvicorn --uds http --loop uvloop fastapi_app:app", 1),
    "gunicorn-preload-uvicorn": (
        "fastapi gunicorn uvicorn",
        GUNICORN + "--preload -k uvicorn.workers.UvicornWorker fastapi_app:app", 3),
    "gunicorn-preload": ("gunicorn", WSGI + "--preload", 3),
    "gunicorn-threads": ("gunicorn", WSGI + "--threads 8", 3),
    "gunicorn-gevent": ("gunicorn gevent", WSGI + "-k gevent", 3),
    "gunicorn-preload-gevent": ("gunicorn gevent", WSGI + "--preload -k gevent", 3),
    "multiprocessing-fork": ("", "processes.py fork", 0),
    "multiprocessing-spawn": ("", "processes.py spawn", 0),
    "pytest-asyncio": ("pytest_asyncio", "-m pytest -q asyncio_cases.py", 0),
    "zipapp": ("", "-I ../application.pyz fork", 0),
}


@pytest.fixture(name="application", scope="module")
def application_with_the_package(build, tmp_path_factory):
    folder = tmp_path_factory.mktemp("hosts") / "application"
    shutil.copytree(pathlib.Path(__file__).with_name("python_hosts"), folder)
    shutil.copy(CLIENT / "examples/fastapi_app.py", folder)
    library = build.resolve() / "tools/client/c/libposthaste.so"
    subprocess.run([sys.executable, "-Bm", "pip", "install", "--no-index", "--target", folder,
                    CLIENT], env={**os.environ, "POSTHASTE_LIBRARY": str(library)}, check=True)
    zipapp.create_archive(folder, folder.with_suffix(".pyz"), main="processes:main")
    return folder


def greeting(name):
    connection = http.client.HTTPConnection("localhost")
    with socket.socket(socket.AF_UNIX) as connection.sock:
        connection.sock.settimeout(HANG_SECONDS)
        connection.sock.connect("http")
        connection.request("GET", f"/hello/{name}")
        return json.load(connection.getresponse())


@pytest.mark.parametrize("host", HOSTS)
def test_all_requests_are_answered_and_the_host_exits(lab, build, application, monkeypatch, host):
    modules, arguments, workers = HOSTS[host]
    if missing := [name for name in modules.split() if not importlib.util.find_spec(name)]:
        pytest.skip(f"needs {', '.join(missing)}: run tools/bootstrap --rest")
    hosts = TwoHosts(lab, build)
    hosts.start("b", sys.executable, "-B", CLIENT / "examples/greeter.py", "ROUTER")
    hosts.await_capability("greet/hello")
    monkeypatch.chdir(application)  # keeps the socket's path short
    (application / "http").unlink(missing_ok=True)
    log = lab.folder / "host.log"
    with log.open("w") as errors:
        process = hosts.start("a", "env", "-i", f"ROUTER={hosts.addresses['a']}", sys.executable,
                              "-W", "always:unclosed posthaste", *arguments.split(), stderr=errors)
    if workers:
        wait_until(lambda: log.read_text().count("startup complete") == workers and
                   any(text in log.read_text() for text in ("running on", "Listening at")),
                   what="the workers have started")
        assert len(hosts.router.agents()) == 1 + workers
        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            assert [*pool.map(greeting, range(200))] == [f"hello {each}" for each in range(200)]
        process.terminate()
    output = process.communicate(timeout=HANG_SECONDS)[0]
    assert workers or "200 passed" in output, output + log.read_text()
    # Newer versions of uvicorn raise the signal again after their shutdown.
    assert process.returncode in ((0, -signal.SIGTERM) if workers == 1 else (0,))
    assert "Traceback" not in log.read_text() and "unclosed" not in log.read_text()
    assert len(hosts.router.agents()) == 1
