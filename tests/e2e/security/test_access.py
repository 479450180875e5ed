# SPDX-License-Identifier: BSD-3-Clause
"""Access rules at two routers, with the clients of this release and of the earlier one, and with
frames that pose as answers.

`vault` accepts nobody else, `billing` accepts `vault`, and `shop` has no rule."""
import contextlib
import itertools
import json
import subprocess
import uuid

import pytest

from lab.keyed import Prover, keyed, write_secrets
from lab.laboratory import Laboratory, client, program
from lab.namespaces import wait_until
from lab.timing import HANG_SECONDS
from testkit.agents.driver import (
    Peer, arguments, earlier_programs_of, kill_all, padded, programs_of, spawn)
from testkit.steady_cluster import steady_cluster

PACKED, ACKNOWLEDGE, REPORT, EXTENDED, PROBE, PART, FINAL = 32, 64, 128, 256, 1024, 32768, 32768
LIBRARY, UNSETTLED = ACKNOWLEDGE | EXTENDED, 1024
FAILURE, INFORM, REQUEST = 0x07, 0x08, 0x13
NO_PROVIDER, UNAUTHORISED, FORBIDDEN = 3, 7, 16
RULES = {"vault": {"accept_from": "vault"}, "billing": {"accept_from": "vault"}, "shop": {}}
NAMES = (f"job{number}/work" for number in itertools.count())


def secret_of(tenant):
    return tenant.ljust(32, "-")


class Teams:
    """Two routers with two workers each, and agents of the tenants on their hosts."""

    def __init__(self, lab, build, programs):
        self.lab, self.build, self.programs, self.started = lab, build, programs, []
        self.files = {name: write_secrets(lab.folder / name, secret_of(name)) for name in RULES}
        self.cluster = steady_cluster(lab, 2, extra=[("dataplane", {"workers": 2}), *(
            (f"tenant {name}", {"secret_file": self.files[name], **keys})
            for name, keys in RULES.items())]).start()
        self.routers = self.cluster.routers
        for number in self.routers:
            self.await_settled(self.raw("", number))

    @staticmethod
    def await_settled(agent):
        """Until then a router may lack providers, and refuses none of their messages for good."""
        def settled():
            agent.call("mistyped", want_error=True, flags=EXTENDED)
            return not agent.receive(HANG_SECONDS).flags & UNSETTLED
        wait_until(settled, what="the router is settled")

    def new_agent(self, tenant, number, *offers):
        agent = self.cluster.unregistered(number)
        agent = keyed(agent, Prover(secret_of(tenant))) if tenant else agent
        agent.register(capabilities=offers, lease_ms=600_000)
        return agent

    def raw(self, tenant, number, *offers):
        """An agent that both routers know."""
        agent = self.new_agent(tenant, number, *offers)
        self.cluster.await_route(agent.id, number)
        return agent

    def start(self, kind, tenant, number, role, **options):
        words = arguments(role, f"10.{number}.1.1", secret_file=self.files[tenant], **options)
        process = spawn(self.lab, self.cluster.hosts[number], *self.programs[kind], *words)
        self.started.append(process)
        return Peer(process).registered()

    def caller(self, kind, tenant, number):
        return self.start(kind, tenant, number, "call")

    def provider(self, kind, tenant, number, name, count=1):
        provider = self.start(kind, tenant, number, "provide", offer=name)
        self.await_providers(name, count)
        return provider

    def await_providers(self, name, count):
        def known(router):
            shown = router.command("show", "capabilities")
            return shown["waiting"] == 0 and any(
                (row["capability"], row["providers"]) == (name, count)
                for row in shown["capabilities"])
        wait_until(lambda: all(map(known, self.routers.values())), what=f"{name} is offered")

    def reload(self, tenant, **keys):
        for router in self.routers.values():
            router.configure([*router.sections, (f"tenant {tenant}", keys)])
            router.command("reload")

    @contextlib.contextmanager
    def changed(self, section, **keys):
        before = {router: router.sections for router in self.routers.values()}

        def load(*more):
            for router, sections in before.items():
                router.configure([*sections, *more])
                router.command("reload")
        try:
            load((section, keys))
            yield
        finally:
            load()

    def counted(self, tenant, key):
        return sum(row[key] for router in self.routers.values()
                   for row in router.command("show", "access") if row["tenant"] == tenant)


@pytest.fixture(name="shared", scope="module")
def routers_of_the_file(build, tmp_path_factory):
    programs = programs_of(build, tmp_path_factory.mktemp("programs"))
    with Laboratory(build, idle_sleep_us=1_000) as lab:
        yield Teams(lab, build, programs)
        assert lab.stop() == {"r1": 0, "r2": 0}


@pytest.fixture(name="teams")
def teams_of_one_test(shared, request):
    if "earlier-" in request.node.name and "earlier-c" not in shared.programs:
        shared.programs |= earlier_programs_of(request.getfixturevalue("earlier_clients"))
    yield shared
    kill_all(shared.started)


def slow(*values):
    """A case with a client of the earlier release."""
    return pytest.param(*values, marks=pytest.mark.slow)


def passes(sender, receiver, to=None, data=b"..", **fields):
    """Sends a frame. Returns 0 if it arrives, and else the error."""
    fields["flags"] = fields.get("flags", 0) | client.WANT_ERROR
    sent = sender.call(to, data, **fields) if to else sender.send(receiver.id, data, **fields)
    outcomes = []

    def decided():
        for agent, source in ((receiver, sender.id), (sender, client.ROUTER_ID)):
            while (frame := agent.receive(0.0)) is not None:
                if (frame.source, frame.message) == (source, sent.message):
                    outcomes.append(frame.performative if frame.type == client.ERROR else 0)
        return outcomes

    wait_until(decided, what="the frame or its error arrives")
    return outcomes[0]


@pytest.mark.parametrize("calling, providing, there", [
    ("blocking", "c", 2), ("c", "asyncio", 1), slow("earlier-blocking", "c", 2),
    slow("blocking", "earlier-c", 2), slow("earlier-c", "earlier-blocking", 2)])
def test_answers_come_back_to_a_tenant_that_accepts_nobody(teams, calling, providing, there):
    provider = teams.provider(providing, "billing", there, name := next(NAMES))
    caller = teams.caller(calling, "vault", 1)
    before = teams.counted("vault", "refused_to")
    for to, size in itertools.product((name, provider.id), (5, 60_000)):
        answer = caller.request(to, "hello", size)
        assert (answer.name, answer.data) == ("ok", padded("hello", size))
    caller.post(provider.id, [10] * 200)
    assert caller.outcome().name == "ok"
    caller.post(name, [10] * 600)  # in packs for the capability
    assert caller.outcome().name == "ok"
    caller.begin("stream", name, "count 3 2000")
    parts, end = caller.rest()
    assert ([part.data[:1] for part in parts], end.name) == ([b"0", b"1", b"2"], "ok")
    assert teams.counted("vault", "refused_to") == before


@pytest.mark.parametrize("calling, there", [
    ("asyncio", 1), ("c", 2), slow("earlier-blocking", 2)])
def test_a_refused_sender_gets_a_final_error(teams, calling, there):
    provider = teams.raw("billing", there, name := next(NAMES))
    teams.await_providers(name, 1)
    caller = teams.caller(calling, "shop", 1)
    wanted = ("Forbidden", False)
    for to, size in itertools.product((name, str(provider.id)), (5, 60_000)):
        assert caller.request(to, "hello", size)[:2] == wanted
    caller.post(str(provider.id), [10])
    assert caller.outcome()[:2] == wanted
    assert provider.receive(0.0) is None


@pytest.mark.parametrize("there", [1, 2])
def test_calling_a_frame_an_answer_opens_nothing(teams, there):
    vault, asked = teams.raw("vault", 1), teams.raw("shop", there, name := next(NAMES))
    others = [teams.raw("shop", there), teams.raw("", there)]
    teams.await_providers(name, 1)
    ids = {"conversation": 7}
    answers = [{"performative": INFORM, "flags": LIBRARY}, {"flags": REPORT | EXTENDED},
               {"performative": INFORM, "flags": LIBRARY | PROBE},
               {"performative": INFORM, "flags": LIBRARY | PART}]
    assert {passes(asked, vault, **ids, **answer) for answer in answers} == {UNAUTHORISED}
    assert passes(vault, asked, name, performative=REQUEST, flags=LIBRARY, **ids) == 0
    assert {passes(asked, vault, **ids, **answer) for answer in answers} == {0}
    assert {passes(other, vault, **ids, **answer)
            for other in others for answer in answers} == {UNAUTHORISED}
    for disguised in ({}, {"performative": REQUEST, "flags": LIBRARY},
                      {"performative": INFORM, "flags": LIBRARY | PACKED},
                      {"performative": INFORM, "flags": LIBRARY | PACKED, "strategy": 8},
                      {"performative": INFORM, "flags": EXTENDED | PART},
                      {"performative": INFORM, "flags": EXTENDED | PART, "strategy": 8}):
        assert passes(asked, vault, **ids, **disguised) == FORBIDDEN, disguised


def test_a_client_without_a_library_answers_within_the_conversation(teams):
    vault, plain = teams.raw("vault", 1), teams.raw("", 2)
    assert passes(vault, plain, performative=REQUEST, flags=LIBRARY, conversation=1) == 0
    assert passes(vault, plain, conversation=2) == 0
    assert [passes(plain, vault, conversation=each) for each in (1, 2, 3)] == [0, 0, FORBIDDEN]
    assert passes(plain, vault, performative=REQUEST, conversation=1) == FORBIDDEN


@pytest.mark.parametrize("there", [1, 2])
def test_a_frame_on_a_way_back_names_no_capability(teams, there):
    vault, plain = teams.raw("vault", 1), teams.raw("", there)
    assert passes(vault, plain, performative=REQUEST, flags=LIBRARY, conversation=1) == 0
    other, name = (99, b"x"), (client.TLV_CAPABILITY, b"vault/open")
    for fields in ({}, {"performative": INFORM, "flags": LIBRARY}):
        assert [passes(plain, vault, conversation=1, tlvs=tlvs, **fields)
                for tlvs in ([other], [name], [other, name])] == [0, FORBIDDEN, FORBIDDEN]


@pytest.mark.parametrize("calling, tenant, there", [("c", "vault", 2), ("blocking", "shop", 1)])
def test_a_narrowed_rule_ends_an_open_stream(teams, calling, tenant, there):
    with teams.changed("tenant billing", accept_from="vault, shop"):
        provider = teams.provider("c", "billing", there, name := next(NAMES))
        caller = teams.caller(calling, tenant, 1)
        caller.begin("stream", name, "count 1000000 5", timeout=10 * HANG_SECONDS)
        assert (caller.next_part().name, provider.got().word) == ("ok", "count")
        with teams.changed("tenant billing", accept_from="billing"):
            provider.expect("stopped")
            assert caller.rest()[1][:2] == ("Forbidden", True)


def test_a_narrowed_rule_ends_only_the_requests_that_it_forbids(teams):
    providers = [teams.provider("c", "shop", 2, next(NAMES)) for _ in range(2)]
    callers = [teams.caller("blocking", "vault", 1), teams.caller("c", "billing", 1)]
    for caller, provider in zip(callers, providers):
        caller.begin("request", provider.id, "pause", timeout=HANG_SECONDS)
        assert provider.got().word == "pause"
    with teams.changed("tenant shop", accept_from="billing"):
        # It is Gone if the rule has come before the provider's report.
        assert callers[0].outcome()[:2] in (("Forbidden", True), ("Gone", True))
        providers[1].write("\n")
        assert callers[1].outcome().name == "ok"


def test_no_frame_of_a_provider_renews_the_right_of_a_caller(teams):
    provider, caller = teams.raw("billing", 1), teams.raw("shop", 1)
    for flags in (LIBRARY, LIBRARY | PART, LIBRARY | PROBE | PART):
        assert passes(provider, caller, performative=INFORM, flags=flags) == UNAUTHORISED
    assert passes(provider, caller, performative=FAILURE, flags=LIBRARY) == 0
    assert passes(caller, provider, flags=REPORT | EXTENDED) == 0
    assert passes(caller, provider, data=b"", performative=INFORM,
                  flags=LIBRARY | PROBE) == FORBIDDEN


def test_a_conversation_leaves_a_foreign_provider_of_an_exclusive_name(teams):
    foreign = teams.provider("c", "shop", 2, name := next(NAMES))
    caller = teams.caller("c", "vault", 1)
    assert caller.request(name, "hello", conversation=5).source == foreign.id
    owner = teams.provider("c", "billing", 1, name, 2)
    sender, plain = teams.raw("vault", 1), teams.raw("", 1)
    names = [(client.TLV_CAPABILITY, each.encode()) for each in ("free", name)]
    with teams.changed("tenant billing", capabilities=name, exclusive=True):
        teams.await_providers(name, 1)
        assert passes(sender, plain, tlvs=names) == NO_PROVIDER
        assert passes(sender, plain, tlvs=names[:1]) == 0
        for size in (5, 60_000):
            assert caller.request(name, "hello", size, conversation=5).source == owner.id


def test_a_rule_against_control_characters_stops_only_those_of_programs(teams):
    with teams.changed("policy control", expression=r"[\x00-\x08]", action="drop"):
        teams.provider("c", "billing", 2, name := next(NAMES))
        caller = teams.caller("c", "vault", 1)
        wait_until(lambda: caller.request(name, "\1").name == "Refused", what="the policy holds")
        for size in (5, 60_000):
            assert caller.request(name, "hello", size, headers={"a": "b"}).headers == {"a": "b"}
            assert caller.request(name, "hello", size, headers={"a": "\1"}).name != "ok"
        caller.post(name, [10, 30] * 300)
        assert caller.outcome().name == "ok"


def test_a_capability_goes_only_to_providers_that_accept_the_sender(teams):
    name = next(NAMES)
    closed = [teams.raw("billing", number, name) for number in (1, 1, 2, 2)]
    sender = teams.raw("shop", 1)
    teams.await_providers(name, 4)
    assert passes(sender, closed[0], name, flags=EXTENDED) == FORBIDDEN
    assert passes(sender, closed[0], name, to_all=True) == FORBIDDEN
    shops = [teams.raw("shop", number, name) for number in (1, 2)]
    teams.await_providers(name, 6)
    got = {each.id: [] for each in shops}

    def have_got(count):
        for shop in shops:
            while (frame := shop.receive(0.0)) is not None:
                got[shop.id].append(frame.conversation)
        return sum(map(len, got.values())) == count

    for round_, strategy in enumerate(client.STRATEGIES, 1):
        for conversation in (*range(100 * round_, 100 * round_ + 30),) * 2:
            sender.call(name, b"x", strategy=strategy, conversation=conversation)
        wait_until(lambda count=60 * round_: have_got(count), what=f"{strategy} has delivered")
    first, second = map(set, got.values())
    assert first and second and not first & second
    sender.call(name, b"x", to_all=True)
    wait_until(lambda: have_got(242), what="each shop has its copy")
    assert [each.receive(0.0) for each in closed] == [None] * 4


def heard(sender, name, agents):
    """How many copies of a message to all each agent gets."""
    copies = []
    sender.call(name, b"news", to_all=True)
    for agent in agents:
        sender.send(agent.id, b"end")
        copies.append(len([*iter(lambda at=agent: at.receive(HANG_SECONDS).payload, b"end")]))
    return copies


def test_patterns_get_messages_to_all_beside_the_exact_name(teams):
    name, sender = next(NAMES), teams.raw("shop", 1)
    globs = [("glob", name[:-4] + end) for end in ("*", "w*")]
    closed, near, far, twice = (teams.raw(*each) for each in (
        ("billing", 1, name), ("shop", 1), ("shop", 2), ("shop", 1)))
    teams.await_providers(name, 1)
    for agent, patterns in ((near, globs[:1]), (far, globs[1:]), (twice, globs)):
        agent.register(patterns=patterns, lease_ms=600_000)
    wait_until(lambda: heard(sender, name, (near, far, twice)) == [1, 1, 1])
    twice.register(capabilities=[name], patterns=globs, lease_ms=600_000)
    closed.register(patterns=globs, lease_ms=600_000)
    teams.await_providers(globs[1][1], 3)
    assert heard(sender, name, (near, far, twice)) == [1, 1, 1]
    assert [len(sender.query(name, flags, room=64)) for flags in (0, 8)] == [1, 3]
    assert all(passes(sender, twice, name, conversation=each) == 0 for each in range(1, 9))
    assert closed.receive(0.0) is None
    for agent in (closed, near, far, twice):
        agent.deregister()


def test_messages_to_all_are_reported_to_a_closed_tenant(teams):
    name = next(NAMES)
    providers = [teams.provider("c", "billing", number, name, number) for number in (1, 2)]
    caller = teams.caller("blocking", "vault", 1)
    before = teams.counted("vault", "refused_to")
    for size in (5, 300_000):  # the long one needs reports to go on
        caller.begin("to-all", name, "hello", size)
        assert caller.outcome().name == "ok"
        assert [provider.got()[:2] for provider in providers] == [("hello", size)] * 2
    assert teams.counted("vault", "refused_to") == before


@pytest.mark.parametrize("kind", ["asyncio", "blocking", "c"])
def test_a_receiver_learns_the_tenant_of_a_sender(teams, kind):
    asker = teams.caller(kind, "billing", 1)

    def tenant_of(agent):
        asker.begin("tenant", str(agent))
        outcome = asker.outcome()
        return outcome.data.decode() if outcome.name == "ok" else outcome.name

    assert [tenant_of(teams.raw(tenant, number).id) for tenant, number in
            (("vault", 1), ("vault", 2), ("shop", 2), ("", 2))] == ["vault", "vault", "shop", ""]
    assert tenant_of(uuid.uuid4()) == "UnknownAgent"


@pytest.mark.virtual
def test_the_first_message_of_a_new_agent_passes(lab, build):
    teams = Teams(lab, build, {})
    receiver = teams.raw("billing", 2)
    for _ in range(10):
        assert passes(teams.new_agent("vault", 1), receiver) == 0


def test_a_static_agent_has_no_tenant_and_is_open(teams):
    static, vault = teams.cluster.unregistered(1), teams.raw("vault", 1)
    address = "{}:{}".format(*static.socket.getsockname()[:2])
    teams.routers[1].command("agent", "add", static.id, port="edge1", address=address)
    assert passes(static, vault, conversation=1) == FORBIDDEN
    assert passes(vault, static, conversation=1) == 0
    assert passes(static, vault, conversation=1) == 0


def test_a_rule_is_tried_and_changed_by_reloads(teams):
    sender, receiver = teams.raw("shop", 1), teams.raw("billing", 1)
    refused, counted = (teams.counted("shop", key) for key in ("refused_from", "would_refuse_from"))
    try:
        teams.reload("billing", enforce=False)
        wait_until(lambda: passes(sender, receiver) == 0, what="the rule only counts")
        assert teams.counted("shop", "would_refuse_from") == counted + 1
        teams.reload("billing", enforce=True, accept_from="shop")
        wait_until(lambda: passes(teams.raw("vault", 1), receiver) == FORBIDDEN)
        assert passes(sender, receiver) == 0
    finally:
        teams.reload("billing", enforce=True, accept_from="vault")
    wait_until(lambda: passes(sender, receiver) == FORBIDDEN, what="the rule holds again")
    assert teams.counted("shop", "refused_from") > refused
    assert 'posthaste_access_would_refuse_to_frames_total{tenant="billing"} 1' in \
        subprocess.run([program(teams.build, "posthastectl"), "--socket", teams.routers[1].socket,
                        "show", "metrics"], capture_output=True, text=True, check=True).stdout


def test_the_target_of_a_redirect_answers_whatever_the_rules_say(teams):
    """The policy for frames that leave keeps some fragments, and runs them again."""
    router, first, scan = teams.routers[1], next(NAMES), next(NAMES)
    teams.provider("c", "billing", 1, scan)
    teams.provider("c", "shop", 1, first)
    closed, caller, before = teams.raw("vault", 1), teams.caller("c", "shop", 1), router.sections
    router.configure([
        *before, ("policy scan", {"expression": "^count", "action": "redirect",
                                  "redirect": scan}),
        ("policy leaving", {"expression": "never", "action": "drop", "direction": "out"})])
    try:
        router.command("reload")
        assert caller.request(scan, "hello").name == "Forbidden"
        receiver = caller.request(first, "hello").source
        wait_until(lambda: caller.request(first, "count 1 5").source != receiver)
        answer = caller.request(first, "count 1 5", 60_000)
        assert (answer.name, answer.data) == ("ok", b"0....") and answer.source != receiver
        assert caller.request(str(closed.id), "count 1 5").name == "Forbidden"
        far = teams.caller("c", "shop", 2)
        far.begin("stream", first, "count 3 5", timeout=HANG_SECONDS)
        parts, end = far.rest()
        assert ([part.source for part in parts], end.name) == ([answer.source] * 3, "ok")
    finally:
        router.configure(before)
        router.command("reload")


def test_a_trace_names_the_rule(teams):
    sender, receiver, router = teams.raw("shop", 1), teams.raw("billing", 1), teams.routers[1]
    with subprocess.Popen([program(teams.build, "posthastectl"), "--socket", router.socket,
                           "--json", "trace", "--drop", "forbidden", "--count", "1"],
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as trace:
        teams.lab.processes.append(trace)
        assert "Ctrl-C" in trace.stderr.readline()
        wait_until(lambda: passes(sender, receiver) and trace.poll() is not None)
        stages = json.loads(trace.stdout.readline())["hops"][0]["stages"]
    lines = router.ini.read_text().splitlines()
    line = lines.index("accept_from = vault", lines.index("[tenant billing]")) + 1
    assert stages["access"].startswith("shop to billing: refused by ")
    assert stages["access"].endswith(f"r1.ini:{line}")


@pytest.mark.timed
@pytest.mark.parametrize("number", [1, 2])
def test_a_request_in_hand_is_answered_after_a_router_has_restarted(teams, number):
    provider = teams.provider("c", "billing", 2, name := next(NAMES))
    caller = teams.caller("blocking", "vault", 1)
    caller.begin("request", name, "pause", timeout=HANG_SECONDS)
    assert provider.got().word == "pause"
    teams.routers[number].stop()
    teams.routers[number].start()
    provider.write("\n")
    assert caller.outcome()[:1] == ("ok",)
    teams.cluster.await_peers()
    for each in teams.routers:
        teams.await_settled(teams.raw("", each))
