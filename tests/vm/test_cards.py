# SPDX-License-Identifier: BSD-3-Clause
"""The router with DPDK's drivers for PCI cards, which QEMU emulates."""
from __future__ import annotations

from collections.abc import Callable, Iterator

import pytest

from lab.laboratory import Laboratory, PatientAgent
from vm.cards import CARDS, MANY_QUEUES, Card
from vm.virtual_router import VirtualRouter

AGENTS = 40  # each has a UDP port of its own, so that the card spreads them over all its queues
STEPS = (1, 3, 7)  # from an agent to the one it writes to; each goes through all agents
MESSAGES = 100  # from each of two agents
LINK_SECONDS = 60.0

NewAgent = Callable[..., PatientAgent]


@pytest.fixture(name="new_agent")
def agent_maker(lab: Laboratory, router: VirtualRouter) -> Iterator[NewAgent]:
    """Makes registered agents at the other end of a card's cable, for one test."""
    made = []

    def new_agent(card: Card, v6: bool = False) -> PatientAgent:
        agent = lab.agent(lab.namespaces["hosts"], card.address(2, v6), card.address(1, v6))
        made.append(agent)
        agent.register()
        return agent
    yield new_agent
    for agent in made:
        lab.closing.remove(agent)
        agent.close()
    for registered in router.agents():
        router.command("agent", "remove", registered)


def exchange(agents: list[PatientAgent], text: bytes) -> None:
    """Every agent sends a message to the next one, and all of them must arrive."""
    for sender, receiver in zip(agents, [*agents[1:], agents[0]]):
        sender.send(receiver.id, text + sender.id.bytes)
    for sender, receiver in zip(agents, [*agents[1:], agents[0]]):
        message = receiver.receive(2.0)
        assert message is not None, f"no message {text!r} from {sender.id} to {receiver.id}"
        assert message.payload == text + sender.id.bytes


@pytest.mark.parametrize("card", MANY_QUEUES, ids=lambda card: card.name)
def test_a_card_with_many_queues_loses_no_agent(new_agent: NewAgent, card: Card) -> None:
    agents = [new_agent(card) for _ in range(AGENTS)]
    for step in STEPS:
        exchange([agents[number * step % AGENTS] for number in range(AGENTS)], b"to the next")


@pytest.mark.parametrize("v6", [False, True], ids=["ipv4", "ipv6"])
@pytest.mark.parametrize("card", CARDS, ids=lambda card: card.name)
def test_two_agents_exchange_messages(new_agent: NewAgent, card: Card, v6: bool) -> None:
    agents = [new_agent(card, v6) for _ in range(2)]
    for number in range(MESSAGES):
        exchange(agents, bytes([number]))


def test_messages_pass_from_card_to_card(new_agent: NewAgent) -> None:
    exchange([new_agent(card) for card in CARDS], b"to the next card")


@pytest.mark.parametrize("card", CARDS, ids=lambda card: card.name)
def test_a_cable_is_pulled_and_put_back(router: VirtualRouter, new_agent: NewAgent,
                                        card: Card) -> None:
    agents = [new_agent(card) for _ in range(2)]
    others = [new_agent(other) for other in CARDS if other is not card]
    machine = router.running_machine()
    with machine.cable_pulled(card):
        machine.console.find(f"port {card.name}: link down", LINK_SECONDS)
        assert not router.ports()[card.name]["up"]
        exchange(others, b"while one cable is out")
    machine.console.find(f"port {card.name}: link up", LINK_SECONDS)
    assert router.ports()[card.name]["up"]
    exchange([*agents, *others], b"with all cables")
