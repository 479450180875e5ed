# SPDX-License-Identifier: BSD-3-Clause
"""For tests of posthaste-gate: a host with a router, and a WebSocket client that is independent of
the product's."""
import collections
import os
import socket
import ssl
import struct
import sys

from lab.gate import Authority, Gate
from lab.keyed import KeyedAgent
from lab.laboratory import PatientAgent, client
from lab.link import Link, await_offers
from lab.socket_routers import socket_port
from lab.timing import HANG_SECONDS
from testkit.hosts import CLIENT

TEXT, BINARY, CLOSE, PING, PONG, FINAL = 1, 2, 8, 9, 10, 0x80
# The example of RFC 6455, 1.3.
KEY, ACCEPT = "dGhlIHNhbXBsZSBub25jZQ==", "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="
OTHER_HOST = "10.3.0.1"  # to the gate, a router at this address is not on loopback
PROXY_VARIABLES = "https_proxy", "HTTPS_PROXY", "no_proxy", "NO_PROXY", "SSL_CERT_FILE"


class GateHost:
    """`keys` are those of the router's port."""

    def __init__(self, lab, extra=(), addresses=("127.0.0.1", OTHER_HOST), **keys):
        self.lab, self.space = lab, lab.namespace("host")
        self.space.address("lo", f"{OTHER_HOST}/32")
        sections = [socket_port("edge", "edge", list(addresses), **keys), *extra]
        self.router = lab.router("r", sections, self.space).start()
        self.authority = Authority(lab.folder)
        self.certificate = self.authority.issue()

    def gate(self, *words, **options):
        options = {"certificate": self.certificate, **options}
        return Gate(self.lab, *words, space=self.space, **options)

    def connect(self, port, source="127.0.0.1"):
        made = self.space.socket(socket.AF_INET, socket.SOCK_STREAM)
        self.lab.closing.append(made)
        made.settimeout(HANG_SECONDS)
        made.bind((source, 0))
        made.connect(("127.0.0.1", port))
        return made

    def web(self, gate, source="127.0.0.1", shows=None, **headers):
        """`shows`: the client's certificate."""
        made = self.connect(gate.port, source)
        if gate.url.startswith("wss"):
            context = ssl.create_default_context(cafile=self.authority.file)
            if shows:
                context.load_cert_chain(*shows)
            self.lab.closing.append(made := context.wrap_socket(made, server_hostname="localhost"))
        return WebSocket(made, {"Host": f"localhost:{gate.port}", **headers})

    def agent(self, gate, *arguments, prover=None, offers=(), **headers):
        web = self.web(gate, *arguments, **headers)
        made = KeyedWebAgent("127.0.0.1", web, prover) if prover else WebAgent(sock=web)
        made.register(capabilities=offers)
        return made

    def udp_agent(self, address="127.0.0.1"):
        made = self.lab.agent(self.space, address, address)
        made.register()
        return made

    def environment(self, **variables):
        """For programs with the libraries."""
        own = {name: value for name, value in os.environ.items() if name not in PROXY_VARIABLES}
        return {**own, "PYTHONPATH": str(CLIENT), "SSL_CERT_FILE": str(self.authority.file),
                **{name: str(value) for name, value in variables.items()}}

    def python(self, *words, prefix=(), **variables):
        return self.space.run(*prefix, sys.executable, *words, check=False, timeout=HANG_SECONDS,
                              env=self.environment(**variables))

    def start_python(self, text, *words):
        """It reports by lines on standard error that begin with "> "."""
        made = Link(self.lab, "-c", SAY + text, *words, space=self.space, binary=sys.executable,
                    env=self.environment())
        made.PREFIX = "> "
        return made

    def provider(self, *routers):
        """It offers "echo", and names each request by its first 8 bytes."""
        made = self.start_python(ECHO, *routers)
        made.id = made.await_line("^registered (.*)")[1]
        await_offers(self.router)
        return made


SAY = """
import asyncio, os, posthaste, posthaste.blocking, sys
def say(*words): os.write(2, (" ".join(map(str, (">", *words))) + "\\n").encode())
"""
ECHO = """
agent = posthaste.Agent(*sys.argv[1:], on_state=lambda state, _: say(state, agent.id))
@agent.serve("echo")
def echo(message):
    say("got", message.data[:8].hex())
    return message.data
asyncio.run(agent.run())
"""


def web_frame(first, data, masked=True):
    """A mask of zeros changes no byte, so only short data get another."""
    mask = b"" if not masked else b"\1\2\3\4" if len(data) < 2_000 else bytes(4)
    if mask.strip(b"\0"):
        data = bytes(byte ^ mask[at % 4] for at, byte in enumerate(data))
    size = len(data)
    code, rest = (size, b"") if size < 126 else (126, struct.pack("!H", size)) if size < 2**16 \
        else (127, struct.pack("!Q", size))
    return bytes((first, code | 0x80 * masked)) + rest + mask + data


class WebSocket:
    """`status` is that of the answer to its request, and `head` all of that."""

    def __init__(self, sock, headers):
        self.socket, self.input = sock, sock.makefile("rb")
        headers = {"Upgrade": "WebSocket", "Connection": "keep-alive, Upgrade",
                   "Sec-WebSocket-Version": 13, "Sec-WebSocket-Key": KEY, **headers}
        lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        sock.sendall(f"GET /any/path HTTP/1.1\r\n{lines}\r\n".encode())
        self.head = b"".join(iter(lambda: self.input.readline().strip(b"\r\n"), b"")).decode()
        self.status = int(self.head[9:12] or 0)
        assert (ACCEPT in self.head) == (self.status == 101)

    def send(self, data, first=FINAL | BINARY, masked=True):
        self.socket.sendall(web_frame(first, data, masked))

    def receive(self):
        """The opcode and the data of the next message."""
        first, size = self.input.read(2)
        assert first & FINAL and size < 128
        if size >= 126:
            size = int.from_bytes(self.input.read(2 if size == 126 else 8), "big")
        return first & 15, self.input.read(size)

    def end(self):
        """The code and the reason with which the gate closes it."""
        while (message := self.receive())[0] != CLOSE:
            pass
        return int.from_bytes(message[1][:2], "big"), message[1][2:].decode()

    def close(self):
        self.input.close()
        self.socket.close()


class WebAgent(PatientAgent):
    """An agent without a key, whose datagrams go through a WebSocket."""

    def __init__(self, router="127.0.0.1", agent=None, *, sock):
        super().__init__(router, agent, sock=sock.socket)
        sock.socket.settimeout(HANG_SECONDS)
        self.web, self.frames = sock, collections.deque()

    def send_datagram(self, data):
        self.web.send(data)

    def _next_message(self, deadline):
        while not self.frames:
            opcode, data = self.web.receive()
            assert opcode != CLOSE, data
            while opcode == BINARY and data:
                size = (data[2] & 15) * 16 + int.from_bytes(data[10:12], "big")
                self.frames.append(client.Message.decode(data[:size]))
                data = data[size:]
        return self.frames.popleft()


class KeyedWebAgent(KeyedAgent, WebAgent):
    """The same with a key."""
