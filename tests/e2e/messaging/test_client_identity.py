# SPDX-License-Identifier: BSD-3-Clause
"""Keys, secrets and tags of the Python package and the C library, through a real router."""
import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import uuid
from typing import Any

import pytest

import harness
import posthaste
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS
from posthaste_client import encode_tlvs
from proofs import ROUTER_PUBLIC, check_tag, key_id, openssl
from testkit.agents.driver import Agent
from testkit.hosts import CLIENT, TwoHosts
from testkit.tshark import DISSECTOR, read_fields

COMMAND = sys.executable, "-m", "posthaste"
FIXED_ID = "10000000-0000-4000-8000-0000000000aa"
OLD_SECRET, NEW_SECRET = b"old-" * 8, b"new#" * 64
PATIENCE = HANG_SECONDS


@pytest.fixture(name="language", params=["python", "c"])
def language_of_the_client(request: pytest.FixtureRequest) -> str:
    return request.param


def other(language: str) -> str:
    return "c" if language == "python" else "python"


def write(path: pathlib.Path, content: bytes, mode: int = 0o600) -> pathlib.Path:
    path.write_bytes(content)
    path.chmod(mode)
    return path


def configure(hosts: TwoHosts, secrets: pathlib.Path | None = None, **keys: str) -> None:
    """Starts the router anew, with these keys for both ports."""
    tenant = [("tenant blue", {"secret_file": secrets})] if secrets else []
    assert hosts.router.stop() == 0
    hosts.router.configure([*hosts.router.sections, ("port edge0", keys), ("port edge1", keys),
                            *tenant])
    hosts.router.start()


@pytest.mark.parametrize("tags", [pytest.param({}, id="plain", marks=pytest.mark.slow),
                                  pytest.param({"source_check": "tag"}, id="tags")])
@pytest.mark.parametrize("identity", [pytest.param("open", marks=pytest.mark.slow), "token", "key"])
def test_both_clients_exchange_messages_of_all_sizes_and_deregister(
        hosts: TwoHosts, tmp_path: pathlib.Path, identity: str, tags: dict[str, str]) -> None:
    secret = {"secret_file": write(tmp_path / "secret", OLD_SECRET)} if identity == "token" else {}
    configure(hosts, secret.get("secret_file"), identity=identity, **tags)
    # So many capabilities need several registers.
    names = {language: [f"{language}/{number:080}" for number in range(30)]
             for language in ("python", "c")}
    agents = {language: Agent(hosts, host, language, capabilities=names[language],
                              key_file=tmp_path / f"{language}.pem",
                              **secret).registered() for host, language in zip("ab", names)}
    for language, agent in agents.items():
        for size in (0, 1_372, 1_373, 1_388, 1_392, 1_393, 1_408, 2**20):
            assert agent.reaches(agents[other(language)].id, size), size
        for name in names[other(language)][::29]:
            hosts.await_capability(name)
            assert agent.reaches(name)
    assert hosts.router.drops("bad_tag") == hosts.router.drops("ip_fragment") == 0
    for agent in agents.values():
        agent.close()
    assert hosts.router.agents() == {}


@pytest.mark.timed
@pytest.mark.parametrize("host", ["a", "b"], ids=["same host", "other host"])
@pytest.mark.parametrize("options", [{}, {"id": FIXED_ID}], ids=["key id", "fixed id"])
def test_the_key_moves_an_id_while_the_old_process_lives(
        hosts: TwoHosts, tmp_path: pathlib.Path, language: str, host: str,
        options: dict[str, str]) -> None:
    """If the router stalls, the old process registers again, and so takes the id back."""
    key = tmp_path / "key.pem"
    old = Agent(hosts, "a", language, key_file=key, **options).registered()
    assert [*tmp_path.iterdir()] == [key] and key.stat().st_mode & 0o777 == 0o600
    new = Agent(hosts, host, other(language), key_file=key, **options).registered()
    assert new.id == old.id
    wait_until(lambda: old.said.qsize() or new.said.qsize(), PATIENCE, "the end of either")
    assert new.said.empty(), f"the new process says {new.said.get()}"
    old.expect("taken")
    old.close()
    assert Agent(hosts, "a", language).registered().reaches(new.id)


@pytest.mark.slow
def test_a_default_id_can_be_kept_for_a_later_run(hosts: TwoHosts, language: str) -> None:
    first = Agent(hosts, "a", language).registered()
    first.close()
    assert Agent(hosts, "b", language, id=first.id).registered().id == first.id


@pytest.mark.timed
@pytest.mark.parametrize("host", ["a", "b"], ids=["same host", "other host"])
def test_a_clone_without_the_key_is_refused_and_the_holder_is_told(
        hosts: TwoHosts, language: str, host: str) -> None:
    holder = Agent(hosts, "a", language, id=FIXED_ID).registered()
    assert "id in use" in Agent(hosts, host, language, id=FIXED_ID).failure("IdInUse")
    assert {"a": "10.61.0.2", "b": "10.61.1.2"}[host] in " ".join(holder.expect("conflict"))
    assert Agent(hosts, "b", language).registered().reaches(FIXED_ID)


@pytest.mark.parametrize("end", [
    pytest.param(signal.SIGKILL, id="killed", marks=pytest.mark.slow),
    pytest.param(signal.SIGSTOP, id="silent", marks=pytest.mark.timed)])
def test_a_fixed_id_passes_to_a_new_key_when_its_holder_is_gone(
        hosts: TwoHosts, language: str, end: int) -> None:
    old = Agent(hosts, "a", language, id=FIXED_ID).registered()
    old.process.send_signal(end)
    Agent(hosts, "a", language, id=FIXED_ID).registered()
    old.process.kill()
    assert Agent(hosts, "b", language).registered().reaches(FIXED_ID)


@pytest.mark.slow
def test_a_port_refuses_an_agent_without_the_proof_that_it_asks_for(
        hosts: TwoHosts, tmp_path: pathlib.Path, language: str) -> None:
    configure(hosts, identity="key")
    assert "key" in Agent(hosts, "a", language, id=FIXED_ID).failure("Refused")
    configure(hosts, write(tmp_path / "router", OLD_SECRET), identity="token")
    for options in ({}, {"secret_file": write(tmp_path / "agent", NEW_SECRET)}):
        reason = Agent(hosts, "a", language, **options).failure("Refused")
        assert "token" in reason or "secret" in reason
    assert hosts.router.agents() == {}


@pytest.mark.slow
def test_running_agents_follow_a_new_secret_and_keep_it_without_the_file(
        hosts: TwoHosts, tmp_path: pathlib.Path) -> None:
    at_router, at_agents = (write(tmp_path / name, OLD_SECRET) for name in ("router", "agents"))
    configure(hosts, at_router, identity="token", source_check="tag")
    one = Agent(hosts, "a", "python", secret_file=at_agents).registered()
    two = Agent(hosts, "b", "c", secret_file=at_agents).registered()
    windows = b"\xef\xbb\xbf# blue\r\n\r\n  %s\t\r\n%s\r\n" % (NEW_SECRET, OLD_SECRET)
    for path, content in ((at_router, windows), (at_agents, windows), (at_router, NEW_SECRET)):
        write(path, content)
        hosts.router.command("reload")
        assert one.reaches(two.id)
    for _ in range(2):  # only a new register gives a new router the key for the tags
        configure(hosts)
        wait_until(lambda: len(hosts.router.agents()) == 2, what="both have registered")
        assert one.reaches(two.id)
        at_agents.unlink(missing_ok=True)


@pytest.mark.slow
@pytest.mark.parametrize("store", [False, True], ids=["without a store", "with a store"])
def test_a_request_survives_a_restart_of_a_router_with_tags(hosts: TwoHosts, language: str,
                                                            store: bool) -> None:
    if store:
        hosts.router.sections.append(("store", {"path": hosts.router.folder / "store.db"}))
    configure(hosts, source_check="tag")
    asker = Agent(hosts, "a", language).registered()
    echo = Agent(hosts, "b", other(language)).registered()
    assert hosts.router.stop() == 0
    asker.ask(echo.id, 100_000)
    # The asker comes back second: a request to an unknown agent would fail.
    asker.process.send_signal(signal.SIGSTOP)
    hosts.router.start()
    wait_until(hosts.router.agents, PATIENCE, "the other agent has registered")
    asker.process.send_signal(signal.SIGCONT)
    assert asker.is_echoed()


def test_a_key_of_openssl_has_the_same_id_everywhere(hosts: TwoHosts,
                                                     tmp_path: pathlib.Path) -> None:
    pem = openssl("genpkey -algorithm ed25519")
    wanted = uuid.UUID(bytes=key_id(openssl("pkey -in key -pubout -outform DER", key=pem)[-32:]))
    key = write(tmp_path / "key.pem", b"\xef\xbb\xbf" + pem.replace(b"\n", b"\r\n"), 0o640)
    assert posthaste.key_id(key) == wanted
    assert hosts.run("a", *COMMAND, "--key-file", key, "id") == f"{wanted}\n"
    assert Agent(hosts, "a", "c", key_file=key).registered().id == str(wanted)


def test_a_new_key_file_is_what_openssl_would_write(hosts: TwoHosts,
                                                    tmp_path: pathlib.Path) -> None:
    made = hosts.run("a", *COMMAND, "--key-file", tmp_path / "key", "id")
    pem = (tmp_path / "key").read_bytes()
    assert openssl("pkey -in key", key=pem) == pem
    public_key = openssl("pkey -in key -pubout -outform DER", key=pem)[-32:]
    assert made == f"{uuid.UUID(bytes=key_id(public_key))}\n"


@pytest.mark.slow
def test_processes_that_create_a_key_file_at_once_get_the_same_key(hosts: TwoHosts,
                                                                   tmp_path: pathlib.Path) -> None:
    processes = [hosts.start("a", *COMMAND, "id", "--key-file", tmp_path / "key") for _ in range(4)]
    assert {process.communicate(timeout=PATIENCE)[0] for process in processes} == {
        f"{posthaste.key_id(tmp_path / 'key')}\n"}


@pytest.mark.slow
def test_a_key_file_gives_the_same_id_with_each_kind_of_line_end(
        hosts: TwoHosts, tmp_path: pathlib.Path, language: str) -> None:
    expected = posthaste.key_id(path := tmp_path / "key")
    text = path.read_bytes()
    for end in (b"\r", b"\r\n"):
        agent = Agent(hosts, "a", language, key_file=write(path, text.replace(b"\n", end)))
        assert str(agent.registered().id) == str(expected)
        agent.close()


@pytest.mark.slow
def test_an_unusable_file_or_id_is_refused_with_the_cause(
        hosts: TwoHosts, tmp_path: pathlib.Path, language: str) -> None:
    def cause(**options: Any) -> str:
        return Agent(hosts, "a", language, **options).failure("IdentityError")

    path = tmp_path / "file"
    assert cause(secret_file=path) == f"{path}: No such file or directory"
    assert "cannot create it" in cause(key_file=path / "key")
    for option in ("key_file", "secret_file"):
        assert "other users have access" in cause(**{option: write(path, OLD_SECRET, 0o604)})
    for content in (b"", openssl("genpkey -algorithm x25519"),
                    openssl("genpkey -algorithm ed25519 -aes128 -pass pass:word")):
        assert "not an Ed25519 private key" in cause(key_file=write(path, content))
        assert path.read_bytes() == content
    assert "has no secret" in cause(secret_file=write(path, b"# nothing\n\n"))
    for secret in (OLD_SECRET[1:], NEW_SECRET + b"x", OLD_SECRET + b" x", OLD_SECRET + b"\xe4"):
        assert cause(secret_file=write(path, b"\n" + secret)) == \
            f"{path}: line 2: a secret has 32 to 256 printable ASCII characters without spaces"
    os.mkfifo(tmp_path / "pipe", 0o600)
    assert "not a regular file" in cause(secret_file=tmp_path / "pipe")
    assert "needs its key file" in cause(id=uuid.UUID(bytes=key_id(bytes(32))))


@pytest.mark.timed
@pytest.mark.smoke
def test_the_command_tells_both_ends_of_a_conflict(hosts: TwoHosts, tmp_path: pathlib.Path) -> None:
    secret = write(tmp_path / "secret", OLD_SECRET)
    configure(hosts, secret, identity="token")
    listen = *COMMAND, "--router", "ROUTER", "--id", FIXED_ID, "--secret-file", secret, "listen"
    holder = hosts.start("a", *listen, stderr=subprocess.STDOUT)
    assert json.loads(holder.stdout.readline()) == {"registered": FIXED_ID}
    clone = hosts.start("b", *listen, stderr=subprocess.PIPE)
    assert "id in use" in clone.communicate(timeout=PATIENCE)[1] and clone.returncode == 1
    assert f"conflict for the id {FIXED_ID}" in holder.stdout.readline()


WITHOUT_LIBCRYPTO = """
import posthaste, sys
posthaste.crypto.LIBRARIES = ("libmissing.so",)
with posthaste.blocking.Agent(sys.argv[1]) as agent:
    print(agent.id.version, agent.request(sys.argv[2], b"x").data)
try:
    posthaste.Agent(sys.argv[1], key_file=sys.argv[3])
except posthaste.IdentityError as error:
    print(error)
"""


@pytest.mark.slow
def test_python_works_without_libcrypto_unless_a_file_is_named(hosts: TwoHosts,
                                                               tmp_path: pathlib.Path) -> None:
    echo = Agent(hosts, "b", "c").registered()
    assert hosts.run("a", sys.executable, "-c", WITHOUT_LIBCRYPTO, "ROUTER", echo.id,
                     tmp_path / "key") == \
        "4 b'x'\nkeys and secrets need OpenSSL's libcrypto, version 3 or later\n"


@pytest.mark.timed
def test_python_tags_messages_for_the_old_router_until_the_new_one_acknowledges() -> None:
    adapter = [sys.executable, str(CLIENT / "conformance/adapter.py")]
    with contextlib.closing(harness.Bench(adapter)) as bench:
        old = bench.admit(ROUTER_PUBLIC)
        bench.refuse(bench.heartbeat(old), 9)  # draining
        new = bench.challenge()
        bench.tell(b"request some/name 1")
        during = bench.expect("a request", lambda frame: frame.type == harness.MESSAGE)
        assert bench.router is bench.sockets[0]
        bench.acknowledge(new)
        after = bench.expect("the request at the new router", lambda frame:
                             frame.ids == during.ids and bench.router is bench.sockets[1])
    check_tag(during, old)
    assert not after.tlvs


@pytest.mark.slow
def test_the_dissector_shows_proofs_and_reasons(tmp_path: pathlib.Path) -> None:
    tlvs = (43, b"k" * 32), (44, b"c" * 24), (45, b"x" * 32), (46, b"i" * 8 + b"t" * 16), \
        (47, b"s" * 64), (5, b"\7id in use")
    frame = harness.Frame(harness.REGISTER, tlvs=((4, b"h" * 8),), data=encode_tlvs(tlvs))
    capture = tmp_path / "register.pcap"
    subprocess.run(["text2pcap", "-q", "-u", "1024,4747", "-", capture], text=True, check=True,
                   input=f"000000 {frame.encode().hex(' ')}\n")
    wanted = {"tag": "68" * 8, "public_key": "6b" * 32, "cookie": "63" * 24,
              "exchange_key": "78" * 32, "secret_id": "69" * 8, "token_tag": "74" * 16,
              "signature": "73" * 64, "text": "id in use"}
    assert read_fields(capture.read_bytes(), [f"posthaste.tlv.{name}" for name in wanted],
                       dissector=DISSECTOR) == [[*wanted.values()]]
