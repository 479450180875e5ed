# SPDX-License-Identifier: BSD-3-Clause
"""How an agent proves who it is: signatures, tokens and tags (routing/identity-protocol.md)."""
from __future__ import annotations

import functools
import hashlib
import hmac
import logging
import pathlib
import uuid
from typing import NamedTuple

from posthaste_client import (
    HEADER_BYTES, REGISTER, TLV_COOKIE, TLV_EXCHANGE_KEY, TLV_KEY, TLV_SIGNATURE, TLV_TAG,
    TLV_TOKEN, Malformed, decode_tlvs, encode_tlvs)

from .credentials import FilePath, load_key, read_secret
from .crypto import ED25519, TAG_BYTES, X25519, PrivateKey, SipHash
from .errors import IdentityError
from .frame import TAG_ROOM, Frame

COOKIE_BYTES, SESSION_KEY_BYTES = 24, 16
PROOF_ROOM = 186  # in a register: the TLVs of both keys, cookie, token and signature
EMPTY_TAG = encode_tlvs([(TLV_TAG, bytes(TAG_BYTES))])
TAG_PADDING = bytes(TAG_ROOM - len(EMPTY_TAG))
TAG_AT = HEADER_BYTES + 2
log = logging.getLogger("posthaste")


class Session(NamedTuple):
    """A router's cookie, and the key that is valid once a register with it is acknowledged."""
    cookie: bytes
    key: bytes
    tags_messages: bool
    siphash: SipHash

    def tag(self, datagram: bytes) -> bytes:
        """The datagram with a tag as its first TLV."""
        header = (datagram[2] & 15) * 16
        blank = b"".join((datagram[:2], bytes((datagram[2] + TAG_ROOM // 16,)),
                          datagram[3:HEADER_BYTES], EMPTY_TAG, datagram[HEADER_BYTES:header],
                          TAG_PADDING, datagram[header:]))
        return blank[:TAG_AT] + self.siphash.digest(self.key, blank) + blank[TAG_AT + TAG_BYTES:]


class Identity:
    """The keys of an agent, and the secret of its tenant. Raises IdentityError."""

    def __init__(self, key_file: FilePath | None, secret_file: FilePath | None) -> None:
        self._siphash = SipHash()
        self._secret = b"" if secret_file is None else read_secret(secret_file)
        self._secret_file = None if secret_file is None else pathlib.Path(secret_file).absolute()
        self._key = PrivateKey.generate(ED25519) if key_file is None else load_key(key_file)
        self.key_id = as_key_id(hashlib.sha256(self._key.public).digest())
        self.key_tlv = encode_tlvs([(TLV_KEY, self._key.public)])

    @functools.cached_property
    def _exchange_key(self) -> PrivateKey:
        return PrivateKey.generate(X25519)

    def session(self, agent: bytes, answer: Frame) -> Session:
        """Reads a cookie frame. Raises Malformed."""
        tlvs = dict(decode_tlvs(bytes(answer.payload)))
        cookie = tlvs.get(TLV_COOKIE, b"")
        if len(cookie) != COOKIE_BYTES:
            raise Malformed("a cookie frame without a cookie")
        if TLV_EXCHANGE_KEY not in tlvs:
            return Session(cookie, cookie[-SESSION_KEY_BYTES:], False, self._siphash)
        try:
            shared = self._exchange_key.shared_secret(tlvs[TLV_EXCHANGE_KEY])
        except IdentityError as error:
            raise Malformed("the router's X25519 key is not valid") from error
        key = hmac.digest(shared, b"posthaste session" + agent, "sha256")[:SESSION_KEY_BYTES]
        return Session(cookie, key, True, self._siphash)

    def prove(self, request: Frame, session: Session) -> bytes:
        """The payload of a register or deregister, with cookie and proofs added."""
        tlvs = [(TLV_COOKIE, session.cookie)]
        if request.type == REGISTER and session.tags_messages:
            tlvs.append((TLV_EXCHANGE_KEY, self._exchange_key.public))
        payload = self.key_tlv + encode_tlvs(tlvs) + request.payload
        covered = b"".join((b"posthaste request", bytes((request.type,)),
                            request.encode()[32:HEADER_BYTES], payload))
        if request.type == REGISTER and self._secret_file is not None:
            payload += encode_tlvs([(TLV_TOKEN, self._token(self._secret_file, covered))])
        return payload + encode_tlvs([(TLV_SIGNATURE, self._key.sign(covered))])

    def _token(self, secret_file: FilePath, covered: bytes) -> bytes:
        try:
            self._secret = read_secret(secret_file)
        except IdentityError as error:  # the file may be being replaced
            log.warning("%s; the previous secret is used", error)
        return hmac.digest(self._secret, b"posthaste secret id", "sha256")[:8] + \
            hmac.digest(self._secret, covered, "sha256")[:16]


def as_key_id(fingerprint: bytes) -> uuid.UUID:
    """Sets the bits that mark an id as a key id."""
    data = bytearray(b"PH" + fingerprint[2:16])
    data[6] = data[6] & 0x0f | 0x80
    data[8] = data[8] & 0x3f | 0x80
    return uuid.UUID(bytes=bytes(data))


def key_id(key_file: FilePath) -> uuid.UUID:
    """The id that belongs to a key file, which is created if it is missing. Raises
    IdentityError."""
    return Identity(key_file, None).key_id


def identify(agent: uuid.UUID | None, key_file: FilePath | None,
             secret_file: FilePath | None) -> tuple[uuid.UUID, Identity | None]:
    """The id and the identity of an agent with these options. Raises IdentityError."""
    try:
        identity = Identity(key_file, secret_file)
    except IdentityError as error:
        if key_file is not None or secret_file is not None:
            raise
        log.info("the agent has no key: %s", error)
        return agent or uuid.uuid4(), None
    if agent is not None and agent != identity.key_id and agent == as_key_id(agent.bytes):
        raise IdentityError(f"{agent}: this id belongs to another key, and needs its key file")
    # A program may keep its id for a later run, when a key in memory is gone.
    return agent or (uuid.uuid4() if key_file is None else identity.key_id), identity
