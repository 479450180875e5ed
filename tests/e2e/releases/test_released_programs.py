# SPDX-License-Identifier: BSD-3-Clause
"""The tests and examples of release 0.2.0 run unchanged with these libraries and this router.

They come from the git history with their helpers and their C headers. So their C programs also
show that the library keeps its binary interface."""
import ast
import os
import pathlib
import shutil
import subprocess
import sys

import pytest

from testing import earlier_release
from testkit import releases
from testkit.c_programs import compile_c, linked_with
from testkit.hosts import CLIENT, TwoHosts

pytestmark = pytest.mark.slow

E2E = pathlib.Path(__file__).parents[1]
WHOLE = ["python_agent", "c_closing", "c_offers", "c_process"]
# Of these files, only the tests run that this checkout no longer has in the same words.
# POSTHASTE_ALL_RELEASED=1 runs all of them.
IF_CHANGED = ["client_identity", "client_contract", "client_streams", "python_client_endings",
              "python_client_handlers", "python_client_socket"]
# These use or replace what the Python package never documented, or do not use a client.
NOT_BY_THE_API = {
    "test_close_is_silent_about_a_message_of_one_frame_that_is_sent_once",
    "test_an_asyncio_agent_says_what_did_not_arrive_but_hides_no_exception",
    "test_a_caller_that_closes_at_once_reports_its_last_answer",
    "test_running_handlers_count_against_the_memory_limit",
    "test_without_that_handler_they_fail_and_stop_nothing",
    "test_a_child_that_closes_an_asyncio_agent_does_not_harm_the_parent",
    "test_all_addresses_of_a_name_are_tried",
    "test_a_name_is_looked_up_again_while_heartbeats_go_on",
    "test_open_ends_by_its_timeout_if_the_name_server_is_silent",
    "test_datagrams_are_taken_from_routers_only",
    "test_a_full_socket_loses_nothing_in_a_program_with_many_files",
    "test_calls_end_by_their_timeouts_while_the_socket_is_full",
    "test_the_dissector_shows_proofs_and_reasons"}
# These expect what is mended: an error for `timeout=None` and for a name as conversation, and the
# end of the lease while a handler holds the interpreter. One expects that run() suppresses the
# application's signal handler, which now runs too.
EXPECT_LESS = {"test_a_wrong_argument_leaves_nothing_behind",
               "test_run_gives_the_program_its_signal_handlers_back",
               "test_a_handler_that_holds_the_interpreter_beyond_its_lease_keeps_its_request"}


@pytest.fixture(name="released", scope="module")
def release_with_this_python_package(tmp_path_factory):
    with releases.commit_of("0.2.0") as commit:
        folder = earlier_release.sources_of(tmp_path_factory.mktemp("released"), commit,
                                            "tests/e2e", "tests/scapy", "tools")
    package = folder / "tools/client/posthaste"
    shutil.rmtree(package)
    package.symlink_to(CLIENT / "posthaste")
    return folder


def words_of_tests(path):
    """By the name of each test: its code and that of what it uses in its file. Marks and the limit
    of waits are left out."""
    definitions = {}
    for node in ast.parse(path.read_text(encoding="utf-8") if path.exists() else "").body:
        if isinstance(node, (ast.FunctionDef, ast.ClassDef)):
            node.decorator_list = []
            definitions[node.name] = node
        elif isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) != "PATIENCE":
            definitions[ast.unparse(node.targets[0])] = node

    def words(name, found):
        if name in definitions and name not in found:
            found[name] = ast.dump(definitions[name])
            for each in ast.walk(definitions[name]):
                if isinstance(each, ast.Name):
                    words(each.id, found)
        return found
    return {name: words(name, {}) for name in definitions if name.startswith("test_")}


def names_to_run(released, topic):
    file = f"test_{topic}.py"
    is_whole = topic in WHOLE or os.environ.get("POSTHASTE_ALL_RELEASED")
    present = {} if is_whole else words_of_tests(next(E2E.glob(f"*/{file}")))
    return [f"{file}::{name}"
            for name, words in words_of_tests(released / "tests/e2e" / file).items()
            if name not in NOT_BY_THE_API | EXPECT_LESS and words != present.get(name)]


@pytest.mark.namespaces
@pytest.mark.timed
@pytest.mark.parametrize("topic", WHOLE + IF_CHANGED)
def test_the_tests_of_the_release_pass(released, build, topic):
    names = names_to_run(released, topic)
    if not names:
        pytest.skip("this checkout has the same tests")
    library = build.resolve() / "tools/client/c/libposthaste.so.1"
    environment = {name: value for name, value in os.environ.items()
                   if not name.startswith("PYTEST_")}
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "--tb=short", "-p", "no:cacheprovider", *names],
        cwd=released / "tests/e2e", capture_output=True, text=True, check=False, timeout=900,
        env=environment | {"POSTHASTE_BUILD": str(build.resolve()),
                           "POSTHASTE_LIBRARY": str(library)})
    assert done.returncode == 0 and " passed" in done.stdout, done.stdout + done.stderr


def test_the_examples_of_the_release_greet_each_other(released, lab, build, tmp_path):
    examples, hosts = released / "tools/client/examples", TwoHosts(lab, build)

    def compiled(name):
        return [compile_c(tmp_path / name, examples / name, *["-lstdc++"] * name.endswith(".cpp"),
                          *linked_with(hosts.library.resolve()), headers=examples.with_name("c"))]
    callers = [compiled("hello.c"), compiled("hello.cpp"), [sys.executable, examples / "hello.py"]]
    for greeter, greeting in ((compiled("greeter.c"), "hello\n"),
                              ([sys.executable, examples / "greeter.py"], "hello Ada\n")):
        running = hosts.start("b", *greeter, "ROUTER")
        hosts.await_capability("greet/hello")
        assert [hosts.run("a", *each, "ROUTER") for each in callers] == [greeting] * 3
        running.kill()
        running.communicate()
        for agent in hosts.router.agents():
            hosts.router.command("agent", "remove", agent)
