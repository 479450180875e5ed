# SPDX-License-Identifier: BSD-3-Clause
"""What outlives the process: agents that were told they are registered."""
import pathlib
import random
import signal
import threading
import uuid

import pytest

from lab import clock
from lab.laboratory import TwoRouters, client
from lab.namespaces import run, wait_until
from lab.router import AdminError
from lab.timing import HANG_SECONDS
from testkit.loop_disk import LoopDisk, fill

pytestmark = pytest.mark.namespaces  # each test mounts a disk


@pytest.fixture(name="folder")
def store_folder(lab):
    """A small disk of its own."""
    folder = lab.folder / "disk"
    folder.mkdir()
    run("mount", "-t", "tmpfs", "-o", "size=2m", "tmpfs", folder)
    yield folder
    wrong = lab.settle()
    statuses = lab.stop()
    run("umount", folder)
    assert not wrong, "\n".join(wrong)
    assert not any(statuses.values()), statuses


def stored(network, path, edge_order=(0, 1), **keys):
    """The sections of west with a store; the edge ports in that order."""
    sections = network.sections("west", extra=[("store", {"path": path, **keys})])
    edges = [sections[index] for index in edge_order]
    return [*edges, *sections[2:]]


@pytest.fixture(name="network")
def network_with_a_store(lab, folder):
    network = TwoRouters(lab)
    network.west.configure(stored(network, folder / "store.db"))
    return network.start()


def attached(router):
    """All agents by UUID, with all there is to know of each."""
    agents = router.command("show", "agents", limit=1000)
    assert agents["total"] == len(agents["agents"])
    return {agent["agent"]: agent for agent in agents["agents"]}


def test_agents_are_reached_after_kill_9_though_they_say_nothing(network, folder, v6):
    here = network.registered("a1", v6, capabilities=["mail/sort"], lease_ms=600_000)
    before = network.west.command("show", "agent", here.id)
    network.west.kill()
    # The ports stand in another order now.
    network.west.configure(stored(network, folder / "store.db", edge_order=(1, 0)))
    network.west.start()
    after = network.west.command("show", "agent", here.id)
    for key in ("port", "address", "udp_port", "mac", "state", "capabilities", "name", "origin"):
        assert after[key] == before[key], key
    assert 600_000 - 1_000 * HANG_SECONDS < after["expires_in_ms"] <= 600_000
    sender = network.registered("a2", v6)
    sender.send(here.id, b"still there?")
    assert here.receive(5.0).payload == b"still there?"
    sender.call("mail/sort", b"and found")
    assert here.receive(5.0).payload == b"and found"
    here.heartbeat()


@pytest.mark.slow
def test_every_acknowledged_registration_survives_kill_9_at_any_moment(network):
    seed = random.randrange(2**32)
    print("seed", seed)
    chance = random.Random(seed)
    acknowledged, gone = {}, set()
    socket = network.spaces["a1"].udp(network.address("a1"))
    for _ in range(5):
        ended = threading.Event()

        def register():
            while not ended.is_set():
                agent = client.Agent(network.gateway("a1"), uuid.uuid4(), sock=socket)
                name = f"agent {len(acknowledged)}"
                try:
                    agent.register(name=name, lease_ms=3_600_000, timeout=0.5, tries=1)
                    acknowledged[str(agent.id)] = name
                    if len(acknowledged) % 5 == 0:
                        known = str(agent.id)
                        agent.deregister(timeout=0.5, tries=1)
                        gone.add(known)
                except TimeoutError:
                    # Whether it was registered, or gone, nobody was told.
                    acknowledged.pop(str(agent.id), None)
        worker = threading.Thread(target=register)
        worker.start()
        wanted = len(acknowledged) + chance.randrange(1, 60)
        wait_until(lambda: len(acknowledged) >= wanted, what="registrations")
        network.west.kill()
        ended.set()
        worker.join()
        network.west.start()
        there = attached(network.west)
        for agent, name in acknowledged.items():
            if agent not in gone:
                assert there[agent]["name"] == name
        assert not gone & there.keys()
    assert len(acknowledged) >= 5 and gone


def test_what_operators_were_told_of_agents_survives_kill_9(network, folder):
    assert network.west.stop() == 0
    # So long after a change it is written.
    network.west.configure(stored(network, folder / "store.db", commit_ms=300))
    network.west.start()
    removed, drained = network.registered("a1"), network.registered("a2")
    network.west.command("agent", "drain", drained.id)
    network.west.command("agent", "remove", removed.id)
    network.west.kill()
    network.west.start()
    there = attached(network.west)
    assert set(there) == {str(drained.id)}
    assert there[str(drained.id)]["state"] == "draining"


@pytest.mark.slow
def use_up_the_last_block(network, folder):
    """Otherwise a small change still fits into the WAL's last block when the disk is full."""
    frame_bytes = 24 + 1024
    while -(folder / "store.db-wal").stat().st_size % 4096 >= frame_bytes:
        network.agent("a1", agent=uuid.uuid4()).register(lease_ms=600_000)


def test_the_start_on_a_full_disk_costs_new_registrations_only(network, folder):
    here, sender = network.registered("a1", lease_ms=60_000), network.registered("a2")
    use_up_the_last_block(network, folder)
    network.west.kill()
    fill(folder / "filler")
    network.west.start()
    sender.send(here.id, b"goes on")
    assert here.receive(2.0).payload == b"goes on"
    stranger = network.agent("a1", agent=uuid.uuid4())
    with pytest.raises(client.Refused, match="overloaded"):
        stranger.register()
    (folder / "filler").unlink()
    stranger.register_once_taken()


@pytest.mark.slow
def test_the_agent_that_finds_the_disk_full_is_told(network, folder):
    use_up_the_last_block(network, folder)
    fill(folder / "filler")
    with pytest.raises(client.Refused, match="overloaded"):
        network.agent("a1", agent=uuid.uuid4()).register(timeout=6.0)
    (folder / "filler").unlink()


def test_a_full_disk_refuses_registrations_and_nothing_else(network, folder):
    here, sender = network.registered("a1", lease_ms=60_000), network.registered("a2")
    filler = folder / "filler"

    def disk_is_full():
        fill(filler)
        stranger = network.agent("a1", agent=uuid.uuid4())
        try:
            stranger.register(name="one too many", timeout=1.0)
        except (client.Refused, TimeoutError) as error:
            return error if isinstance(error, client.Refused) else None
        return None
    refused = wait_until(disk_is_full, what="refusal of a registration")
    assert client.error_name(refused.code) == "overloaded" and "store" in refused.detail
    network.west.await_logged("registrations are refused")
    here.register(name="a1", lease_ms=60_000)  # as it is on the disk
    sender.send(here.id, b"goes on")
    assert here.receive(2.0).payload == b"goes on"
    with pytest.raises(client.Refused, match="overloaded"):
        here.register(name="another name", lease_ms=60_000)
    with pytest.raises(client.Refused, match="overloaded"):
        here.deregister()
    for word in ("drain", "remove"):
        with pytest.raises(AdminError, match="nothing was changed"):
            network.west.command("agent", word, here.id)
    assert attached(network.west)[str(here.id)]["state"] == "running"
    filler.unlink()
    here.register_once_taken(name="another name", lease_ms=60_000)
    network.west.kill()
    network.west.start()
    assert attached(network.west)[str(here.id)]["name"] == "another name"


def test_agents_whose_port_is_gone_are_left_out(network, folder):
    here, there = network.registered("a1"), network.registered("a2")
    assert network.west.stop() == 0
    sections = stored(network, folder / "store.db")
    network.west.configure(sections[1:])
    network.west.start()
    assert set(attached(network.west)) == {str(there.id)}
    network.west.await_logged("1 agents not loaded")
    assert str(here.id) not in attached(network.west)


def test_a_damaged_store_ends_the_start_with_its_name(network, folder):
    assert network.west.stop() == 0
    path = folder / "store.db"
    path.write_bytes(b"no database at all" * 100)
    done = network.west.run()
    assert done.returncode == 1, done
    assert str(path) in done.stderr and "move the file away" in done.stderr, done.stderr
    assert path.read_bytes() == b"no database at all" * 100


def told(agent):
    """Registers the agent; None if it was accepted, otherwise the error's name."""
    try:
        agent.register(lease_ms=60_000)
    except client.Refused as refused:
        return client.error_name(refused.code)
    except TimeoutError:
        return "nothing"
    return None


@pytest.mark.slow
def test_the_start_on_a_read_only_disk_costs_new_registrations_only(network, folder):
    here, sender = network.registered("a1", lease_ms=60_000), network.registered("a2")
    network.west.kill()
    run("mount", "-o", "remount,ro", folder)
    network.west.start()
    network.west.await_logged("the file system is read-only")
    sender.send(here.id, b"goes on")
    assert here.receive(2.0).payload == b"goes on"
    stranger = network.agent("a1", agent=uuid.uuid4())
    assert told(stranger) == "overloaded"
    # The router has the mounts of a namespace of its own, as in many services.
    run("nsenter", "-m", "-t", network.west.launched().pid, "mount", "-o", "remount,rw", folder)
    wait_until(lambda: told(stranger) is None, what="a registration that is taken")
    network.west.kill()
    network.west.start()
    assert {str(here.id), str(sender.id), str(stranger.id)} == set(attached(network.west))


def test_a_folder_that_appears_late_brings_its_agents(network, folder):
    assert network.west.stop() == 0
    data, away = folder / "data", folder / "away"
    data.mkdir()
    network.west.configure(stored(network, data / "store.db"))
    network.west.start()
    here = network.registered("a1", lease_ms=60_000)
    assert network.west.stop() == 0
    data.rename(away)  # as if its disk is not mounted yet
    network.west.start()
    network.west.await_logged("mount the disk, or create the directory")
    assert attached(network.west) == {}
    other = network.agent("a2")
    assert told(other) == "overloaded"
    away.rename(data)
    wait_until(lambda: str(here.id) in attached(network.west), what="the saved agent")
    wait_until(lambda: told(other) is None, what="a registration that is taken")
    other.send(here.id, b"found")
    assert here.receive(2.0).payload == b"found"
    network.west.kill()
    network.west.start()
    assert set(attached(network.west)) == {str(here.id), str(other.id)}


def has_ended(pid):
    """Whether only threads are left that the kernel cannot end yet."""
    return ") Z " in pathlib.Path(f"/proc/{pid}/stat").read_text(encoding="utf-8")


@pytest.mark.slow
def test_a_disk_that_hangs_keeps_neither_the_router_nor_its_successor(lab, check_time):
    """Goal: what the disk holds is the old process alone. The next one has its ports and agents."""
    disk = LoopDisk(lab.folder / "image", lab.folder / "disk")
    try:
        network = TwoRouters(lab)
        west = network.west
        west.configure(stored(network, disk.folder / "store.db"))
        network.start()
        here, sender = (network.registered(host, lease_ms=600_000) for host in ("a1", "a2"))
        stranger = network.agent("a1", agent=uuid.uuid4())
        with disk.hanging():
            with pytest.raises((client.Refused, TimeoutError)):
                stranger.register(timeout=1.0, tries=1)
            wait_until(lambda: told(stranger) == "overloaded", what="a refusal")
            sender.send(here.id, b"goes on")
            assert here.receive(2.0).payload == b"goes on"
            old, signalled = west.process, clock.now()
            west.signal(signal.SIGTERM)
            west.await_logged("and the kernel keeps this process until it does")
            logged = clock.now()
            wait_until(lambda: has_ended(old.pid), what="the end of all but the thread that writes")
            exited = clock.now()
            west.start()
            assert old.poll() is None, "the disk keeps it"
            sender.send(here.id, b"to the next one")
            assert here.receive(5.0).payload == b"to the next one"
            assert told(stranger) == "overloaded"
        assert old.wait(HANG_SECONDS) == 0
        wait_until(lambda: told(stranger) is None, what="a registration that is taken")
        check_time(logged - signalled, 15, "giving up on the disk")
        check_time(exited - logged, 5, "the exit of the other threads")
    finally:
        lab.stop()
        disk.close()
