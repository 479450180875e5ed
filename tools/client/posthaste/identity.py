# SPDX-License-Identifier: BSD-3-Clause
"""The id, the key and the secret of an agent."""
from __future__ import annotations

import ctypes
import logging
import os
import re
import uuid
from collections.abc import Callable
from typing import NamedTuple

from . import crypto, native
from .errors import IdentityError

FilePath = str | os.PathLike[str]
SecretOption = str | bytes | Callable[[], str | bytes]
log = logging.getLogger("posthaste")


class Identity(NamedTuple):
    id: uuid.UUID
    key: bytes | None  # None: libcrypto is missing
    secret_file: bytes | None

    def __repr__(self) -> str:
        return f"<Identity {self.id}>"


class Secret:
    """A tenant's secret that the application has given as a value or as a function."""

    def __init__(self, given: SecretOption) -> None:
        """Raises IdentityError or TypeError."""
        self.function = given if callable(given) else None
        self.value = b"" if callable(given) else checked_secret(given)

    def renew(self) -> bytes:
        """Raises IdentityError, and then keeps the previous value."""
        if self.function is not None:
            try:
                self.value = checked_secret(self.function())
            except IdentityError:
                raise
            except Exception as error:  # its text may contain the secret
                raise IdentityError(
                    f"the secret function has failed with {type(error).__name__}") from error
        return self.value


def checked_secret(secret: str | bytes) -> bytes:
    if not isinstance(secret, (str, bytes, bytearray, memoryview)):
        raise TypeError(f"a secret is str or bytes, not {type(secret).__name__}")
    value = secret.encode(errors="surrogatepass") if isinstance(secret, str) else bytes(secret)
    value = value.strip()  # the text of a secret file ends with a line break
    if not re.fullmatch(rb"[!-~]{32,256}", value):
        raise IdentityError("a secret has 32 to 256 printable ASCII characters without spaces")
    return value


def file_name(path: FilePath | None) -> bytes | None:
    if path is not None and b"\0" in os.fsencode(path):
        raise ValueError("embedded null byte")
    return None if path is None else os.fsencode(path)


def identify(agent: uuid.UUID | None, key_file: FilePath | None,
             secret_file: FilePath | None) -> Identity:
    """The identity of an agent with these options. Raises IdentityError."""
    agent_id = ctypes.create_string_buffer(agent.bytes if agent else b"", 16)
    key, text = map(ctypes.create_string_buffer, (native.KEY_BYTES, native.TEXT_BYTES))
    secret = file_name(secret_file)
    keys = native.functions().identify(os.fsencode(":".join(crypto.LIBRARIES)), file_name(key_file),
                                       secret, agent_id, key, text)
    if keys < 0:
        raise IdentityError(os.fsdecode(text.value))
    if keys == 0:
        log.info("the agent has no key, since OpenSSL's libcrypto is missing")
    if secret is not None and not os.path.isabs(secret):  # the program may change its folder
        secret = os.path.join(os.getcwdb(), secret)
    return Identity(uuid.UUID(bytes=agent_id.raw), key.raw if keys else None, secret)


def key_id(key_file: FilePath) -> uuid.UUID:
    """Returns the agent id derived from a key file, and creates the file if it is missing. Raises
    IdentityError."""
    return identify(None, key_file, None).id
