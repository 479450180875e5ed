# SPDX-License-Identifier: BSD-3-Clause
"""The C library in a program with several threads, at a router that forwards nothing."""
import ctypes
import threading

import pytest

from lab import clock
from lab.timing import HANG_SECONDS
from testkit.c_programs import MockRouter

OK, TOO_LARGE, NO_ANSWER, CLOSED, INVALID = 0, 11, 100, 102, 105
ACKNOWLEDGE = 1


class Address(ctypes.Structure):
    _fields_ = [("id", ctypes.c_ubyte * 16), ("addressing", ctypes.c_ubyte),
                ("capability", ctypes.c_char * 101)]


@pytest.fixture(name="library")
def library_of_the_build(build):
    library = ctypes.CDLL(str(build / "tools/client/c/libposthaste.so"))
    library.ph_open.restype = library.ph_receive.restype = ctypes.c_void_p
    library.ph_to.restype = library.ph_to_all.restype = Address
    return library


@pytest.fixture(name="agent")
def agent_at_a_silent_router(library):
    class Options(ctypes.Structure):
        _fields_ = [("id", ctypes.c_ubyte * 16), ("name", ctypes.c_char_p),
                    ("capabilities", ctypes.c_void_p), ("lease", ctypes.c_uint32),
                    ("port", ctypes.c_uint16), ("mtu", ctypes.c_uint16), ("spread", ctypes.c_bool)]

    with MockRouter() as router:
        port = router.port
        assert library.ph_open(b"127.0.0.1", ctypes.byref(Options(port=port, mtu=1))) is None
        agent = ctypes.c_void_p(library.ph_open(b"127.0.0.1", ctypes.byref(Options(port=port))))
        assert agent
        yield agent
        library.ph_close(agent)


def request(library, agent, to, data=b"x", timeout_ms=300):
    answer = ctypes.c_void_p()
    return library.ph_request(agent, to, data, ctypes.c_size_t(len(data)), timeout_ms,
                              ctypes.byref(answer))


def send(library, agent, to, data=b"x", flags=ACKNOWLEDGE):
    return library.ph_send(agent, to, data, ctypes.c_size_t(len(data)), flags)


def test_what_cannot_be_sent_is_refused_at_once(library, agent):
    for name in (b"", b"Bad", b"a b", b"a//b", b"a:1/2", b"b" * 101):
        assert request(library, agent, library.ph_to(name)) == INVALID, name
    everybody = library.ph_to_all(b"a/b-c:1.2")
    assert send(library, agent, everybody) == INVALID
    assert send(library, agent, everybody, flags=0) == OK
    assert send(library, agent, everybody, bytes(11 << 20), 0) == TOO_LARGE
    assert request(library, agent, library.ph_to(b"a"), bytes(11 << 20)) == TOO_LARGE


def test_calls_return_in_time_while_nothing_arrives(library, agent, check_time):
    peer = library.ph_to(b"10000000-0000-4000-8000-000000000002")
    results = []
    accepted = threading.Semaphore(0)

    def fill():
        while not results or results[-1] == OK:
            results.append(send(library, agent, peer, bytes(100_000)))
            accepted.release()

    received = []

    def receive():
        received.append(library.ph_receive(agent, -1))

    threads = [threading.Thread(target=target) for target in (fill, receive, receive)]
    for thread in threads:
        thread.start()
    for _ in range(42):  # more than 4 MiB: the next one waits
        assert accepted.acquire(timeout=HANG_SECONDS)
    begun = clock.now()
    assert request(library, agent, library.ph_to(b"a")) == NO_ANSWER
    assert library.ph_receive(agent, 100) is None
    assert library.ph_flush(agent, 100) == NO_ANSWER
    elapsed = clock.now() - begun
    library.ph_end(agent)
    for thread in threads:
        thread.join(HANG_SECONDS)
        assert not thread.is_alive()
    assert results[-1] == CLOSED and received == [None, None]
    assert request(library, agent, peer) == CLOSED
    check_time(elapsed, 5, "three calls with short timeouts")
