# SPDX-License-Identifier: BSD-3-Clause
"""An agent of either client library that a test directs: echo_agent.py LANGUAGE ROUTERS OPTIONS

OPTIONS is JSON with id, key_file, secret_file and capabilities. The agent answers each request with
its data. A line "TO BYTES" on standard input makes it send a request; the end of the input closes
it, unless the word "forever" follows OPTIONS. It prints a line for each event: registered, failed,
conflict, answer, taken."""
import contextlib
import ctypes
import errno
import json
import os
import random
import sys
import threading
import uuid
from ctypes import POINTER, byref, c_char_p, c_int, c_size_t, c_ubyte, c_uint64, c_void_p
from typing import Any

import posthaste

TIMEOUT = 60  # seconds; it only catches a hang
PH_CONFLICT = 14
Notify = ctypes.CFUNCTYPE(None, c_void_p, c_int, c_char_p)


def say(line: str) -> None:
    os.write(1, f"{line}\n".encode())


class PythonAgent:
    def __init__(self, routers: str, capabilities: list[str], **options: Any) -> None:
        try:
            self.agent = posthaste.blocking.Agent(
                *routers.split(","), on_conflict=lambda text: say(f"conflict {text}"),
                on_state=lambda *_: None, **options)  # without it, the library logs refusals
            for name in capabilities:
                self.agent.serve(name, print)
            self.agent.open()
        except posthaste.PosthasteError as error:
            say(f"failed {type(error).__name__} {error}")
            sys.exit(1)
        self.id = self.agent.id

    def serve(self) -> None:
        with contextlib.suppress(posthaste.Closed):
            for message in self.agent:
                message.reply(message.data)

    def request(self, to: str, data: bytes) -> bytes:
        return self.agent.request(to, data, timeout=TIMEOUT).data

    def close(self) -> None:
        self.agent.close()


class Id(ctypes.Structure):
    _fields_ = [("bytes", c_ubyte * 16)]


class Address(ctypes.Structure):
    _fields_ = [("id", Id), ("addressing", c_ubyte), ("capability", ctypes.c_char * 101)]


class Options(ctypes.Structure):
    _fields_ = [("id", Id), ("name", c_char_p), ("capabilities", POINTER(c_char_p)),
                ("lease", ctypes.c_uint32), ("port", ctypes.c_uint16), ("mtu", ctypes.c_uint16)]


class Identity(ctypes.Structure):
    _fields_ = [("key_file", c_char_p), ("secret_file", c_char_p), ("notify", Notify),
                ("context", c_void_p)]


class Message(ctypes.Structure):
    _fields_ = [("source", Id), ("to", Id), ("conversation", c_uint64), ("number", c_uint64),
                ("performative", c_ubyte), ("bytes", c_size_t), ("data", POINTER(c_ubyte))]


class CAgent:
    # Both agents print the names of Python's exceptions.
    ERRORS = {errno.EADDRINUSE: "IdInUse", errno.EACCES: "Refused", errno.EINVAL: "IdentityError",
              errno.ETIMEDOUT: "NoAnswer"}

    def __init__(self, routers: str, capabilities: list[str], id: str = "0" * 32,
                 **files: str) -> None:
        library = self.library = ctypes.CDLL("libposthaste.so.1", use_errno=True)
        library.ph_open_as.restype = c_void_p
        library.ph_agent_id.restype = Id
        library.ph_to.restype = Address
        library.ph_receive.restype = POINTER(Message)
        self.cause = ""
        self.identity = Identity(notify=Notify(self.notify),
                                 **{name: path.encode() for name, path in files.items()})
        names = (c_char_p * (len(capabilities) + 1))(*map(str.encode, capabilities))
        options = Options(Id.from_buffer_copy(uuid.UUID(id).bytes), capabilities=names)
        self.agent = c_void_p(library.ph_open_as(routers.encode(), byref(options),
                                                 byref(self.identity)))
        if not self.agent:
            say(f"failed {self.ERRORS[ctypes.get_errno()]} {self.cause}")
            sys.exit(1)
        self.id = uuid.UUID(bytes=bytes(library.ph_agent_id(self.agent)))

    def notify(self, _: int, what: int, text: bytes) -> None:
        self.cause = text.decode()
        if what == PH_CONFLICT:
            say(f"conflict {self.cause}")

    def serve(self) -> None:
        while message := self.library.ph_receive(self.agent, -1):
            self.library.ph_reply(self.agent, message, message[0].data, c_size_t(message[0].bytes))
            self.library.ph_free(message)

    def request(self, to: str, data: bytes) -> bytes:
        answer = POINTER(Message)()
        error = self.library.ph_request(self.agent, self.library.ph_to(to.encode()), data,
                                        c_size_t(len(data)), TIMEOUT * 1000, byref(answer))
        assert error == 0, error
        data = ctypes.string_at(answer[0].data, answer[0].bytes)
        self.library.ph_free(answer)
        return data

    def close(self) -> None:
        self.library.ph_end(self.agent)


def main() -> None:
    language, routers, options, *forever = sys.argv[1:]
    agent = {"python": PythonAgent, "c": CAgent}[language](
        routers, **{"capabilities": [], **json.loads(options)})
    say(f"registered {agent.id}")
    closing = threading.Event()

    def serve() -> None:
        agent.serve()
        if not closing.is_set():
            say("taken")

    threading.Thread(target=serve, daemon=True).start()
    numbers = random.Random(1)
    for to, size in map(str.split, sys.stdin):
        data = numbers.randbytes(int(size))
        say(f"answer {'same' if agent.request(to, data) == data else 'differs'}")
    if forever:
        threading.Event().wait()
    closing.set()
    agent.close()


if __name__ == "__main__":
    main()
