# SPDX-License-Identifier: BSD-3-Clause
"""The C library as it is on systems other than Linux. The programs of other tests run with it."""
import pytest

from e2e.c_client import (
    test_c_closing as closing, test_c_kernel as kernel, test_c_names as names,
    test_c_offers as offers, test_c_process as process)
from e2e.c_client.test_c_names import \
    routers_on_three_addresses  # noqa: F401  (the fixture "bench")
from e2e.python_client import test_python_client_calls as python
from testkit.c_programs import output_of, program_of, run_scenario
from testkit.python_programs import Program

ONLY_LINUX = {"epoll_create1", "epoll_ctl", "epoll_wait", "eventfd", "eventfd_read",
              "eventfd_write", "timerfd_create", "timerfd_settime", "ppoll", "recvmmsg", "sendmmsg",
              "dup3", "sem_init", "secure_getenv"}
NOT_IN_MACOS = ONLY_LINUX | {"pipe2", "mempcpy", "memrchr", "getrandom", "malloc_usable_size",
                             "sem_timedwait", "pthread_condattr_setclock", "clock_nanosleep",
                             "explicit_bzero", "reallocarray", "syscall"}


@pytest.fixture(name="library", autouse=True)
def library_for_all_programs(build, monkeypatch):
    folder = build.resolve() / "tests/e2e/c_client/posix"
    monkeypatch.setenv("LD_LIBRARY_PATH", str(folder))
    return folder / "libposthaste.so.2"


def imports_of(library):
    return {line.split()[-1].partition("@")[0]
            for line in output_of("nm", "--dynamic", "--undefined-only", library).splitlines()}


def test_it_calls_only_what_macos_has(build, library):
    assert ONLY_LINUX <= imports_of(build / "tools/client/c/libposthaste.so")
    assert imports_of(library) & NOT_IN_MACOS == set()


def test_the_programs_get_this_library(build, library):
    assert str(library) in output_of("ldd", program_of("kernel", build))


@pytest.mark.parametrize("program, name", [
    ("system", "small_buffers_and_a_full_device"), ("system", "many_files"),
    ("system", "event_loop"), ("kernel", "the_thread_takes_over"),
    ("kernel", "threads_share_agents"), ("kernel", "handlers_of_both_kinds"),
    ("kernel", "answers_do_not_wait_for_a_handler"),
    pytest.param("kernel", "a_signal_handler_holds_the_reader_up", marks=pytest.mark.timed)])
def test_agents_talk(build, program, name):
    with kernel.Relay() as relay:
        run_scenario(program_of(program, build), name, relay)
    assert not relay.trains


@pytest.mark.parametrize("name", ["long_requests", "mixed_lengths"])
def test_long_messages_and_many_short_ones_arrive(build, name):
    with kernel.Relay() as relay, \
            kernel.started(program_of("kernel", build), name, relay) as scenario:
        scenario.expect("answered")
        kernel.end(scenario)


def test_a_reader_can_be_cancelled(build):
    kernel.test_callers_read_the_socket(program_of("kernel", build), "cancelled_readers")


@pytest.mark.parametrize("name", ["signals_end_calls", "calls_go_on_with_restart",
                                  "signal_that_is_blocked_later", "cancelled_thread"])
def test_signals(build, name):
    process.test_signals_work_as_in_any_library(program_of("process", build), name)


def test_fork(build):
    program = program_of("process", build)
    process.test_children_fail_at_once_and_leave_the_parent_alone(program)
    process.test_a_child_does_not_keep_the_port_of_a_dead_parent_open(program)


@pytest.mark.timed
def test_a_full_socket(build, lab):
    process.test_calls_end_by_their_timeout_while_the_socket_is_full(program_of("process", build),
                                                                     lab)


def test_closing(build):
    program = program_of("closing", build)
    closing.test_finish_names_each_message_that_is_lost(program)
    closing.test_a_request_that_the_program_has_not_received_fails(program)
    closing.test_the_last_answer_is_reported(program)


@pytest.mark.slow
@pytest.mark.parametrize("test", [names.test_all_addresses_of_a_name_are_tried,
                                  names.test_the_name_of_a_lost_router_is_looked_up_again])
def test_moves_between_routers(build, bench, test):
    test(program_of("names", build), bench)


def test_through_a_router(build, hosts):
    offers.test_through_a_router(program_of("offers", build), hosts,
                                 "strategies_conversations_and_drain")


def test_the_python_package(hosts, library):
    hosts.library = library.parent
    loaded, = Program(hosts, "a", "say(posthaste.library.path())").lines()
    assert library.samefile(loaded)
    python.test_one_task_has_many_posts_on_their_way_and_learns_the_end_of_each(hosts)
