# SPDX-License-Identifier: BSD-3-Clause
"""Ed25519, X25519 and SipHash from OpenSSL's libcrypto, version 3 or later."""
from __future__ import annotations

import contextlib
import ctypes
import functools
import os
import weakref
from collections.abc import Callable, Iterator
from ctypes import byref, c_char_p, c_int, c_size_t, c_uint, c_void_p
from typing import Any

from .errors import IdentityError

# On Apple silicon, dlopen() does not search the folder of Homebrew.
LIBRARIES = ("libcrypto.so.3", "libcrypto.so.4", "libcrypto.3.dylib",
             "/opt/homebrew/lib/libcrypto.3.dylib")
X25519, ED25519 = 1034, 1087  # OpenSSL's numbers of the key types
UNSIGNED_INTEGER = 2  # OpenSSL's number of a parameter type
KEY_BYTES, SIGNATURE_BYTES, TAG_BYTES = 32, 64, 8
PEM_BYTES_MAX = 256

# The result of each function, then its arguments.
PROTOTYPES: dict[str, tuple[Any, ...]] = {
    "BIO_free": (c_int, c_void_p),
    "BIO_new": (c_void_p, c_void_p),
    "BIO_new_mem_buf": (c_void_p, c_char_p, c_int),
    "BIO_read": (c_int, c_void_p, c_char_p, c_int),
    "BIO_s_mem": (c_void_p,),
    "ERR_clear_error": (None,),
    "EVP_DigestSign": (c_int, c_void_p, c_char_p, c_void_p, c_char_p, c_size_t),
    "EVP_DigestSignInit": (c_int, c_void_p, c_void_p, c_void_p, c_void_p, c_void_p),
    "EVP_MAC_CTX_free": (None, c_void_p),
    "EVP_MAC_CTX_new": (c_void_p, c_void_p),
    "EVP_MAC_CTX_set_params": (c_int, c_void_p, c_void_p),
    "EVP_MAC_fetch": (c_void_p, c_void_p, c_char_p, c_char_p),
    "EVP_MAC_final": (c_int, c_void_p, c_char_p, c_void_p, c_size_t),
    "EVP_MAC_free": (None, c_void_p),
    "EVP_MAC_init": (c_int, c_void_p, c_char_p, c_size_t, c_void_p),
    "EVP_MAC_update": (c_int, c_void_p, c_char_p, c_size_t),
    "EVP_MD_CTX_free": (None, c_void_p),
    "EVP_MD_CTX_new": (c_void_p,),
    "EVP_PKEY_CTX_free": (None, c_void_p),
    "EVP_PKEY_CTX_new": (c_void_p, c_void_p, c_void_p),
    "EVP_PKEY_derive": (c_int, c_void_p, c_char_p, c_void_p),
    "EVP_PKEY_derive_init": (c_int, c_void_p),
    "EVP_PKEY_derive_set_peer": (c_int, c_void_p, c_void_p),
    "EVP_PKEY_free": (None, c_void_p),
    "EVP_PKEY_get_raw_public_key": (c_int, c_void_p, c_char_p, c_void_p),
    "EVP_PKEY_is_a": (c_int, c_void_p, c_char_p),
    "EVP_PKEY_new_raw_private_key": (c_void_p, c_int, c_void_p, c_char_p, c_size_t),
    "EVP_PKEY_new_raw_public_key": (c_void_p, c_int, c_void_p, c_char_p, c_size_t),
    "PEM_read_bio_PrivateKey": (c_void_p, c_void_p, c_void_p, c_void_p, c_char_p),
    "PEM_write_bio_PrivateKey": (c_int, c_void_p, c_void_p, c_void_p, c_char_p, c_int, c_void_p,
                                 c_void_p),
}


class Parameter(ctypes.Structure):
    """OSSL_PARAM."""
    _fields_ = [("name", c_char_p), ("type", c_uint), ("value", c_void_p), ("size", c_size_t),
                ("returned", c_size_t)]


@functools.cache
def library() -> ctypes.PyDLL:
    """Raises IdentityError. The calls are short, so they keep the interpreter's lock."""
    for name in LIBRARIES:
        with contextlib.suppress(OSError, AttributeError):
            loaded = ctypes.PyDLL(name)
            for function, (result, *arguments) in PROTOTYPES.items():
                getattr(loaded, function).restype = result
                getattr(loaded, function).argtypes = arguments
            return loaded
    raise IdentityError("keys and secrets need OpenSSL's libcrypto, version 3 or later")


def check(result: int | None, task: str) -> int:
    """Returns a pointer or status of libcrypto. Raises IdentityError if it means a failure."""
    if result is None or result <= 0:
        library().ERR_clear_error()  # or the module ssl would find it
        raise IdentityError(f"libcrypto cannot {task}")
    return result


@contextlib.contextmanager
def owned(pointer: int | None, free: Callable[[int | None], object]) -> Iterator[int]:
    try:
        yield check(pointer, "provide an algorithm or memory")
    finally:
        free(pointer)


class PrivateKey:
    """An Ed25519 key for sign(), or an X25519 key for shared_secret()."""

    def __init__(self, pointer: int | None) -> None:
        self._key = check(pointer, "make a key")
        # Not at exit: the guard thread of an open agent still runs then.
        weakref.finalize(self, library().EVP_PKEY_free, pointer).atexit = False
        public = ctypes.create_string_buffer(KEY_BYTES)
        check(library().EVP_PKEY_get_raw_public_key(pointer, public, byref(c_size_t(KEY_BYTES))),
              "read a public key")
        self.public = public.raw

    @classmethod
    def generate(cls, kind: int) -> PrivateKey:
        return cls(library().EVP_PKEY_new_raw_private_key(kind, None, os.urandom(KEY_BYTES),
                                                          KEY_BYTES))

    @classmethod
    def from_pem(cls, text: bytes) -> PrivateKey | None:
        """None: the text has no Ed25519 key, or an encrypted one."""
        lib = library()
        with owned(lib.BIO_new_mem_buf(text, len(text)), lib.BIO_free) as source:
            key = lib.PEM_read_bio_PrivateKey(source, None, None, b"")  # asks for no password
        lib.ERR_clear_error()
        if key and lib.EVP_PKEY_is_a(key, b"ED25519"):
            return cls(key)
        lib.EVP_PKEY_free(key)
        return None

    def pem(self) -> bytes:
        lib = library()
        text = ctypes.create_string_buffer(PEM_BYTES_MAX)
        with owned(lib.BIO_new(lib.BIO_s_mem()), lib.BIO_free) as sink:
            check(lib.PEM_write_bio_PrivateKey(sink, self._key, None, None, 0, None, None) and
                  lib.BIO_read(sink, text, PEM_BYTES_MAX), "write a key")
        return text.value

    def sign(self, data: bytes) -> bytes:
        lib = library()
        signature = ctypes.create_string_buffer(SIGNATURE_BYTES)
        with owned(lib.EVP_MD_CTX_new(), lib.EVP_MD_CTX_free) as context:
            check(lib.EVP_DigestSignInit(context, None, None, None, self._key), "sign")
            check(lib.EVP_DigestSign(context, signature, byref(c_size_t(SIGNATURE_BYTES)), data,
                                     len(data)), "sign")
        return signature.raw

    def shared_secret(self, public: bytes) -> bytes:
        """Raises IdentityError if the other side's public key is not valid."""
        lib, task = library(), "agree on a key"
        secret = ctypes.create_string_buffer(KEY_BYTES)
        with (owned(lib.EVP_PKEY_new_raw_public_key(X25519, None, public, len(public)),
                    lib.EVP_PKEY_free) as peer,
              owned(lib.EVP_PKEY_CTX_new(self._key, None), lib.EVP_PKEY_CTX_free) as context):
            check(lib.EVP_PKEY_derive_init(context), task)
            check(lib.EVP_PKEY_derive_set_peer(context, peer), task)
            check(lib.EVP_PKEY_derive(context, secret, byref(c_size_t(KEY_BYTES))), task)
        return secret.raw


class SipHash:
    """SipHash-2-4 with a result of 8 bytes. For one thread at a time."""

    def __init__(self) -> None:
        lib = library()
        with owned(lib.EVP_MAC_fetch(None, b"SIPHASH", None), lib.EVP_MAC_free) as algorithm:
            self._context = check(lib.EVP_MAC_CTX_new(algorithm), "compute SipHash")
        weakref.finalize(self, lib.EVP_MAC_CTX_free, self._context).atexit = False
        size = c_size_t(TAG_BYTES)
        parameters = (Parameter * 2)(
            Parameter(b"size", UNSIGNED_INTEGER, ctypes.addressof(size), ctypes.sizeof(size)))
        check(lib.EVP_MAC_CTX_set_params(self._context, parameters), "compute SipHash")
        self._result = ctypes.create_string_buffer(TAG_BYTES)

    def digest(self, key: bytes, data: bytes) -> bytes:
        lib, context = library(), self._context
        check(lib.EVP_MAC_init(context, key, len(key), None) and
              lib.EVP_MAC_update(context, data, len(data)) and
              lib.EVP_MAC_final(context, self._result, None, TAG_BYTES), "compute SipHash")
        return self._result.raw
