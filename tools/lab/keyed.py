# SPDX-License-Identifier: BSD-3-Clause
"""An agent with a key that takes each step only when it is told to. It is written from
routing/identity-protocol.md, and shares no code of that protocol with the clients."""
import dataclasses
import hashlib
import hmac
import pathlib
import socket
import uuid
from typing import Any

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from lab import clock
from lab.cluster import Cluster
from lab.laboratory import PatientAgent, client
from lab.namespaces import run
from lab.timing import HANG_SECONDS

HELLO, COOKIE = 23, 24


def public_bytes(key: Ed25519PrivateKey | X25519PrivateKey) -> bytes:
    return key.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw)


def write_secrets(path: pathlib.Path, *secrets: str) -> pathlib.Path:
    path.touch(0o600)
    path.write_text("".join(f"{secret}\n" for secret in secrets))
    return path


class Prover:
    """A key and a secret, and the requests that they make."""

    def __init__(self, secret: str = "") -> None:
        self.secret = secret
        self.key = Ed25519PrivateKey.generate()
        self.public = public_bytes(self.key)
        self.fingerprint = hashlib.sha256(self.public).digest()[:16]
        marked = bytearray(b"\x50\x48" + self.fingerprint[2:])
        marked[6], marked[8] = 0x80 | marked[6] & 15, 0x80 | marked[8] & 63
        self.key_id = uuid.UUID(bytes=bytes(marked))

    def prove(self, request: client.Message, cookie: bytes) -> bytes:
        """The datagram of a request whose payload has no padding."""
        payload = client.encode_tlvs([(43, self.public), (44, cookie)]) + request.payload
        covered = b"posthaste request" + bytes([request.type]) + request.encode()[32:64] + payload
        if secret := self.secret.encode():
            token = (hmac.digest(secret, b"posthaste secret id", "sha256")[:8]
                     + hmac.digest(secret, covered, "sha256")[:16])
            payload += client.encode_tlvs([(46, token)])
        payload += client.encode_tlvs([(47, self.key.sign(covered))])
        return dataclasses.replace(request, payload=payload + bytes(60)).encode()


class KeyedAgent(PatientAgent):
    """`recorded` has the last datagram of each type that it has sent."""

    def __init__(self, router: str, sock: socket.socket, prover: Prover,
                 agent: uuid.UUID | None = None) -> None:
        super().__init__(router, agent or prover.key_id, sock=sock)
        self.prover = prover
        self.exchange = X25519PrivateKey.generate()
        self.session_key = b""
        self.tags_messages = False
        self.recorded: dict[int, bytes] = {}

    def ask(self, datagram: bytes) -> client.Message:
        """Sends it as it is, once. Returns the answer, or raises Refused."""
        self.recorded[datagram[3]] = datagram
        super().send_datagram(datagram)
        while (answer := self._next_message(clock.now() + HANG_SECONDS)) is not None:
            if answer.encode()[48:64] != datagram[48:64]:
                self._received.append(answer)
            elif answer.error:
                raise client.Refused(*answer.error)
            else:
                return answer
        raise TimeoutError("the router does not answer")

    def control(self, kind: int, payload: bytes) -> client.Message:
        return client.Message(client.ROUTER_ID, self.id, payload, kind,
                              conversation=self._conversation, message=self._next(),
                              flags=self.request_flags)

    def request(self, kind: int, payload: bytes, timeout: float = 0,
                tries: int = 0) -> client.Message:
        if kind not in (client.REGISTER, client.DEREGISTER):
            return self.ask(self.tagged(self.control(kind, payload)))
        return clock.wait_until(lambda: self._prove(kind, payload), HANG_SECONDS,
                                "the router has checked its secrets", 0.05)

    def _prove(self, kind: int, payload: bytes) -> client.Message | None:
        """None: the router has just started, and accepts no token yet."""
        given = dict(client.decode_tlvs(self.ask(self.control(HELLO, bytes(60)).encode()).payload))
        tlvs, key = client.decode_tlvs(payload), given[44][-16:]
        if 45 in given:
            tlvs.append((45, public_bytes(self.exchange)))
            shared = self.exchange.exchange(X25519PublicKey.from_public_bytes(given[45]))
            key = hmac.digest(shared, b"posthaste session" + self.id.bytes, "sha256")[:16]
        request = self.control(kind, client.encode_tlvs(tlvs))
        try:
            answer = self.ask(self.prover.prove(request, given[44]))
        except client.Refused as refused:
            if "checks its secrets" in refused.detail:
                return None
            raise
        assert answer.type == client.ACK, answer
        self.session_key, self.tags_messages = key, 45 in given
        return answer

    def tagged(self, message: client.Message) -> bytes:
        blank = dataclasses.replace(message, tlvs=[(4, bytes(8)), *message.tlvs]).encode()
        tag = run("openssl", "mac", "-binary", "-macopt", "size:8", "-macopt",
                  f"hexkey:{self.session_key.hex()}", "SIPHASH", input=blank, text=False).stdout
        return blank[:66] + tag + blank[74:]

    def send_datagram(self, data: bytes) -> None:
        data = self.tagged(client.Message.decode(data)) if self.tags_messages else data
        self.recorded[data[3]] = data
        super().send_datagram(data)


def keyed(plain: client.Agent, prover: Prover, key_id: bool = False) -> KeyedAgent:
    """An agent with a key on the socket of one without."""
    return KeyedAgent(str(plain.router[0]), plain.socket, prover, None if key_id else plain.id)


def keyed_at(cluster: Cluster, number: int, before: KeyedAgent | None = None,
             **options: Any) -> KeyedAgent:
    """A registered agent at a router: a new one, or one with the id and key of `before`."""
    made = keyed(cluster.unregistered(number, before.id if before else None),
                 before.prover if before else Prover())
    made.register(**options)
    return made
