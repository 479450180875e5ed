#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""Runs a build of this checkout, and saves the files that it writes. Needs root and Node.js."""
import argparse
import base64
import hashlib
import hmac
import json
import math
import os
import pathlib
import shutil
import sys
import tempfile
import uuid
from typing import Any

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

if __name__ == "__main__":
    sys.path[:1] = [str(pathlib.Path(__file__).resolve().parents[2] / folder)
                    for folder in ("tests", "tools")]

from lab import clock
from lab.keyed import Prover, keyed, public_bytes, write_secrets
from lab.laboratory import ROOT, Laboratory, PatientAgent, client, program
from lab.namespaces import run, wait_until
from testkit.steady_cluster import steady_cluster

MAC = "02:00:00:00:01:02"  # of the agents' host
HOST, HOST6 = "10.1.1.2", "fd00:1:1::2"
EDGE, SECOND_EDGE, VIRTUAL, EDGE6 = "10.1.1.1", "10.1.1.5", "10.1.1.254", "fd00:1:1::1"
CLUSTER_KEYS = [bytes(range(size, 2 * size)) for size in (24, 32, 16)]  # the primary first
SECRETS = {"shop": ["sample-secret-shop-1" * 2, "sample-secret-shop-2" * 2],
           "billing": ["sample-secret-billing" * 2]}
CLOCK_SLACK_MS = 50  # a router reads its clock once per cycle

# By number: the arguments of Recording.register().
AGENTS: dict[int, dict[str, Any]] = {
    1: {},
    2: {"name": "Bücher & more", "state": "draining", "epoch": 4_000_000_000, "multi": True,
        "capabilities": ["mail/sort", "vision/ocr@800*20"],
        "patterns": [("glob", "mail/*"), ("regex", "^vision/v[0-9]+$", 7, 300)]},
    3: {"name": "IPv6", "state": "stopped", "to": EDGE6},
    4: {"name": "long " * 50 + "name", "capabilities": [f"many/{n}@{n + 1}" for n in range(12)]},
    5: {"name": "extended, without a key", "extended": True},
    6: {"name": "key id", "secret": "", "key_id": True},
    7: {"name": "second secret", "secret": SECRETS["shop"][1], "to": EDGE6, "epoch": 3,
        "capabilities": ["shop/cart"]},
    8: {"name": "other tenant", "secret": SECRETS["billing"][0]},
    9: {"name": "moved", "secret": "", "moves": 1},
    10: {"name": "second address", "to": SECOND_EDGE},
    11: {"name": "virtual IP", "to": VIRTUAL},
    12: {"name": "left after the backup", "secret": SECRETS["shop"][0]},
    13: {"name": "came after the backup", "secret": SECRETS["shop"][0],
         "capabilities": ["shop/cart*5"]},
}
LEAVING, LATE = 12, 13

# Prints the private key. Node.js runs the TypeScript source, but cannot run the enum in errors.ts.
NODE_KEY = """
import { registerHooks } from "node:module";
const errors = "data:text/javascript,export const IdentityError = Error, textOf = String";
registerHooks({ resolve: (name, _, next) => next(name === "./errors.js" ? errors : name) });
const { readKeyFile } = await import(process.argv[1]);
console.log(Buffer.from(readKeyFile(process.argv[2])).toString("hex"));
"""


def prover_of(private_key: bytes, secret: str = "") -> Prover:
    """The key, with the fingerprint and id that routing/identity-protocol.md derives from it."""
    prover = Prover(secret)
    prover.key = Ed25519PrivateKey.from_private_bytes(private_key)
    prover.public = public_bytes(prover.key)
    prover.fingerprint = hashlib.sha256(prover.public).digest()[:16]
    marked = bytearray(b"\x50\x48" + prover.fingerprint[2:])
    marked[6], marked[8] = 0x80 | marked[6] & 15, 0x80 | marked[8] & 63
    prover.key_id = uuid.UUID(bytes=bytes(marked))
    return prover


def key_text(key: bytes) -> str:
    return base64.b64encode(key).decode()


class Recording:
    """One run of two routers. The files of router 1 go to `output`, and what they must contain
    goes to `expected`."""

    def __init__(self, lab: Laboratory, output: pathlib.Path, expected: dict[str, Any]) -> None:
        self.lab, self.output, self.expected = lab, output, expected
        self.cluster = steady_cluster(lab, 2)
        self.router, self.host = self.cluster.routers[1], self.cluster.hosts[1]
        self.agents: dict[int, PatientAgent] = {}
        self.host.ip("link", "set", "eth0", "address", MAC)
        self.host.address("eth0", f"{HOST6}/64")
        for router in self.cluster.routers.values():
            folder = router.folder
            keyring = write_secrets(folder / "keyring", key_text(CLUSTER_KEYS[1]))
            router.configure([*router.sections, ("cluster", {"keyring": keyring}), *(
                (f"tenant {name}", {"secret_file": write_secrets(folder / f"{name}.secret", *own)})
                for name, own in SECRETS.items())])
        self.router.configure([*self.router.sections, ("port edge1", {
            "addresses": [f"{EDGE}/24", f"{SECOND_EDGE}/24", f"{EDGE6}/64"],
            "regex_patterns": True, "shared_address": VIRTUAL, "shared_address_id": 7})])

    def start(self) -> None:
        self.cluster.start()
        wait_until(lambda: self.router.command("show", "shared-addresses")[0]["state"] == "master")
        for number in sorted(AGENTS.keys() - {LATE}):
            self.register(number, **AGENTS[number])

    def register(self, number: int, *, to: str = EDGE, secret: str | None = None,
                 key_id: bool = False, extended: bool = False, moves: int = 0,
                 **options: Any) -> None:
        """`to`: the router's address. `secret`: None for an agent without a key."""
        address = HOST6 if ":" in to else HOST
        udp_port, lease_ms = 40_000 + number, 600_000 + number
        agent = PatientAgent(to, uuid.uuid5(client.NAMESPACE, f"stored/{number}"),
                             sock=self.host.udp(address, udp_port))
        self.lab.closing.append(agent)
        prover = prover_of(bytes([number]) * 32, secret or "")
        if secret is not None:
            agent = keyed(agent, prover, key_id)
        if moves:
            keyed(self.cluster.unregistered(2, agent.id), prover).register(lease_ms=lease_ms)
            self.cluster.await_route(agent.id, 2)
        agent.request_flags = client.EXTENDED if extended else 0
        assert agent.register(lease_ms=lease_ms, **options) == lease_ms
        self.agents[number] = agent
        shown = self.router.command("show", "agent", agent.id)
        self.expected["agents"][str(agent.id)] = {
            "agent": str(agent.id), "port": "edge1", "router_address": to, "address": address,
            "mac": MAC, "udp_port": udp_port, "state": options.get("state", "running"),
            "multi": options.get("multi", False), "epoch": options.get("epoch", 0),
            "moves": moves + 1,  # a claim's count starts at 1
            "lease_ms": lease_ms, "name": options.get("name", ""),
            "offers": sorted(shown["capabilities"] + shown["patterns"]),
            "fingerprint": "" if secret is None else prover.fingerprint.hex(),
            "tenant": next((name for name, own in SECRETS.items() if secret in own), ""),
            "secret_id": hmac.digest(secret.encode(), b"posthaste secret id", "sha256")[:8].hex()
            if secret else "",
            "keyless_extended": extended}

    def session_start(self, agent: uuid.UUID) -> list[int]:
        """The earliest and latest Unix time, in ms, that agree with `show claims`."""
        self.cluster.await_route(agent, 1)
        before = clock.unix_time() * 1000
        claims = self.router.command("show", "claims", agent)["claims"]
        after = clock.unix_time() * 1000
        claim = next(claim for claim in claims if claim["router"] == self.router.name)
        assert claim["mobility"] == self.expected["agents"][str(agent)]["moves"], claim
        age = claim["attached_ms"]
        return [math.floor(before) - age - CLOCK_SLACK_MS, math.ceil(after) - age + CLOCK_SLACK_MS]

    def expect_agents_in(self, file: str) -> None:
        self.expected["since_ms"][file] = {str(agent.id): self.session_start(agent.id)
                                           for agent in self.agents.values()}

    def await_written(self) -> None:
        def is_written() -> bool:
            store = self.router.command("show", "store")
            return store["queued"] == store["pending"] == 0
        wait_until(is_written)

    def save(self, name: str, saved_name: str = "") -> None:
        shutil.copyfile(self.router.folder / name, self.output / (saved_name or name))

    def record_keyring(self) -> None:
        for verb, key in (("install", 2), ("install", 0), ("use", 0)):
            self.router.command("cluster", "keys", verb, key_text(CLUSTER_KEYS[key]))
        keyring = self.router.folder / "keyring"
        texts = [key_text(key) for key in CLUSTER_KEYS]
        wait_until(lambda: keyring.read_text().split()[-len(texts):] == texts)
        self.save("keyring")
        self.expected["cluster_keys"] = [key.hex() for key in CLUSTER_KEYS]

    def record_backup(self) -> None:
        self.expect_agents_in("backup.tar")
        self.await_written()
        run(program(self.lab.build, "posthastectl"), "--socket", self.router.socket, "backup",
            self.output / "backup.tar")

    def record_store(self) -> None:
        """The backup moves the agents into the main file. Later changes are only in the WAL."""
        router = self.router
        router.configure([*router.sections, ("store", {"path": router.folder / "store.db"})])
        self.start()
        self.record_keyring()
        self.record_backup()
        self.agents.pop(LEAVING).deregister()
        self.register(LATE, **AGENTS[LATE])
        self.expect_agents_in("store.db")
        self.await_written()
        self.expected["generation"] = router.command("show", "store")["generation"]
        router.kill()
        self.save("store.db")
        self.save("store.db-wal")
        (self.output / "router.ini").write_text(
            router.ini.read_text().replace(str(router.folder), "/var/lib/posthaste"))

    def record_kept_agents(self, file: str) -> None:
        self.start()
        self.expect_agents_in(file)
        assert self.router.stop() == 0
        self.save(f"{self.router.name}.agents", file)


def record_key_files(clients: pathlib.Path, library: pathlib.Path,
                     output: pathlib.Path) -> dict[str, str]:
    """Returns the id of each key. Python, the link and the commands use the C library's file."""
    of_c = run(sys.executable, "-B", "-c", "import posthaste; print(posthaste.key_id('c.pem'))",
               cwd=output, env={**os.environ, "PYTHONPATH": clients, "POSTHASTE_LIBRARY": library})
    of_node = run("node", "--input-type=module", "--eval", NODE_KEY,
                  clients / "javascript/src/node_identity.ts", output / "node.pem")
    return {"c.pem": of_c.stdout.strip(),
            "node.pem": str(prover_of(bytes.fromhex(of_node.stdout)).key_id)}


def json_text(expected: dict[str, Any]) -> str:
    """JSON with one line for each agent and file."""
    def member(name: str, value: object, depth: int) -> str:
        text = json.dumps(value, ensure_ascii=False)
        if isinstance(value, dict) and depth == 1:
            text = "{\n" + ",\n".join(member(*each, 2) for each in value.items()) + "\n  }"
        return f'{"  " * depth}"{name}": {text}'
    return "{\n" + ",\n".join(member(*each, 1) for each in expected.items()) + "\n}\n"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path, help="a build folder, such as build-release")
    parser.add_argument("folder", type=pathlib.Path, help="a new folder: tests/stored/RELEASE")
    options = parser.parse_args()
    if options.folder.exists():
        parser.error(f"{options.folder} exists; the samples of a release never change")
    build = options.build.resolve()
    with tempfile.TemporaryDirectory() as temporary:
        output = pathlib.Path(temporary)
        key_ids = record_key_files(ROOT / "tools/client",
                                   build / "tools/client/c/libposthaste.so", output)
        expected: dict[str, Any] = {"key_ids": key_ids, "agents": {}, "since_ms": {}}
        with Laboratory(build, idle_sleep_us=1_000) as lab:
            Recording(lab, output, expected).record_store()
        with Laboratory(build, idle_sleep_us=1_000) as lab:
            Recording(lab, output, expected).record_kept_agents("stream.agents")
        (output / "expected.json").write_text(json_text(expected), encoding="utf-8")
        options.folder.mkdir()
        for file in output.iterdir():
            shutil.copyfile(file, options.folder / file.name)


if __name__ == "__main__":
    main()
