# SPDX-License-Identifier: BSD-3-Clause
"""posthaste-link with standard input and output, and the commands that `expose` starts."""
import os
import pathlib
import signal
import socket

import pytest

from lab.link import await_offers, key_id
from lab.namespaces import wait_until
from testkit.link_ends import DICE, NAME, Key, receive, reset


def runs(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except OSError:
        return False


def test_a_command_gets_all_input_and_then_its_end(laptop):
    laptop.expose("--", "sh", "-c", "cat; echo end")
    for data in (b"", DICE.randbytes(5_000_000)):
        assert laptop.call(data=data)[:2] == (0, data + b"end\n")


def test_standard_input_and_output_may_be_files(laptop, tmp_path):
    laptop.expose("--", "cat")
    original, copy = tmp_path / "original", tmp_path / "copy"
    original.write_bytes(DICE.randbytes(1_000_000))
    with open(original, "rb") as stdin, open(copy, "wb") as stdout:
        assert laptop.link("connect", NAME, stdin=stdin, stdout=stdout).wait() == 0
    assert copy.read_bytes() == original.read_bytes()


def test_a_command_gets_its_words_as_text_and_the_id_of_its_caller(laptop, build, tmp_path):
    key, word = tmp_path / "key.pem", "--port $(id); *"
    provider = laptop.expose("--", "sh", "-c", 'echo "$POSTHASTE_CALLER $0"; echo aside >&2', word)
    assert laptop.call("--key-file", key)[1].decode() == f"{key_id(build, key)} {word}\n"
    assert "aside" in provider.text()


def test_connect_ends_with_the_command_although_its_input_is_open(laptop):
    laptop.expose("--", "echo", "bye")
    caller = laptop.stdio()
    assert (caller.wait(), caller.process.stdout.read()) == (0, b"bye\n")


@pytest.mark.parametrize("end, text", [("exit 3", "status 3;"), ("kill -9 $$", "(signal 9)")])
def test_a_failed_command_gives_all_its_output_and_then_its_status(laptop, end, text):
    laptop.expose("--", "sh", "-c", f"head -c 2000000 /dev/zero; {end}")
    status, output, line = laptop.call()
    assert (status, len(output)) == (1, 2_000_000) and text in line


@pytest.mark.parametrize("how", ["reset", "connect is killed", "expose is stopped"])
@pytest.mark.sampled
def test_no_process_outlives_its_stream(laptop, how):
    """This one is a child of the command, reads no input and ignores SIGTERM."""
    provider = laptop.expose("--drain-timeout", 0, "--", "sh", "-c",
                             "trap '' TERM; sleep 100 & printf %9d $!; wait")
    caller = laptop.caller()
    near = caller.dial()
    child = int(receive(near, 9))
    assert runs(child)
    {"reset": lambda: reset(near), "connect is killed": caller.link.kill,
     "expose is stopped": provider.stop}[how]()
    wait_until(lambda: not runs(child), what=provider.text)


def test_connect_ends_when_its_client_has_died(laptop):
    laptop.expose("--", "sh", "-c", "echo here; exec sleep 100")
    caller = laptop.stdio()
    assert caller.process.stdout.readline() == b"here\n"
    caller.process.stdin.close()
    caller.process.stdout.close()
    assert caller.wait() == 1


def test_the_number_of_commands_is_limited(laptop):
    laptop.expose("--max-streams", 1, "--", "sh", "-c", "echo here; cat")
    first = laptop.stdio()
    assert first.process.stdout.readline() == b"here\n"
    status, output, line = laptop.call()
    assert (status, output) == (1, b"") and "--max-streams" in line
    first.process.stdin.close()
    assert first.wait() == 0
    assert laptop.call()[:2] == (0, b"here\n")


def test_a_command_that_cannot_start_leaves_the_stream_to_another_provider(laptop, tmp_path):
    script = tmp_path / "server"
    script.write_text("#!/no/such/interpreter\n")
    script.chmod(0o755)
    broken = laptop.expose("--", script, name=f"{NAME}@2")
    laptop.expose("--", "cat", name=f"{NAME}@1")
    assert laptop.call(data=b"once")[:2] == (0, b"once")
    assert broken.lines("^not offering .*cannot run")


@pytest.mark.slow
def test_a_command_may_outlive_its_output(laptop):
    laptop.expose("--", "sh", "-c", "echo half; exec >&-; sleep 3; exit 7")
    status, output, line = laptop.call()
    assert (status, output) == (1, b"half\n") and "status 7" in line


@pytest.mark.parametrize("helper", ["sleep 100", "yes"])
def test_the_death_of_a_command_ends_its_stream_and_its_helpers(laptop, helper):
    laptop.expose("--", "sh", "-c", f"{helper} & echo pid$!pid; exit 3")
    status, output, line = laptop.call()
    assert status == 1 and "status 3" in line
    wait_until(lambda: not runs(int(output.split(b"pid")[1])))


@pytest.mark.timed
@pytest.mark.parametrize("script", ["exit 1", "read request; echo no key; exit 1"])
def test_a_replica_that_keeps_failing_pauses_for_growing_times(laptop, script):
    broken = laptop.expose("--", "sh", "-c", script, name=f"{NAME}@2")
    laptop.expose("--", "cat", name=f"{NAME}@1")
    for times, failures in ((1, 3), (2, 1)):
        broken.offering(times)
        await_offers(laptop.router)
        assert [laptop.call(data=b"x\n")[0] for _ in range(failures)] == [1] * failures
        broken.await_line(f"^not offering .* is paused for {2 * times} s")
        assert laptop.call(data=b"x\n")[:2] == (0, b"x\n")


def test_the_last_provider_pauses_only_for_failures_that_no_caller_has_caused(laptop, tmp_path):
    fault = tmp_path / "fault"
    provider = laptop.expose("--", "sh", "-c", f"! test -e {fault} && grep good")
    inputs = [*4 * [b"bad"], b"good", *4 * [b""], b"good"]
    assert [laptop.call(data=data)[0] for data in inputs] == 2 * [1, 1, 1, 1, 0]
    assert not provider.lines("^not offering")
    fault.touch()
    assert [laptop.call(data=b"good")[0] for _ in range(3)] == [1, 1, 1]
    assert provider.await_line("^not offering .* failed at 3 starts")


def test_a_caller_that_the_command_turns_away_pauses_nothing(lab, laptop):
    key = Key(lab, "unwanted")
    provider = laptop.expose("--", "sh", "-c", f"test $POSTHASTE_CALLER != {key.id}")
    assert [laptop.call(*words, data=b"x")[0] for words in [(), *4 * [key.option], ()]] == [
        0, 1, 1, 1, 1, 0]
    assert not provider.lines("^not offering")


@pytest.mark.parametrize("how", ["removed", "killed"])
def test_input_that_waits_keeps_no_command_alive_after_its_caller(lab, laptop, how):
    key = Key(lab, "caller")
    provider = laptop.expose("--allow", key.list, "--", "sh", "-c",
                             "head -c 70000 >/dev/null; printf %9d $$; exec sleep 100")
    caller = laptop.caller(*key.option)
    near = caller.dial(bytes(150_000))
    near.shutdown(socket.SHUT_WR)
    command = int(receive(near, 9))
    receive(caller.dial(bytes(150_000)), 9)  # by now the first stream has all its input
    if how == "killed":
        caller.link.kill()
    else:
        key.list.write_text("")
        provider.signal(signal.SIGHUP)
    wait_until(lambda: not runs(command), what=provider.text)


USUAL = {"HOME": "/var/ada", "LOGNAME": "ada", "PATH": os.defpath, "SHELL": "/bin/sh",
         "TERM": "dumb", "USER": "ada"}


@pytest.mark.parametrize("named, expected", [
    ([], USUAL),
    (["ONE", "TWO=a, b", "UNSET"], {**USUAL, "ONE": "1", "TWO": "a, b"}),
    (["HOME=/srv", "POSTHASTE_CALLER=forged"], {**USUAL, "HOME": "/srv"}),
    (["PATH", "ONE"], {"PATH": os.defpath, "ONE": "1"})],
    ids=["default", "added", "replaced", "fewer"])
def test_a_command_gets_only_the_usual_and_the_named_variables(lab, laptop, named, expected):
    private = dict.fromkeys(["PASSWORD", "CREDENTIALS_DIRECTORY", "POSTHASTE_CALLER"], "private")
    key = Key(lab, "caller")
    laptop.expose(*(f"--env={word}" for word in named), "--", "env",
                  env={**os.environ, **USUAL, **private, "ONE": "1"})
    assert sorted(laptop.call(*key.option)[1].decode().splitlines()) == sorted(
        f"{name}={value}" for name, value in {**expected, "POSTHASTE_CALLER": key.id}.items())


def test_a_command_inherits_only_the_standard_descriptors(laptop):
    with open(__file__, "rb") as file:
        laptop.expose("--", "sh", "-c", "ls /proc/$$/fd; true", pass_fds=[file.fileno()])
    assert laptop.call()[1].split() == [b"0", b"1", b"2"]


@pytest.mark.parametrize("part", ["environ", "mem", "fd/0"])
def test_a_command_cannot_look_into_expose(laptop, part):
    laptop.expose("--", "sh", "-c", f"cat /proc/$PPID/{part} 2>&1",
                  prefix=["setpriv", "--bounding-set=-all"])
    assert laptop.call()[1].endswith(b"Permission denied\n")
