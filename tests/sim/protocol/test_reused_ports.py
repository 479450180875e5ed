# SPDX-License-Identifier: BSD-3-Clause
"""An agent gets the UDP port of a dead provider, which offered the same names in another tenant."""
import contextlib
from functools import partial

import pytest

from sim.clients.c_core import AgentOptions, Notify
from sim.clients.calls import Call
from sim.clients.ports import Heir
from sim.clients.processes import World
from sim.clients.routers import SECURED_SITE
from sim.clients.wire import ACK, REGISTER, UNAUTHORISED

LEASE = 10
CONFLICT = 14
ISOLATED = {**SECURED_SITE, "tenant a": {**SECURED_SITE["tenant a"], "accept_from": "a"}}


class Scene(World):
    """Tenant a has a caller and a provider. Heirs belong to tenant b."""

    def __init__(self, core, offer="job"):
        super().__init__(1, core, lease=LEASE, changes=ISOLATED)
        self.offer, self.notices = offer, []
        self._notify = Notify(lambda context, error, text: self.notices.append(text))
        self.clock.run(6)  # routers that start postpone tokens
        self.caller, self.former = self.join("a"), self.join("a", offer)
        self.clock.run(1)
        assert self.cluster.sessions[self.former.id].router == 0

    def join(self, tenant, *offers, **link):
        options = AgentOptions(secret_file=bytes(self.cluster.secret_files[tenant]),
                               notify=self._notify)
        return self.start(offers, core=partial(self.core, options=options), **link)

    def heir(self, **link):
        plain, self.process = self.process, Heir
        made = self.join("b", self.offer, **link)
        self.process = plain
        return made

    def send_for(self, seconds):
        """Every kind of message for the former provider, each 10 ms."""
        for _ in range(round(seconds * 100)):
            self.caller.call(Call("job", timeout=0.3))
            self.caller.call(Call(self.former.id, timeout=0.3))
            for _ in range(3):
                self.caller.call(Call("job", is_request=False, timeout=0.3, conversation=1))
            self.caller.core.send_to_all("job", b"0000000:", self.clock.now)
            self.clock.run(0.01)

    def assert_serves_only_its_tenant(self, heir):
        assert heir.message_frames and not heir.received and not heir.sent_frames
        assert self.cluster.sessions[heir.id].process is heir
        caller = self.join("b")
        self.clock.run(0.5)
        call = caller.call(Call("job"))
        self.settle()
        assert call.outcome == "ok" and heir.received == [call]


@pytest.fixture(name="scene")
def two_tenants(core, request):
    with contextlib.closing(Scene(core, getattr(request, "param", "job"))) as made:
        yield made


@pytest.mark.parametrize("scene", ["job", "j*"], indirect=True)
def test_a_new_agent_takes_another_port_at_once(scene):
    scene.former.kill()
    heir, begun = scene.heir(delay=0.02).inherit(scene.former), scene.clock.now
    scene.send_for(0.5)
    assert heir.registered_at < begun + 0.15 and scene.cluster.errors[CONFLICT] == 1
    assert all(b"subscribers that reject this tenant" in notice for notice in scene.notices)
    scene.assert_serves_only_its_tenant(heir)


def test_an_agent_on_a_fixed_port_waits_for_the_lease_and_says_so(scene):
    scene.former.kill()
    heir, begun = scene.heir().inherit(scene.former), scene.clock.now
    heir.has_fixed_port = True
    scene.send_for(0.5)
    scene.clock.run(LEASE + 3)
    assert begun + LEASE < heir.registered_at < begun + LEASE + 3
    assert scene.cluster.errors[CONFLICT] < 8 + 4 * (LEASE + 3)
    assert len(scene.notices) == 1 and b"another agent at this UDP port" in scene.notices[0]
    scene.assert_serves_only_its_tenant(heir)


def test_messages_from_another_router_of_the_list_are_dropped(scene):
    scene.cluster.crash(0)
    scene.clock.run(3)
    scene.cluster.restart(0)
    scene.clock.run(3)
    assert scene.cluster.sessions[scene.former.id].router == 1
    scene.former.kill()
    heir = scene.heir().inherit(scene.former)
    scene.send_for(0.5)
    assert scene.cluster.sessions[heir.id].router == 0 and not scene.cluster.errors[CONFLICT]
    scene.cluster.crash(0)
    scene.send_for(2.5)
    assert scene.cluster.sessions[heir.id].router == 1 and scene.cluster.errors[CONFLICT] == 1
    scene.assert_serves_only_its_tenant(heir)


def test_a_running_agent_leaves_a_port_that_its_nat_has_reused(scene):
    heir = scene.heir(delay=0.02)
    scene.clock.run(2)
    scene.former.kill()
    heir.inherit(scene.former)
    assert scene.clock.run(2, lambda: scene.cluster.errors[UNAUTHORISED])
    scene.send_for(0.5)
    assert scene.cluster.errors[CONFLICT] == 1
    scene.assert_serves_only_its_tenant(heir)


def test_messages_that_overtake_the_ack_frame_are_not_lost(scene):
    caller, heir = scene.join("b"), scene.heir()
    hear, late = heir.hear, []
    heir.hear = lambda *arrival: \
        late.append(arrival) if arrival[1][3:5] == bytes((ACK, REGISTER)) else hear(*arrival)
    assert scene.clock.run(1, lambda: late)
    scene.clock.run(0.02)
    call = caller.call(Call("job", is_request=False, bare=True))
    scene.clock.run(0.1)
    assert heir.message_frames == 1 and not heir.received
    hear(*late[0])
    scene.clock.run(0.01)
    assert heir.received == [call]
