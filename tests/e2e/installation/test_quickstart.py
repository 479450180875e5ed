# SPDX-License-Identifier: BSD-3-Clause
"""What tools/quickstart builds and shows, what --keep leaves running, and that --stop ends it."""
import dataclasses
import os
import pathlib
import re
import shutil
import types

import pytest

from lab import quickstart_lab, quickstart_pcap, replay
from lab.namespaces import run
from runner.environments.runner import prefix_of
from testkit.terminal import Terminal
from testkit.users import PLAIN_USER

TOOL = pathlib.Path(__file__).resolve().parents[3] / "tools/lab/quickstart_lab.py"
STATE = pathlib.Path("/run/posthaste-quickstart.json")
BRIEFLY = ("--seconds", 0.1)
ROUTER, CTL, LINK = "controlplane/posthaste", "tools/posthastectl", "tools/link/posthaste-link"
GATE = "tools/gate/posthaste-gate"


def assert_shows_the_appliance(output):
    assert "the output has all 32 messages" in output, output
    assert re.search(r"One worker forwards [\d.]+ million frames/s", output), output
    assert re.search(r"Its own time is [1-9]\d* ns per frame", output), output
    assert "excludes the NIC" in output, output
    has_fast_path = {"aes", "avx2"} <= set(pathlib.Path("/proc/cpuinfo").read_text().split())
    assert ("forwarded on the fast path" if has_fast_path else "skipped: the fast path") in output


def next_commands(output):
    return re.findall(r"^ {7}(\S.*)", output.partition("\nNext steps")[2], re.MULTILINE)


@pytest.mark.parametrize("has_sudo, words, programs, script", [
    (False, [], {ROUTER}, "quickstart_listen.py"),
    (True, [], {ROUTER}, "quickstart_lab.py"),
    (False, ["--keep"], {ROUTER, CTL}, "quickstart_listen.py"),
    (True, ["--keep"], {ROUTER, CTL}, "quickstart_lab.py"),
    (False, ["--listen"], {ROUTER, CTL, LINK, GATE}, "quickstart_listen.py"),
    (True, ["--listen"], {ROUTER, CTL, LINK, GATE}, "quickstart_listen.py")])
@pytest.mark.real_root
def test_each_mode_builds_only_its_programs(lab, has_sudo, words, programs, script):
    tools = lab.folder / "tools"
    (tools / "lab").mkdir(parents=True)
    shutil.copy(TOOL.parents[1] / "quickstart", tools)
    for name, line in [("bootstrap", "true"), ("build_release", 'echo "$@"'),
                       ("sudo", 'shift; exec "$@"' if has_sudo else "false")]:
        (tools / name).write_text(f"#!/bin/sh\n{line}\n")
        (tools / name).chmod(0o755)
    (tools / "lab" / script).touch()
    if PLAIN_USER:
        run("chown", "-R", PLAIN_USER["user"], lab.folder)
    run(tools / "quickstart", *words, cwd=lab.folder, env={"PATH": f"{tools}:{os.defpath}"},
        **PLAIN_USER)
    assert set((lab.folder / "build-release/log/quickstart.txt").read_text().split()) == {
        *programs, "libposthaste"}


@pytest.mark.parametrize("log, expected", [("EAL: TSC frequency is ~2000000 KHz", "70 ns"),
                                           ("", "140 TSC cycles")])
def test_the_own_time_excludes_receive_and_weights_stages_by_their_frames(capsys, log, expected):
    def reading(seconds, **stages):
        rows = [{"stage": name, "frames": frames, "cycles_per_frame": cycles}
                for name, (frames, cycles) in stages.items()]
        router = types.SimpleNamespace(command=lambda *_: rows,
                                       ports=lambda: {"out": {"transmitted": 0}})
        return dataclasses.replace(quickstart_pcap.read_counters(router), seconds=seconds)

    readings = [reading(0, receive=(100, 900), fast_path=(100, 300), parse=(0, None)),
                reading(1, receive=(200, 900), fast_path=(200, 200), parse=(10, 400))]
    quickstart_lab.print_speed(quickstart_pcap.speed_of(readings, log, 1.0))
    assert f"Its own time is {expected} per frame" in capsys.readouterr().out


def test_without_namespaces_it_shows_the_appliance_and_the_flows(build):
    shown = run("/usr/bin/python3", TOOL.with_name("quickstart_listen.py"), "--build", build,
                "--count", 20, *BRIEFLY).stdout
    assert_shows_the_appliance(shown)
    assert re.search(r"library: request and reply +20 +20 +0 ", shown), shown


@pytest.mark.namespaces
@pytest.mark.parametrize("keeps, is_port_taken", [
    (False, False), pytest.param(False, True, marks=pytest.mark.slow),
    pytest.param(True, True, marks=pytest.mark.slow)])
def test_the_next_steps_work_with_only_the_router_and_the_library(lab, keeps, is_port_taken):
    terminal = Terminal(lab, "laptop")
    for name, built in [(ROUTER, lab.build / ROUTER),
                        ("tools/client/c/libposthaste.so.2", os.environ["POSTHASTE_LIBRARY"])]:
        (path := terminal.home / "my build" / name).parent.mkdir(parents=True)
        path.symlink_to(built)
    if is_port_taken:
        terminal.run(f"'my build'/{ROUTER} --listen 127.0.0.1:4747 &")
    (terminal.home / "browser.py").write_text(
        "import sys, urllib.request\nprint(urllib.request.urlopen(sys.argv[1]).read())")
    terminal.run("""unset POSTHASTE_LIBRARY; export BROWSER="python3 '$HOME/browser.py' %s" """)
    shown = terminal.run("./tools/quickstart --listen --build 'my build' --count 20 --seconds 0.1"
                         + " --keep" * keeps)
    *start, serve, request, browse = next_commands(shown)
    assert len(start) == (0 if keeps else 1) and (":4747 " in serve) != is_port_taken, shown
    terminal.run("cd /")
    for command in start:
        terminal.run(f"{command} &", ready="show agents")
    terminal.run(f"{serve} &")
    assert "HELLO\n" in terminal.run(request)
    assert "<title>" in terminal.run(browse)
    if keeps:
        assert "nothing left" in terminal.run("cd; ./" + re.search("Stop: +(.*)", shown)[1])


@pytest.mark.parametrize("broken", ["unshare", pytest.param("nft", marks=pytest.mark.namespaces)])
@pytest.mark.sampled
def test_it_falls_back_to_loopback_and_says_why(build, tmp_path, broken):
    for name in (broken, "sudo"):
        (tmp_path / name).write_text("#!/bin/sh\necho not permitted here >&2\nexit 1\n")
        (tmp_path / name).chmod(0o755)
    shown = run("env", f"PATH={tmp_path}:{os.environ['PATH']}", TOOL.parents[1] / "quickstart",
                "--build", build, "--count", 20, *BRIEFLY).stdout
    assert re.match(r"quickstart: skipped: two routers .*not permitted here.* loopback\n", shown)
    assert re.search(r"library: request and reply +20 +20 +0 ", shown), shown


def test_an_unexpected_error_is_a_message_and_no_traceback(tmp_path):
    done = run("env", f"TMPDIR={tmp_path}", TOOL.parents[1] / "quickstart", "--listen",
               f"--build={tmp_path}", check=False)
    assert done.returncode == 1 and "Traceback" not in done.stdout + done.stderr
    assert re.match("quickstart: failed: .*build it first", done.stderr)
    assert "Traceback" in pathlib.Path(done.stderr.split(" are in ")[1].strip()).read_text()


@pytest.mark.slow
@pytest.mark.namespaces
@pytest.mark.real_root
def test_it_runs_with_the_capabilities_of_a_container(build):
    shown = run(*prefix_of(["container"]), TOOL.parents[1] / "quickstart", "--build", build).stdout
    assert shown.startswith("quickstart: skipped: two routers in network namespaces"), shown
    assert_shows_the_appliance(shown)
    assert re.search(r"library: request and reply +1000 +1000 +0 ", shown), shown


@pytest.mark.slow
def test_it_runs_under_faketime(build):
    assert_shows_the_appliance(run("faketime", "+3 years", TOOL.parents[1] / "quickstart",
                                   "--build", build, "--listen", "--count", 20, *BRIEFLY).stdout)


@pytest.mark.parametrize("spoil", [
    pytest.param(lambda frames: frames[:-1], id="lost"),
    pytest.param(lambda frames: frames + frames[-1:], id="doubled"),
    pytest.param(lambda frames: frames[::-1], id="out of order"),
    pytest.param(lambda frames: [frames[0][:-1] + b"?", *frames[1:]], id="payload"),
    pytest.param(lambda frames: [bytes(6) + frames[0][6:], *frames[1:]], id="address")])
def test_a_wrong_output_capture_fails_it(build, monkeypatch, capsys, spoil):
    frames_of = replay.frames_of
    monkeypatch.setattr(replay, "frames_of", lambda capture: spoil(
        [frame for frame in frames_of(capture) if frame[12:14] == b"\x08\x00"]))
    assert not quickstart_lab.show_appliance(build, 0.1)
    shown = capsys.readouterr().out
    assert f"FAILED: {quickstart_pcap.EXAMPLE_OUTPUT} has" in shown and "forwards" not in shown


@pytest.mark.namespaces
def test_what_is_kept_can_be_looked_at_and_stopped(build):
    if STATE.exists():
        pytest.skip("a quickstart of this machine's user is running")

    def quickstart(*words):
        return run("/usr/bin/python3", TOOL, "--build", build, *words, check=False)
    if cause := quickstart("--probe").stdout.strip():
        pytest.skip(cause)
    try:
        kept = quickstart("--keep", "--count", 20, *BRIEFLY)
        assert kept.returncode == 0, kept.stdout + kept.stderr
        assert_shows_the_appliance(kept.stdout)
        socket = re.search(r"--socket (\S+) show agents", kept.stdout).group(1)
        shown = run(build / "tools/posthastectl", "--socket", socket, "show", "agents").stdout
        assert all(name in shown for name in ("a1", "a2")), shown
    finally:
        stopped = quickstart("--stop")
    assert stopped.returncode == 0 and "nothing left" in stopped.stdout
    assert not pathlib.Path(socket).exists() and not STATE.exists()


@pytest.mark.namespaces
@pytest.mark.smoke
@pytest.mark.timed  # a late answer makes the library repeat the first frames
def test_requests_of_the_client_library_get_their_replies(build: pathlib.Path) -> None:
    # So many that the first frames do not count: they wait for a name or a next hop.
    done = run("/usr/bin/python3", TOOL, "--build", build, "--count", 500, *BRIEFLY)
    assert re.search(r"library: request and reply +500 +500 +0 ", done.stdout), done.stdout
    assert len(next_commands(done.stdout)) == 4, done.stdout
    share = re.search(r"the fast path took ([\d.]+)%", done.stdout)
    assert share and float(share.group(1)) >= 90, done.stdout
