# SPDX-License-Identifier: BSD-3-Clause
"""Senders to all providers, and their listeners."""
import collections
import math
import random

from frames import read_tlvs

from .calls import data_of, number_of
from .processes import Process, World
from .wire import MESSAGE, PACKED, PROBE, REGISTER, REPORT, TO_ALL, TO_PROVIDER, flags_of

NAME = "news"
SOCKET_FRAMES = 184  # of 1 472 bytes, with Linux's default


class Member(Process):
    """Sends numbered messages, or checks those that it gets."""

    def __init__(self, *arguments):
        self.got = collections.defaultdict(list)  # numbers, by sender
        self.told = 0  # by the messages
        self.frames = None  # a list: it is a basic client, whose program gets each frame
        self.unreachable = set()  # routers
        self.overflows = 0
        self.damage = 0.0
        self.checks = True  # that its messages are those of send()
        self.taken = 0
        self.sent = []
        self.sent_at = []
        self.longest_wait = 0.0  # of a message, from its sending
        self.last_at = math.inf
        super().__init__(*arguments)

    def _arrive(self, datagram):
        if self.frames is not None and datagram[3] == MESSAGE:
            self.frames.append(datagram)
        elif len(self.socket) >= SOCKET_FRAMES:
            self.overflows += 1
        elif self.damage and datagram[3] == MESSAGE and self.clock.random.random() < self.damage:
            damaged, pick = bytearray(datagram), self.clock.random
            at = pick.choice((8, 9, 59, 63, *range(64, min(len(datagram), 130))))
            damaged[at] = pick.choice((damaged[at] ^ 1 << pick.randrange(8), 0, 255))
            super()._arrive(bytes(damaged))
        else:
            super()._arrive(datagram)

    def become_basic(self):
        """Registers again without the extended flag."""
        self.frames = []
        self.later(0, self.core.offer, NAME, self.clock.now)
        self.clock.run(1)

    def _carry_up(self, router, datagram):
        if router in self.unreachable:
            return
        if datagram[3] == REGISTER and self.frames is not None:
            datagram = datagram[:8] + bytes(2) + datagram[10:]
        if datagram[3] == MESSAGE:
            flags, is_to_all = flags_of(datagram), datagram[5] & 15 == TO_ALL
            self.world.frames["report" if flags & REPORT else "status" if flags & PROBE else
                              "to all" if is_to_all else "repeated"] += 1
            assert bool(datagram[5] & TO_PROVIDER) == bool(
                not flags & REPORT and (flags & PACKED or not is_to_all and not flags & PROBE))
            assert flags & REPORT or dict(read_tlvs(datagram[64:(datagram[2] & 15) * 16]))[1]
        super()._carry_up(router, datagram)

    def send(self, sizes, ending=b""):
        """At once."""
        for size in sizes:
            number = 100_000 * self.world.processes.index(self) + len(self.sent)
            self.sent.append(data_of(number, size) + ending)
            self.sent_at.append(self.clock.now)
            self.core.send_to_all(NAME, self.sent[-1], self.clock.now)
        self._settle()

    def _handle(self, message):
        self.core.release(message.handle)
        self.taken += 1
        if self.damage or not self.checks:
            return
        sender, number = divmod(number_of(message.data), 100_000)
        assert message.data == self.world.processes[sender].sent[number]
        got = self.got[self.world.processes[sender]]
        assert not got or number == got[-1] + 1 + message.missed or \
            number > got[-1] and self.world.has_pauses, (got[-1], number, message.missed)
        got.append(number)
        self.told += message.missed
        self.last_at = self.clock.now
        self.longest_wait = max(self.longest_wait,
                                self.last_at - self.world.processes[sender].sent_at[number])

    def has_all(self, sender):
        return self.got[sender] == [*range(len(sender.sent))] and self.core.missed() == 0

    def accounts_for_all(self, *senders):
        return sum(len(self.got[each]) - len(each.sent) for each in senders) + \
            self.core.missed() == 0


class Audience(World):
    """A sender and its listeners."""

    def __init__(self, seed, core, routers=1):
        super().__init__(seed, core, Member, routers=routers, lease=30)
        self.frames = collections.Counter()  # that were sent, by kind
        self.has_pauses = False  # a listener stops offering for a while
        self.sender = self.start()
        self.listeners = []

    def join(self, count=1, like=None, **link):
        for _ in range(count):
            self.listeners.append(self.start([NAME], like, **link))
        return self.listeners[-1]

    def begin(self, count, **link):
        self.join(count, **link)
        self.clock.run(3)
        return self

    def seconds_until_all_have_all(self, listeners=None, limit=20):
        began, listeners = self.clock.now, listeners or self.listeners
        count = len(self.sender.sent)
        self.clock.run(limit, lambda: all(len(each.got[self.sender]) == count
                                          for each in listeners))
        assert all(each.has_all(self.sender) for each in listeners), \
            [(len(each.got[self.sender]), each.core.missed()) for each in listeners]
        return self.clock.now - began


def run_history(seed, core, damage=0.0):
    """Two senders, and listeners on bad links who stand still now and then."""
    pick = random.Random(seed)
    world = Audience(seed, core)
    senders = [world.sender, world.start()]
    world.begin(pick.randint(1, 4))
    for each in senders:
        each.send([8])
    world.clock.run(1)
    for each in world.processes:
        each.damage = damage
        for link in (each.up, each.down):
            link.delay = pick.choice((0.0001, 0.0001, 0.002, 0.01))
            link.loss, link.copies = pick.choice((0, 0.01, 0.08)), pick.choice((0, 0.02))
            link.jitter = pick.choice((0, 0.0005, 0.01))
    for _ in range(12):
        sizes = pick.choice(([8], [100] * 300, [8] * 500,
                             [pick.randint(8, 1_500) for _ in range(60)],
                             [pick.randint(1_300, 60_000), 8, 1_392]))
        sender = pick.choice(senders)
        sender.later(pick.uniform(0, 2), sender.send, sizes)
        world.clock.after(pick.uniform(0, 3), pick.choice(world.processes).stall,
                          pick.choice((0.005, 0.03, 0.3)))
    world.clock.run(45 if damage else 20)
    return world, senders
