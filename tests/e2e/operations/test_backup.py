# SPDX-License-Identifier: BSD-3-Clause
"""posthastectl backup on a running router, and the restore as operating.md describes it."""
import base64
import concurrent.futures
import io
import os
import sqlite3
import subprocess
import tarfile
import threading
import uuid

import pytest

from lab.cluster import exchange
from lab.laboratory import program
from lab.namespaces import wait_until
from lab.router import AdminError
from lab.timing import HANG_SECONDS
from testkit.hosts import TwoHosts
from testkit.steady_cluster import steady_cluster

KEYS = [base64.b64encode(bytes([number]) * 32).decode() for number in (1, 2)]


@pytest.fixture(name="backup")
def backup_command(lab, build):
    def start(router, *words):
        lab.processes.append(subprocess.Popen(
            [program(build, "posthastectl"), "--socket", router.socket, "backup", *words],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True))
        return lab.processes[-1]
    return start


def finished(process, status=0):
    output, errors = process.communicate(timeout=HANG_SECONDS)
    assert process.returncode == status, errors
    return output if status == 0 else errors.decode()


def with_store(hosts, folder, agents):
    """Starts the router anew with a store of so many agents, who have long names and leases."""
    router, path = hosts.router, folder / "store.db"
    router.configure([*router.sections, ("store", {"path": path}),
                      ("agents", {"agents_max": 20_000})])
    assert router.stop() == 0 and router.start().stop() == 0
    with sqlite3.connect(path) as store:
        store.executemany(
            "INSERT INTO agent VALUES(?, 'edge0', x'0a3d0009', x'020000000009', ?, 1, 600000, ?,"
            " x'', 0, 0)", ((uuid.uuid4().bytes, 1 + each, "n" * 255) for each in range(agents)))
    store.close()
    return router.start()


def test_a_router_that_is_restored_has_its_agents_and_rejoins(lab, backup, tmp_path):
    cluster = steady_cluster(lab, 2)
    for number, router in cluster.routers.items():
        (folder := tmp_path / f"r{number}").mkdir()
        (folder / "keyring").touch(0o600)
        (folder / "keyring").write_text(KEYS[0])
        router.configure([*router.sections, ("store", {"path": folder / "store.db"}),
                          ("cluster", {"keyring": folder / "keyring"})])
    cluster.start()
    router, folder, archive = cluster.routers[1], tmp_path / "r1", tmp_path / "backup.tar"
    for verb, key in (("install", KEYS[1]), ("use", KEYS[1]), ("remove", KEYS[0])):
        router.command("cluster", "keys", verb, key)
    here, there = (cluster.agent(number, lease_ms=600_000) for number in (1, 2))
    finished(backup(router, archive))
    assert archive.stat().st_mode & 0o777 == 0o600
    router.await_logged(": backup")
    cluster.agent(1)
    router.kill()  # it leaves a WAL with the later agent
    (folder / "keyring").unlink()
    subprocess.run(["tar", "-C", folder, "-xf", archive], check=True)
    assert [*router.start().agents()] == [str(here.id)]
    cluster.await_route(here.id, 1)
    cluster.await_route(there.id, 2)
    exchange(here, there)


def test_agents_register_while_a_backup_waits_for_its_reader(lab, build, backup, tmp_path):
    hosts = TwoHosts(lab, build)
    router = with_store(hosts, tmp_path, 5_000)  # more than the router and the pipe buffer
    agent = lab.agent(hosts.hosts["a"], "10.61.0.2", hosts.addresses["a"])
    acknowledged, ended = [], threading.Event()

    def register():
        while not ended.is_set() and len(acknowledged) < 5_000:
            agent.id = uuid.uuid4()
            agent.register(lease_ms=600_000)
            acknowledged.append(agent.id.bytes)

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        job = pool.submit(register)
        try:
            wait_until(lambda: len(acknowledged) > 10)
            before = len(acknowledged)
            process = backup(router)
            process.stdout.peek()  # the copy has begun, and the pipe holds it up
            begun = len(acknowledged)
            with pytest.raises(AdminError, match="another backup"):
                router.command("backup")
            wait_until(lambda: len(acknowledged) > begun + 20)
            archive = process.stdout.read()
        finally:
            ended.set()
        job.result()
    finished(process)
    with tarfile.open(fileobj=io.BytesIO(archive)) as files:
        assert [(file.name, file.mode, file.uid) for file in files] == [
            (name, 0o600, os.geteuid()) for name in ("store.db-wal", "store.db")]
        (tmp_path / "copy.db").write_bytes(files.extractfile("store.db").read())
    copy = sqlite3.connect(tmp_path / "copy.db")
    assert copy.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
    ids = {row[0] for row in copy.execute("SELECT id FROM agent")}
    copy.close()
    count = len(ids) - 5_000
    assert before <= count <= begun + 1 and ids >= set(acknowledged[:count])

    given_up = backup(router)
    given_up.stdout.peek()
    given_up.stdout.close()
    assert given_up.wait(HANG_SECONDS) == 1
    wait_until(lambda: backup(router, tmp_path / "next.tar").wait(HANG_SECONDS) == 0)


def test_a_backup_replaces_no_file_and_the_router_writes_none(lab, build, backup, tmp_path):
    hosts = TwoHosts(lab, build)
    assert "neither a store nor a keyring" in finished(backup(hosts.router, tmp_path / "a"), 1)
    router = with_store(hosts, tmp_path, 1)
    (tmp_path / "link").symlink_to(tmp_path / "target")
    files = sorted(tmp_path.iterdir())
    for name in ("store.db", "link"):
        assert "never overwrites a file" in finished(backup(router, tmp_path / name), 1)
    assert "No such file" in finished(backup(router, tmp_path / "missing/backup.tar"), 1)
    assert "backup FILE" in finished(backup(router, "--write", tmp_path / "b"), 2)
    with pytest.raises(AdminError, match="the router writes no file"):
        router.command("backup", tmp_path / "c")
    assert sorted(tmp_path.iterdir()) == files
