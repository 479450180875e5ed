# SPDX-License-Identifier: BSD-3-Clause
"""What the C core needs from outside: a ph_host, and the pure part of the C library."""
import contextlib
import ctypes
import hashlib
import hmac
import json
import os
import re
import subprocess
import sys
import uuid
from ctypes import CFUNCTYPE, POINTER, byref, c_bool, c_char_p, c_int, c_size_t, c_uint64, c_void_p

import pytest
from cryptography.hazmat.primitives.asymmetric import ed25519, x25519
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from fields import COOKIE, HEARTBEAT, REGISTER
from frames import Frame, read_tlvs
from harness import NAMESPACE, ROUTER, router_ack
from proofs import ROUTER_PUBLIC, check_proofs, check_tag, key_id, openssl
from testkit.c_programs import CLIENT, MockRouter, compile_c, output_of

PURE_FUNCTIONS = {
    "aligned_alloc", "calloc", "free", "malloc", "realloc", "bsearch", "qsort", "memchr", "memcmp",
    "memcpy", "memmove", "memset", "snprintf", "vsnprintf", "strchr", "strcmp", "strcspn", "strlen",
    "strncmp", "strpbrk", "strspn", "strtoul"}
PH_IDENTITY = 107
SECRET, NEW_SECRET = b"s" * 32, b"n" * 256
KEY = ed25519.Ed25519PrivateKey.from_private_bytes(bytes(range(32)))
PUBLIC_KEY = KEY.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw)
NO_LIBCRYPTO = "keys and secrets need OpenSSL's libcrypto, version 3 or later"
read = ctypes.string_at


class Table(ctypes.Structure):
    """A ph_host, with the members of its ph_crypto."""
    _fields_ = [
        ("random", CFUNCTYPE(c_bool, c_void_p, c_void_p, c_size_t)),
        ("sha256", CFUNCTYPE(c_bool, c_void_p, c_void_p, c_size_t, c_void_p)),
        ("hmac_sha256", CFUNCTYPE(c_bool, c_void_p, *[c_void_p, c_size_t] * 2, c_void_p)),
        ("sign", CFUNCTYPE(c_bool, c_void_p, c_void_p, c_void_p, c_size_t, c_void_p)),
        ("x25519", CFUNCTYPE(c_bool, c_void_p, c_void_p, c_void_p, c_void_p)),
        ("siphash", CFUNCTYPE(None, c_void_p, c_void_p, c_void_p, c_size_t, c_void_p)),
        ("crypto_context", c_void_p),
        ("key", c_void_p),
        ("secret", CFUNCTYPE(c_size_t, c_void_p, c_void_p)),
        ("notify", CFUNCTYPE(None, c_void_p, c_int, c_char_p)),
        ("release", CFUNCTYPE(None, c_void_p)),
        ("context", c_void_p)]


class Options(ctypes.Structure):
    _fields_ = [("id", ctypes.c_ubyte * 16), ("name", c_char_p), ("capabilities", c_void_p),
                ("lease_ms", ctypes.c_uint32), ("port", ctypes.c_uint16), ("mtu", ctypes.c_uint16),
                ("spread", ctypes.c_bool)]


class Address(ctypes.Structure):
    _fields_ = [("id", ctypes.c_ubyte * 16), ("addressing", ctypes.c_ubyte),
                ("capability", ctypes.c_char * 101)]


def write(to, data):
    ctypes.memmove(to, data, len(data))
    return len(data)


class Host:
    """A core whose host is written in Python. It has the members of Table as methods."""

    def __init__(self, library, without=(), secret=SECRET, **options):
        self.library, self.present_secret, self.now = library, secret, 1_000_000
        self.notices, self.releases = [], 0
        key = ctypes.create_string_buffer(bytes(range(32)) + PUBLIC_KEY, 64)
        self.functions = {name: kind(getattr(self, name)) for name, kind in Table._fields_
                          if hasattr(self, name) and name not in without}
        table = Table(key=None if "key" in without else ctypes.addressof(key), **self.functions)
        self.core = c_void_p(library.ph_core_new_with(byref(Options(**options)), byref(table), 1,
                                                      c_uint64(self.now)))
        for copied in (key, table):
            ctypes.memset(byref(copied), 0, ctypes.sizeof(copied))

    def close(self):
        self.library.ph_core_delete(self.core)

    def random(self, _, to, size):
        return write(to, os.urandom(size))

    def sha256(self, _, data, size, to):
        return write(to, hashlib.sha256(read(data, size)).digest())

    def hmac_sha256(self, _, key, key_size, data, size, to):
        return write(to, hmac.digest(read(key, key_size), read(data, size), "sha256"))

    def sign(self, _, key, data, size, to):
        own = ed25519.Ed25519PrivateKey.from_private_bytes(read(key, 32))
        return write(to, own.sign(read(data, size)))

    def x25519(self, _, scalar, point, to):
        if read(point, 32) == bytes(32):  # as RFC 7748 computes it; not each library refuses it
            return write(to, bytes(32))
        own = x25519.X25519PrivateKey.from_private_bytes(read(scalar, 32))
        return write(to, own.exchange(x25519.X25519PublicKey.from_public_bytes(read(point, 32))))

    def siphash(self, _, key, data, size, to):
        write(to, openssl(f"mac -binary -macopt size:8 -macopt hexkey:{read(key, 16).hex()} "
                          "-in data SIPHASH", data=read(data, size)))

    def secret(self, _, to):
        return write(to, self.present_secret)

    def notify(self, _, what, text):
        self.notices.append((what, text.decode()))

    def release(self, _):
        self.releases += 1

    def output(self):
        """The next frame, or None."""
        datagram = c_void_p()
        size = self.library.ph_core_output(self.core, byref(datagram))
        return Frame.decode(read(datagram, size)) if size else None

    def answer(self, frame):
        """Returns the frame that the core sends next, or None."""
        datagram = frame.encode()
        assert self.library.ph_core_input(self.core, datagram, c_size_t(len(datagram)),
                                          c_uint64(self.now))
        return self.output()

    def send_cookie(self, request, exchange_key=ROUTER_PUBLIC):
        data = b"\x2c\x18" + os.urandom(24) + b"\x2d\x20" + exchange_key
        return self.answer(Frame(COOKIE, 0, 0, 0, request.source, ROUTER, *request.ids, data=data))

    def first_heartbeat(self, register):
        assert self.answer(router_ack(register)) is None
        self.now = self.library.ph_core_due(self.core, c_uint64(self.now))
        self.library.ph_core_due(self.core, c_uint64(self.now))
        heartbeat = self.output()
        assert heartbeat.type == HEARTBEAT
        return heartbeat


@pytest.fixture(name="library", scope="module")
def loaded_library(build):
    library = ctypes.CDLL(str(build.resolve() / "tools/client/c/libposthaste.so"))
    library.ph_core_new_with.restype = c_void_p
    library.ph_core_due.restype = c_uint64
    library.ph_core_output.restype = c_size_t
    library.ph_core_output.argtypes = c_void_p, POINTER(c_void_p)
    library.ph_core_input.restype = c_bool
    library.ph_to.restype = Address
    return library


def needed_from_outside(folder, *inputs):
    core = compile_c(folder / "core.o", "-fno-sanitize=all", "-r", "-nostdlib", *inputs)
    needed = set(output_of("nm", "--undefined-only", "--just-symbols", core).split())
    # glibc has variants for _FORTIFY_SOURCE and for C23.
    needed = {re.sub(r"^__(\w+)_chk$|^__isoc23_", r"\1", name) for name in needed}
    assert "malloc" in needed
    return needed - PURE_FUNCTIONS - {"_GLOBAL_OFFSET_TABLE_", "__stack_chk_fail"}


def test_the_core_calls_only_pure_functions(build, tmp_path):
    objects = [build / unit["output"]
               for unit in json.loads((build / "compile_commands.json").read_text())
               if re.match(r"tools/client/c/libposthaste\.so.*/(frames|protocol)_", unit["output"])]
    # The tests' build has assertions, and on Linux a hint for huge pages.
    assert needed_from_outside(tmp_path, *objects) <= {"__assert_fail", "madvise"}


@pytest.mark.slow
def test_the_core_is_plain_c23(tmp_path):
    sources = [*CLIENT.glob("c/frames/**/*.c"), *CLIENT.glob("c/protocol/**/*.c")]
    assert not needed_from_outside(tmp_path, "-std=c23", "-pedantic-errors", "-U_GNU_SOURCE",
                                   "-U_REENTRANT", "-DNDEBUG", *sources)


def test_the_id_of_a_name_of_each_length_is_its_uuid_of_version_5(library):
    for length in range(1, 101):
        name = ("abcdefghijklmnopqrstuvwxyz" * 4)[:length]
        assert bytes(library.ph_to(name.encode()).id) == uuid.uuid5(NAMESPACE, name).bytes


def test_only_the_text_of_a_uuid_is_an_agent(library):
    text = "01234567-89ab-cdef-fedc-ba9876543210"
    for spelling in (text, text.upper()):
        address = library.ph_to(spelling.encode())
        assert (bytes(address.id), address.addressing) == (uuid.UUID(text).bytes, 0)
    for other in (*(text[:length] for length in range(36)), text + "0", text.replace("-", ""),
                  *(text[:at] + wrong + text[at + 1:] for at in range(36) for wrong in "g/:@`")):
        assert library.ph_to(other.encode()).addressing != 0, other


def test_a_core_proves_a_key_and_a_secret_that_it_has_got_as_bytes(library):
    with contextlib.closing(Host(library)) as host:
        register = host.send_cookie(host.output())
        assert register.source == key_id(PUBLIC_KEY)
        check_proofs(register, SECRET)
        check_tag(host.first_heartbeat(register), register)
        assert host.releases == 0
    assert (host.releases, host.notices) == (1, [])


def test_each_register_has_the_last_secret_that_the_host_gave(library):
    with contextlib.closing(Host(library)) as host:
        register = host.output()
        for host.present_secret, used in (b"", SECRET), (NEW_SECRET,) * 2, (b"", NEW_SECRET):
            register = host.send_cookie(register)
            check_proofs(register, used)


def test_a_key_of_the_router_that_makes_a_known_session_key_is_ignored(library):
    with contextlib.closing(Host(library)) as host:
        register = host.output()
        assert host.send_cookie(register, bytes(32)) is None
        assert host.send_cookie(register).type == REGISTER


def test_a_core_without_a_key_needs_only_random_numbers(library):
    others = [name for name, _ in Table._fields_ if name != "random"]
    with contextlib.closing(Host(library, without=others)) as host:
        register = host.output()
        assert uuid.UUID(bytes=register.source).version == 4
        assert 43 not in dict(read_tlvs(register.data))
        assert host.send_cookie(register) is None
        assert not host.first_heartbeat(register).tlvs


@pytest.mark.parametrize("options, cause", [
    *(({"without": [name]}, "a function of the ph_crypto is missing")
      for name, _ in Table._fields_[:6]),
    ({"without": ["key"]}, "an agent with a secret needs a key"),
    ({"id": tuple(key_id(b"another"))}, f"{uuid.UUID(bytes=key_id(b'another'))}: this id belongs "
                                        "to another key, and needs its key file"),
    ({"secret": b""}, None), ({"mtu": 100}, None)])
def test_a_host_that_cannot_be_used_is_told_and_released(library, options, cause):
    host = Host(library, **options)
    assert not host.core and host.releases == 1
    assert host.notices == ([(PH_IDENTITY, cause)] if cause else [])


OPEN_AS = """
import ctypes, sys
library = ctypes.CDLL(sys.argv[1], use_errno=True)
library.ph_open_as.restype = ctypes.c_void_p
notify = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.c_int, ctypes.c_char_p)(
    lambda _, what, text: print(what, text.decode()))
identity = (ctypes.c_char_p * 4)(*(name.encode() or None for name in sys.argv[3:]),
                                 ctypes.cast(notify, ctypes.c_char_p))
agent = library.ph_open_as(sys.argv[2].encode(), None, identity)
print("registered" if agent else f"errno {ctypes.get_errno()}")
"""


@pytest.mark.parametrize("files", [("", ""), ("key", ""), ("", "secret")])
def test_without_libcrypto_only_an_agent_without_files_opens(build, tmp_path, files):
    library = build.resolve() / "tools/client/c/libposthaste.so"
    for name in ("libcrypto.so.3", "libcrypto.so.4"):  # libraries that lack the functions
        (tmp_path / name).symlink_to(library)
    with MockRouter() as router:
        shown = subprocess.check_output(
            [sys.executable, "-ISc", OPEN_AS, library, f"127.0.0.1:{router.port}", *files],
            cwd=tmp_path, env={"LD_LIBRARY_PATH": str(tmp_path)}, text=True, timeout=60)
    if any(files):
        assert shown == f"{PH_IDENTITY} {NO_LIBCRYPTO}\nerrno 22\n"
        assert not router.frames and not (tmp_path / "key").exists()
    else:
        assert shown == "registered\n"
        assert router.frames[0].type == REGISTER
        assert 43 not in dict(read_tlvs(router.frames[0].data))
