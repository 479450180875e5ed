# SPDX-License-Identifier: BSD-3-Clause
"""For tests of posthaste-link that hold both ends of each TCP connection themselves."""
import concurrent.futures
import contextlib
import random
import select
import socket
import struct
import subprocess

import pytest

from lab.link import Link, await_offers, key_id
from lab.link_site import listening_router
from lab.namespaces import link as cable
from lab.timing import HANG_SECONDS

NAME = "a/stream"
DICE = random.Random(1)


class Host:
    """Runs links in a namespace. `words` are the options that all of them get."""

    def __init__(self, lab, space, *words, router=None, binary=None):
        self.lab, self.space, self.words, self.router = lab, space, words, router
        self.binary = binary

    def link(self, *words, **options):
        return Link(self.lab, *self.words, *words, space=self.space, binary=self.binary, **options)

    def expose(self, *words, name=NAME, **options):
        anyone = [] if "--allow" in words else ["--allow-anyone"]
        made = self.link("expose", name, *anyone, *words, **options).offering()
        if self.router:
            await_offers(self.router)
        return made

    def provider(self, *words, name=NAME):
        """A server, with its `expose` as the member `link`."""
        server = Server(self)
        server.link = self.expose(*words, server.port, name=name)
        return server

    def connect(self, *words, name=NAME, **options):
        """With the default router, it has the default trust."""
        has_router = any(str(word).startswith("--router") for word in self.words)
        anyone = ["--trust-anyone"] if has_router and "--trust" not in words else []
        return self.link("connect", name, *anyone, *words, **options)

    def caller(self, *words, name=NAME):
        return Caller(self, self.connect("--listen", 0, *words, name=name).listening())

    def stdio(self, *words, **options):
        return self.connect(*words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0,
                            **options)

    def call(self, *words, data=b""):
        """Runs `connect` to its end. Returns its status, its output and its last line."""
        link = self.stdio(*words)
        output, _ = link.process.communicate(data, timeout=HANG_SECONDS)
        return link.wait(), output, link.lines()[-1]

    def keep(self, sock):
        sock.settimeout(HANG_SECONDS)
        self.lab.closing.append(sock)
        return sock


def laptop_of(lab):
    """One host with `posthaste --listen`."""
    space = lab.namespace("laptop")
    return Host(lab, space, router=listening_router(lab, space, "127.0.0.1:4747"))


def two_hosts(lab, mtu=1500, address="10.9.0.1"):
    """A host with a router, and one that reaches it over a cable."""
    home, away = lab.namespace("home"), lab.namespace("away")
    cable(home, "eth0", away, "eth0")
    for number, space in enumerate((home, away), 1):
        space.address("eth0", f"10.9.0.{number}/24")
        space.address("eth0", f"fd09::{number}/64")
        space.ip("link", "set", "eth0", "mtu", mtu)
    router = listening_router(lab, home, ":4747", "--allow-anyone")
    return Host(lab, home, router=router), Host(lab, away, "--router", address, router=router)


@contextlib.contextmanager
def dropping(space, match=""):
    """The host loses these packets in both directions."""
    space.run("nft", "table netdev cut { " + "".join(
        f"chain to_{hook} {{ type filter hook {hook} device eth0 priority 0; {match} drop; }}; "
        for hook in ("ingress", "egress")) + "}")
    yield
    space.run("nft", "delete table netdev cut")


class Key:
    """A key file, and a file that lists its id."""

    def __init__(self, lab, name):
        self.file, self.list = lab.folder / f"{name}.pem", lab.folder / f"{name}.txt"
        self.id = key_id(lab.build, self.file)
        self.list.write_text(self.id + "\n")
        self.option = "--key-file", self.file


class Server:
    def __init__(self, host):
        self.host, self.port, self.link = host, 0, None
        self.listen()

    def listen(self):
        with self.host.space.entered():
            self.socket = self.host.keep(
                socket.create_server(("127.0.0.1", self.port), backlog=1000))
        self.port = self.socket.getsockname()[1]

    def fileno(self):
        return self.socket.fileno()

    def accept(self):
        return self.host.keep(self.socket.accept()[0])

    def is_called(self):
        return bool(select.select([self], [], [], 0)[0])


class Caller:
    def __init__(self, host, link):
        self.host, self.link = host, link

    def dial(self, data=b""):
        near = self.host.keep(self.host.space.socket())
        near.connect(("127.0.0.1", self.link.port))
        near.sendall(data)
        return near

    def reach(self, *servers):
        """A new connection: the server that gets it, the client's end and the server's end."""
        near = self.dial(b"first")
        ready = select.select([*servers, near], [], [], HANG_SECONDS)[0]
        assert len(ready) == 1 and near not in ready, self.link.text()
        far = ready[0].accept()
        assert receive(far, 5) == b"first"
        transfer(far, near)
        return ready[0], near, far

    def ends(self, server):
        return self.reach(server)[1:]

    def is_refused(self, pattern):
        """A new connection is reset, and `connect` says why."""
        with pytest.raises(ConnectionError):
            self.dial(b"refused").recv(1)
        return self.link.await_line(pattern)


def receive(sock, count=-1):
    """So many bytes, or all up to the end."""
    data = bytearray()
    while len(data) != count and (part := sock.recv(count - len(data) if count > 0 else 1 << 20)):
        data += part
    return bytes(data)


def transfer(sender, receiver, count=100, meanwhile=None):
    """Random bytes must arrive unchanged. `meanwhile` is called after a tenth of them."""
    data = DICE.randbytes(count)
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        sent = thread.submit(sender.sendall, data)
        first = receive(receiver, count // 10)
        if meanwhile:
            meanwhile()
        is_equal = first + receive(receiver, count - len(first)) == data
        sent.result()
    assert is_equal


def both_ways(near, far, count=100):
    transfer(near, far, count)
    transfer(far, near, count)


def reset(sock):
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    sock.close()


def await_reset(*socks):
    for sock in socks:
        with pytest.raises(ConnectionResetError):
            sock.recv(1)
