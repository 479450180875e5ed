# SPDX-License-Identifier: BSD-3-Clause
"""An agent ends only when another living process has its id, and a new process gets its id back."""
import signal

import pytest

import posthaste
from lab.namespaces import wait_until
from lab.site import R1, R2, R3, SHARED, Site, new_id
from lab.timing import HANG_SECONDS
from testkit.agents.echoes import ALL, NEW, PATIENCE


@pytest.mark.timed
def test_agents_at_the_shared_address_outlive_a_pause_of_the_master(echoes):
    agents = echoes.start(ALL, SHARED)
    with echoes.site.faults.pause(1):
        echoes.await_at(2, agents)
    echoes.site.await_cluster()
    wait_until(lambda: all(echoes.site.routers_of(each.id) == [1] for each in agents), PATIENCE)
    echoes.all_answer(agents)


@pytest.mark.timed
def test_agents_behind_a_gateway_follow_its_new_ports_and_its_new_mac(echoes):
    site = echoes.site
    agents = echoes.start(ALL, R1, host=site.behind_gateway(nat=True))
    for fault in (site.faults.nat_rebinding, site.faults.new_gateway_mac):
        moves = [site.routers[1].command("show", "agent", each.id)["moves"] for each in agents]
        fault()
        echoes.asker.request(agents[0].id, b"a NAT's ICMP error is no death", timeout=PATIENCE)
        echoes.all_answer(agents)
        assert all(site.routers[1].command("show", "agent", each.id)["moves"] > before
                   for each, before in zip(agents, moves))


@pytest.mark.timed
def test_agents_follow_a_new_address_of_their_host(echoes):
    # A connected socket of the C library keeps its address until the router is lost.
    agents = echoes.start(ALL, R1)
    echoes.site.host(1).ip("address", "flush", "dev", "eth0")
    echoes.site.host(1).address("eth0", "10.7.0.77/24")
    echoes.all_answer(agents)


@pytest.mark.timed
@pytest.mark.parametrize("router", [R1, R2], ids=["same router", "other router"])
def test_a_successor_ends_a_process_only_while_it_lives(echoes, router):
    """If a router stalls, the first process registers again, and so takes the id back."""
    keys = [echoes.site.lab.folder / f"{client}.pem" for client in ALL]
    first = [echoes.launch(client, R1, key_file=key) for client, key in zip(ALL, keys)]

    def successors():
        launched = [echoes.launch(client, router, host=2, agent=each.id, key_file=key)
                    for client, key, each in zip(ALL, keys, first)]
        return [each.awaits("registered") for each in launched]

    for each in first:
        each.awaits("registered").process.send_signal(signal.SIGSTOP)
    for each in successors():
        each.process.kill()
        each.process.wait()
    for each in first:
        each.process.send_signal(signal.SIGCONT)
    echoes.all_answer(first)
    second = successors()
    for each in first:
        each.awaits("taken")
    echoes.all_answer(second)


@pytest.mark.timed
def test_a_new_process_outranks_a_dead_one_that_had_changed_routers(echoes):
    site = echoes.site
    keys = [site.lab.folder / f"{client}.pem" for client in ALL]
    first = [echoes.launch(client, R2, R3, key_file=key) for client, key in zip(ALL, keys)]
    for each in first:
        each.awaits("registered")
    with site.faults.stop(2):
        echoes.await_at(3, first)
        site.faults.link_down("h1")
    site.await_cluster()
    second = [echoes.launch(client, R2, R3, host=2, agent=each.id, key_file=key)
              for client, key, each in zip(ALL, keys, first)]
    echoes.all_answer([each.awaits("registered") for each in second])
    wait_until(lambda: all(site.routers_of(each.id) == [2] for each in first), PATIENCE)


@pytest.mark.timed
def test_a_new_key_is_told_how_long_it_waits_and_what_shortens_that(echoes):
    site = echoes.site
    holder = site.agent(R1).echo()
    echoes.asker.reaches(holder.id)
    # The asker's router can learn of the holder before r2 does.
    wait_until(lambda: site.routers[2].command("lookup", holder.id)["answer"] == "remote", PATIENCE)
    with site.faults.kill(1):
        with pytest.raises(posthaste.IdInUse, match=r"which is down.* free in (29\d|300) s, at "
                           "once with its key file or after posthastectl agent release"):
            site.agent(R2, host=2, id=holder.id, timeout=60)
        site.routers[2].command("agent", "release", holder.id)
        echoes.asker.reaches(site.agent(R2, host=2, id=holder.id).echo().id)


@pytest.mark.timed
def test_an_agent_that_a_router_refuses_goes_on_to_the_next(echoes):
    site = echoes.site
    running = echoes.start(NEW, R1, R2)
    alone = site.agent(R1).echo()
    with site.faults.lack_secret(1):
        opening = echoes.start(NEW, R1, R2)
        echoes.await_at(2, running + opening)
        echoes.all_answer(running + opening)
        wait_until(lambda: alone.state == "lost", PATIENCE)
        assert "secret" in alone.states[-1][1]
        with site.faults.lack_secret(2):
            for each in [echoes.launch(client, R1, R2) for client in NEW]:
                assert "failed Refused" in each.awaits("failed").output()
    wait_until(lambda: alone.state == "registered", PATIENCE)
    echoes.asker.reaches(alone.id)


@pytest.mark.slow
def test_an_agent_without_on_state_logs_why_it_is_refused(lab, caplog):
    site = Site(lab).start()
    site.agent(R1, timeout=HANG_SECONDS).on_state = None
    with site.faults.lack_secret(1):
        wait_until(lambda: "secret" in caplog.text)


@pytest.mark.timed
def test_a_refused_capability_does_not_end_its_agent(echoes):
    agent = echoes.site.agent(R1).echo()
    agent.serve("b/of-another-tenant", agent.take)
    wait_until(lambda: len(agent.states) > 1, PATIENCE)
    assert agent.states[1][0] == "registered" and "b/of-another-tenant" in agent.states[1][1]
    agent.serve("a/own", agent.take)
    echoes.asker.reaches("a/own")
    assert agent.state == "registered"


def survivor(first, second, registers):
    """Of two agents with one key. `registers` is that of the first before the second opened.
    The second may end only if the first has registered again, as it does when a router stalls."""
    wait_until(lambda: "taken" in (first.state, second.state), PATIENCE,
               lambda: f"the end of one of {first.states} and {second.states}")
    if first.state == "taken":
        return second
    wait_until(lambda: first.registers() > registers, PATIENCE,
               lambda: f"a cause for the successor's end: {first.states}, {second.states}")
    return first


@pytest.mark.timed
def test_an_agent_with_a_key_may_move_any_number_of_times(echoes):
    site = echoes.site
    options = {"id": new_id(), "key_file": site.lab.folder / "key.pem"}
    holder = site.agent(R1, **options).echo()
    for router in (R2, R1) * 7:
        before = holder
        for _ in range(5):
            registers = before.registers()
            holder = survivor(before, site.agent(router, **options).echo(), registers)
            if holder is not before:
                break
        assert before.state == "taken", f"it registers again and again: {before.states}"
    echoes.asker.reaches(holder.id)
    assert holder.received


@pytest.mark.timed
def test_one_of_two_processes_with_a_key_outlives_a_pause_of_the_first_ones_router(echoes):
    site = echoes.site
    options = {"id": new_id(), "key_file": site.lab.folder / "key.pem"}
    first = site.agent(R1, **options).echo()
    registers = first.registers()
    with site.faults.pause(1):
        wait_until(lambda: first.state == "lost", PATIENCE)
        second = site.agent(R2, **options).echo()
    holder = survivor(first, second, registers)
    echoes.asker.reaches(holder.id)
    assert holder.received
