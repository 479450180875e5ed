# SPDX-License-Identifier: BSD-3-Clause
"""posthaste --listen, the defaults of routers on sockets, and how posthastectl finds them."""
import json
import os
import pathlib
import pty
import re
import shutil
import signal
import subprocess
import tempfile

import pytest

from lab import clock
from lab.laboratory import ROOT, program
from lab.listening import ListeningRouter
from lab.namespaces import run, wait_until
from lab.timing import HANG_SECONDS
from testkit.hosts import CLIENT
from testkit.users import NOBODY, as_plain_user


class Laptop:
    """A machine with loopback only, and with its own /run and run folders. Its shell stays, so that
    other commands can enter its namespaces."""

    def __init__(self, lab, setup="true", user=()):
        self.lab = lab
        self.space = lab.namespace("laptop")
        self.environment = {name: value for name, value in os.environ.items()
                            if name not in ("POSTHASTE_SOCKET", "TMPDIR", "PYTHONPATH")}
        self.environment["XDG_RUNTIME_DIR"] = str(lab.folder)
        self.environment["PATH"] = "/usr/bin:/bin:/usr/sbin"
        shell = subprocess.Popen(
            self.space.command("unshare", "--mount", "sh", "-ec",
                               f"mount -t tmpfs none /run; {setup}; echo made; exec sleep 600"),
            stdout=subprocess.PIPE, text=True)
        lab.processes.append(shell)
        with shell.stdout:
            assert shell.stdout.readline() == "made\n"
        self.prefix = ["nsenter", "--target", shell.pid, "--net", "--mount", *user]
        self.posthaste = program(lab.build, "posthaste")
        self.posthastectl = program(lab.build, "posthastectl")

    def start(self, *arguments, prefix=()):
        router = ListeningRouter(self.posthaste, f"r{len(self.lab.routers)}", self.lab.folder,
                                 [*self.prefix, *prefix], self.environment)
        self.lab.routers.append(router)
        return router.start(*arguments)

    def run(self, *command, **options):
        return run(*self.prefix, *command, env=self.environment, timeout=120, **options)

    def ctl(self, *words, **options):
        return self.run(self.posthastectl, *words, **options)

    def background(self, line):
        """A line of the shell, until it has printed that its agent is registered."""
        process = subprocess.Popen([*map(str, self.prefix), "sh", "-c", f"exec env {line}"],
                                   env=self.environment, stdout=subprocess.PIPE, text=True)
        self.lab.processes.append(process)
        with process.stdout:
            assert "registered" in process.stdout.readline()
        return process

    def follow(self, router):
        """Types what the router has printed."""
        serve, request, look = router.printed_commands()
        provider = self.background(serve)
        offers = look.removesuffix("agents") + "capabilities"
        wait_until(lambda: "text/upper" in self.run("sh", "-c", offers).stdout, what="the offer")
        assert self.run("sh", "-c", request).stdout == "HELLO"
        assert "running" in self.run("sh", "-c", look).stdout
        provider.terminate()
        assert provider.wait(HANG_SECONDS) == 0


@pytest.fixture(name="laptop")
def laptop_of_root(lab):
    return Laptop(lab)


def settings(text):
    """The keys of an ini text by "section.key"."""
    found, section = {}, ""
    for line in text.splitlines():
        if line.startswith("["):
            section = line.strip("[]")
        elif setting := re.fullmatch(r"(\w+) = (.*)", line):
            found[f"{section}.{setting[1]}"] = setting[2]
    return found


def test_the_printed_commands_work_in_a_checkout(laptop):
    laptop.prefix.append(f"--wd={ROOT}")  # the build folder may lie elsewhere
    router = laptop.start("--listen", "127.0.0.1:4747")
    assert router.greeting.startswith("Posthaste listens on 127.0.0.1:4747 (UDP)")
    assert "--socket" not in router.greeting
    laptop.prefix.pop()
    laptop.follow(router)
    said = router.log_text() + laptop.ctl("doctor").stdout + laptop.ctl("check", check=False).stdout
    assert not re.search("EAL|hugepage|card|NIC|isolcpus", said), said
    maps = pathlib.Path(f"/proc/{router.process.pid}/maps").read_text()
    assert "librte_mempool_ring" in maps and "librte_net_tap" not in maps


@pytest.mark.real_root
def test_it_runs_installed_as_nobody_on_one_core_and_a_read_only_system(lab):
    stage = lab.folder / "stage"
    (stage / "bin").mkdir(parents=True)
    for name in ("posthaste", "posthastectl"):
        shutil.copy(program(lab.build, name), stage / "bin")
    shutil.copy(ROOT / "tools/packaging/posthaste-agent", stage / "bin")
    wheel = run("python3", "-B", CLIENT / "wheel_builder.py", lab.folder).stdout.strip()
    shutil.unpack_archive(lab.folder / wheel, stage / "lib", "zip")
    shutil.copy(ROOT / "tests/support/lsan.supp", stage)
    run("chmod", "-R", "a+rX", stage)
    # Root has used DPDK before, and another user has taken the name of the run folder in $TMPDIR.
    laptop = Laptop(lab, f"mount --bind {stage} /mnt; mount -t tmpfs none /tmp; "
                    "mkdir -m 700 /tmp/dpdk; mkdir -m 1777 /tmp/other; "
                    f"mkdir -m 777 /tmp/other/posthaste-{NOBODY}; mount -o remount,bind,ro /",
                    as_plain_user())
    laptop.posthaste = "/mnt/bin/posthaste"
    laptop.environment = {"PATH": "/mnt/bin:/usr/bin:/bin", "PYTHONPATH": "/mnt/lib",
                          "TMPDIR": "/tmp/other", "LSAN_OPTIONS": "suppressions=/mnt/lsan.supp"}
    router = laptop.start("--listen", "127.0.0.1",
                          prefix=["taskset", "--cpu-list", max(os.sched_getaffinity(0))])
    assert [line.split()[0] for line in router.printed_commands()] == [
        "posthaste-agent", "posthaste-agent", "posthastectl"]
    laptop.follow(router)
    assert laptop.run("stat", "-c", "%a %u", f"/tmp/posthaste-{NOBODY}").stdout == f"700 {NOBODY}\n"
    assert laptop.run("ls", f"/tmp/other/posthaste-{NOBODY}").stdout == ""
    assert router.stop() == 0
    assert "EAL" not in router.log_text()


def test_two_routers_run_side_by_side_and_one_starts_again_after_a_kill(laptop):
    laptop.prefix.append(f"--wd={ROOT}")
    first = laptop.start("--listen", "localhost:4747")
    second = laptop.start("--listen", "[::1]:0")
    assert "127.0.0.1:4747 and [::1]:4747" in first.greeting and second.port not in (0, 4747)
    laptop.follow(second)
    asked = laptop.ctl("show", "version", check=False)
    assert asked.returncode == 2
    assert all(f"--socket {each.socket}" in asked.stderr for each in (first, second))
    assert laptop.ctl("check", check=False).returncode == 3
    assert "show agents" in laptop.ctl("help").stdout
    taken = laptop.run(laptop.posthaste, "--listen", "localhost", check=False)
    assert taken.returncode == 1 and f"pid {first.process.pid}" in taken.stderr

    first.kill()
    assert json.loads(laptop.ctl("--json", "show", "version").stdout)["pid"] == second.process.pid
    assert laptop.start("--listen", "localhost:4747").socket == first.socket


def test_a_check_that_waits_finds_a_router_that_starts_later(laptop):
    command = [*laptop.prefix, laptop.posthastectl, "cluster", "check",
               f"--wait={HANG_SECONDS:.0f}"]
    with subprocess.Popen(list(map(str, command)), env=laptop.environment, text=True,
                          stderr=subprocess.PIPE) as waiting:
        laptop.start("--listen", "127.0.0.1:4747")
        assert "not in a cluster" in waiting.stderr.read()


@pytest.mark.slow
@pytest.mark.parametrize("with_examples", [False, pytest.param(True, marks=pytest.mark.timed)])
def test_all_clients_take_an_address_with_a_port(laptop, build, with_examples):
    """The examples have a request timeout of 2 s."""
    laptop.start("--listen", "localhost:5000", "--listen", "5001")
    python = ("env", f"PYTHONPATH={CLIENT}", "python3")
    laptop.background(f"PYTHONPATH='{CLIENT}' python3 -m posthaste --router localhost:5000 "
                      "serve greet/hello -- sed 's/^/hello /'")
    for address in ("127.0.0.1:5001", "[::1]:5000", "localhost:5000"):
        assert laptop.run(*python, "-m", "posthaste", "--router", address, "--timeout",
                          HANG_SECONDS, "request", "greet/hello", "Ada").stdout == "hello Ada"
        if with_examples:
            for example in ([*python, CLIENT / "examples/hello.py"],
                            [build / "tools/client/examples/example-hello-c"]):
                assert laptop.run(*example, address).stdout == "hello Ada\n"
        laptop.run("python3", CLIENT / "posthaste_client.py", "--router", address, "register")
    # 70536 is 5000 in 16 bits.
    for example in ([*python, "-m", "posthaste", "--router", "127.0.0.1:70536", "listen"],
                    [build / "tools/client/examples/example-hello-c", "127.0.0.1:70536"]):
        assert laptop.run(*example, check=False).returncode != 0


@pytest.mark.parametrize("words, status, text", [
    (["--listen", "127.0.0.1:4000"], 1, "another process uses this UDP port"),
    (["--listen", ":4000", "--allow-anyone"], 1, "another process uses this UDP port"),
    (["--check", "--listen", "127.0.0.1:4000"], 2, "another process uses this UDP port"),
    (["--listen", "192.0.2.1", "--allow-anyone"], 1, "no interface of this machine has the"),
    (["--listen", "127.0.0.1:70000"], 2, "not a port"),
    (["--listen", "127.0.0.1", "a.ini"], 2, "--listen takes no file (a.ini)"),
    (["--check", "a.ini", "--listen", "127.0.0.1"], 2, "--listen takes no file (a.ini)"),
    (["--print-defaults", "--listen", "127.0.0.1"], 2, "cannot be combined"),
])
def test_what_cannot_start_is_refused_with_its_cause(laptop, words, status, text):
    with laptop.space.udp("127.0.0.1", 4000):
        refused = laptop.run(laptop.posthaste, *words, check=False)
    assert (refused.returncode, refused.stdout) == (status, "") and text in refused.stderr


def test_an_address_other_than_loopback_needs_an_admission_option(laptop):
    def check(*words):
        done = laptop.run(laptop.posthaste, *words)
        assert done.stdout.startswith("--listen: ok\n")
        return done.stderr
    assert check("--listen", "127.0.0.1", "--listen", "[::1]", "--check") == ""
    assert check("--check", "--elsewhere", "--listen=192.0.2.1", "--allow-anyone") == ""
    assert not (laptop.lab.folder / "posthaste").exists()
    refused = laptop.run(laptop.posthaste, "--listen", ":4747", check=False)
    assert refused.returncode == 2
    assert "--secret-file" in refused.stderr and "--allow-anyone" in refused.stderr
    laptop.prefix.append(f"--wd={ROOT}")
    laptop.follow(laptop.start("--listen", ":4747", "--allow-anyone"))


def test_a_reload_changes_nothing_and_a_file_takes_over(laptop):
    router = laptop.start("--listen", "127.0.0.1")
    refused = laptop.ctl("reload", check=False)
    assert refused.returncode == 1 and "no file to read" in refused.stderr
    router.signal(signal.SIGHUP)
    router.await_logged("this router has no file to reload")
    assert not router.findings()

    file = laptop.lab.folder / "saved.ini"
    file.write_text(laptop.ctl("show", "config").stdout)
    with open(laptop.lab.folder / "next.log", "wb") as log:
        successor = laptop.lab.spawn([*laptop.prefix, laptop.posthaste, "--replace", file], log)
    assert router.wait(HANG_SECONDS) == 0
    router.process = successor
    wait_until(router._answers, what="the successor")
    assert router.command("reload")["changes"] == []


def test_an_idle_router_wakes_seldom_and_still_ends_leases(laptop):
    router = laptop.start("--listen", "127.0.0.1")
    status = pathlib.Path(f"/proc/{router.process.pid}/status")
    samples = []

    def dozes():
        """A busy machine only lowers the count."""
        sleeps = int(re.findall(r"^voluntary\S+\s+(\d+)", status.read_text(), re.MULTILINE)[0])
        samples.append((clock.now(), sleeps))
        (began, before), (now, _) = samples[-2:][0], samples[-1]
        return sleeps - before < 30 * (now - began)
    wait_until(dozes, what="fewer than 30 wake-ups a second", pause=0.5)

    agent = laptop.lab.agent(laptop.space, "127.0.0.1", "127.0.0.1")
    assert agent.register(lease_ms=1000) == 1000
    wait_until(lambda: not router.agents(), what="the end of the lease", pause=0.5)


def test_it_ends_with_its_terminal(laptop):
    ours, theirs = pty.openpty()
    process = subprocess.Popen(
        [*map(str, laptop.prefix), "setsid", "--ctty", laptop.posthaste, "--listen", "127.0.0.1"],
        stdin=theirs, stdout=theirs, stderr=theirs, env=laptop.environment)
    laptop.lab.processes.append(process)
    os.close(theirs)
    shown = b""
    while b"show agents" not in shown:
        shown += os.read(ours, 4096)
    os.close(ours)
    assert process.wait(HANG_SECONDS) == 0


def test_a_file_with_only_sockets_has_the_same_defaults_and_its_own_keys_win(laptop):
    def config_of(router):
        return settings(router.command("show", "config")["text"])
    listening = laptop.start("--listen", "127.0.0.1")
    wanted = config_of(listening)
    assert listening.stop() == 0
    assert (wanted["eal.hugepages"], wanted["agents.agents_max"]) == ("no", "10000")
    assert wanted["agents.heartbeats_per_second"] == "1000"

    file = laptop.lab.folder / "short.ini"
    file.write_text("[agents]\nagents_max = 100000\nheartbeats_per_second = 50000\n"
                    "[port local]\ndevice = socket\nrole = edge\naddresses = 127.0.0.1\n")
    assert "hugepages" not in laptop.ctl("doctor", "--config", file).stdout
    with open(laptop.lab.folder / "short.log", "wb") as log:
        process = laptop.lab.spawn([*laptop.prefix, laptop.posthaste, file], log)
    wait_until(lambda: laptop.ctl("show", "version", check=False).returncode == 0,
               what="ready", pause=0.1)
    assert settings(laptop.ctl("show", "config").stdout) == wanted | {
        "system.name": "posthaste", "system.run_dir": "/run/posthaste",
        "agents.agents_max": "100000", "agents.heartbeats_per_second": "50000"}
    process.terminate()
    assert process.wait(HANG_SECONDS) == 0


@pytest.mark.slow
def test_the_quickstart_runs_and_keeps_a_router_without_namespaces(laptop, build):
    with tempfile.TemporaryDirectory() as folder:  # for its state
        for name in ("controlplane", "tools"):
            pathlib.Path(folder, name).symlink_to((build / name).resolve())
        quickstart = ("python3", ROOT / "tools/lab/quickstart_listen.py", "--build", folder)
        try:
            kept = laptop.run(*quickstart, "--keep", "--count", 20).stdout
            assert re.search(r"library: request and reply +20 +20 +0 ", kept), kept
            assert "--router 127.0.0.1:4747 serve" in kept
            assert "local" in laptop.ctl("show", "ports").stdout
        finally:
            assert "nothing left" in laptop.run(*quickstart, "--stop").stdout
    assert not list((laptop.lab.folder / "posthaste").glob("*.sock"))


@pytest.mark.bench
def test_the_benchmark_prints_its_figures(laptop, build):
    done = laptop.run("python3", ROOT / "tools/benchmark/bench_listen.py", "--build",
                      build.resolve(), "--repeat", 2, "--seconds", 0.2, "--agents", 2, check=False)
    figures = re.findall(r"^(?:until|idle|resident|peak).* (\d+\.\d\d) ", done.stdout, re.MULTILINE)
    assert len(figures) == 5 and float(figures[2]) > 1, done.stdout + done.stderr
    assert done.returncode == ("MISSED" in done.stdout)
