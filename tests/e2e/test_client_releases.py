# SPDX-License-Identifier: BSD-3-Clause
"""Clients of the earlier release and of this one work together, through the routers of both."""
import contextlib
import itertools

import pytest

from client_peers import Peers, earlier_programs_of, padded, programs_of
from lab.hosts import TwoHosts
from lab.laboratory import Laboratory

NEW, EARLIER = ["blocking", "c"], ["earlier-blocking", "earlier-c"]
MIXED = [*itertools.product(NEW, EARLIER), *itertools.product(EARLIER, NEW)]


@pytest.fixture(name="programs", scope="module")
def programs_of_both_releases(build, earlier_clients, tmp_path_factory):
    return programs_of(build, tmp_path_factory.mktemp("programs")) | \
        earlier_programs_of(earlier_clients)


@pytest.fixture(name="shared", scope="module", params=["build", "earlier_build"])
def hosts_of_a_router(build, request):
    with Laboratory(request.getfixturevalue(request.param)) as lab:
        yield TwoHosts(lab, build)
        assert lab.stop() == {"r": 0}


@pytest.fixture(name="peers")
def peers_of_one_test(shared, programs):
    with Peers(shared, programs) as peers:
        yield peers


@pytest.mark.parametrize("calling, providing", [*MIXED, ("blocking", "c")])
def test_requests_and_messages_arrive_once(peers, calling, providing):
    provider, caller = peers.provider(providing, "receiving"), peers.caller(calling)
    for losses in (contextlib.nullcontext(), peers.losing(1)):
        with losses:
            for to, size in itertools.product((peers.name, provider.id), (*[5] * 20, 1_400, 10**6)):
                answer = caller.request(to, "hello", size)
                assert (answer.name, answer.data) == ("ok", padded("hello", size))
                assert provider.got()[:2] == ("hello", size)
            sizes = [10] * 500 + [50_000] + [10] * 500  # the short ones are packed
            caller.post(provider.id, sizes)
            assert caller.outcome().name == "ok"
            assert sorted((int(got.word), got.size) for got in (provider.got() for _ in sizes)) == \
                [*enumerate(sizes)]


@pytest.mark.parametrize("calling, providing", [*zip(NEW, reversed(EARLIER)),
                                                ("earlier-blocking", "c")])
def test_a_named_conversation_has_one_provider(peers, calling, providing):
    providers = {each.id: each for each in (peers.provider(providing, "receiving")
                                            for _ in range(2))}
    caller = peers.caller(calling)
    with peers.losing(1):
        for conversation in range(1, 6):
            sizes = (5, 50_000, 5, 5)
            source, = {caller.request(peers.name, "hello", size, conversation=conversation).source
                       for size in sizes}
            assert [providers[source].got()[1:4] for _ in sizes] == \
                [(size, conversation, peers.name) for size in sizes]


@pytest.mark.parametrize("calling, providing", zip(NEW, reversed(EARLIER)))
def test_an_earlier_provider_answers_a_stream_and_gets_no_headers(peers, calling, providing):
    provider, caller = peers.provider(providing, "receiving"), peers.caller(calling)
    caller.begin("stream", peers.name, "hello", headers={"a": "b"})
    assert [part[3:] for part in caller.rest()[0]] == [(b"hello", {})]
    assert caller.request(peers.name, "once", repeat="never").data == b"once"
    assert caller.gather(peers.name, "all")[provider.id][:2] == ("Unsupported", False)
    assert [provider.got()[:2] for _ in range(2)] == [("hello", 5), ("once", 4)]


@pytest.mark.parametrize("calling, providing", zip(EARLIER, reversed(NEW)))
def test_an_earlier_caller_gets_joined_parts(peers, calling, providing):
    peers.provider(providing)
    caller = peers.caller(calling)
    assert caller.request(peers.name, "count 3 2").data == b"0.1.2."
    assert caller.request(peers.name, "break 3 2").name == "Failed"
