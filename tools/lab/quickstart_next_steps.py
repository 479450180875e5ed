# SPDX-License-Identifier: BSD-3-Clause
"""The commands that end the quickstart. They need only the router and the C library, and use
absolute paths because a new terminal may open in any directory."""
import pathlib
import shlex
import shutil
import socket
import sys

from lab.laboratory import ROOT, client, program

HTTP_OFFSET = 5_000  # posthaste --listen serves its status page at the UDP port plus this
PORTS = range(client.PORT, client.PORT + 1_000, 10)


def is_free(port: int) -> bool:
    """Whether a router could bind this UDP port and the TCP port of its status page."""
    try:
        with socket.socket(type=socket.SOCK_DGRAM) as udp, socket.socket() as tcp:
            udp.bind(("127.0.0.1", port))
            tcp.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            tcp.bind(("127.0.0.1", port + HTTP_OFFSET))
    except OSError:
        return False
    return True


def free_port() -> int:
    return next(filter(is_free, PORTS), client.PORT)


def quoted(path: pathlib.Path) -> str:
    return shlex.quote(str(path.absolute()))


def is_default(build: pathlib.Path) -> bool:
    return build.resolve() == (ROOT / "build-release").resolve()


def python_command() -> str:
    """This interpreter: the python3 in PATH may be too old."""
    running, found = pathlib.Path(sys.executable), shutil.which("python3")
    return "python3" if found and running.samefile(found) else quoted(running)


def agent_command(build: pathlib.Path, port: int) -> str:
    variables = f"PYTHONPATH={quoted(ROOT / 'tools/client')}"
    if not is_default(build):
        variables += f" POSTHASTE_LIBRARY={quoted(build / 'tools/client/c/libposthaste.so.2')}"
    return f"{variables} {python_command()} -m posthaste --router 127.0.0.1:{port}"


def print_next_steps(build: pathlib.Path, running_port: int | None = None) -> None:
    """`running_port` belongs to a loopback router that --keep has left running."""
    port = running_port or free_port()
    agent = agent_command(build, port)
    steps = [] if running_port else [
        ("Start your own router. It needs no root, and Ctrl-C stops it",
         f"{quoted(program(build, 'posthaste'))} --listen 127.0.0.1:{port}")]
    steps += [
        ("In a second terminal, start an agent that offers the name text/upper",
         f"{agent} serve text/upper -- tr a-z A-Z"),
        ("In a third terminal, call the agent by that name. It replies HELLO",
         f"echo hello | {agent} request text/upper"),
        ("Open the router's status page in a browser",
         f"{python_command()} -m webbrowser http://127.0.0.1:{port + HTTP_OFFSET}/")]
    print("\nNext steps (tools/docs/laptop.md continues from here)\n")
    for number, (text, command) in enumerate(steps, 1):
        print(f"  {number}. {text}:\n       {command}", flush=True)
