# SPDX-License-Identifier: BSD-3-Clause
"""to_all_peer.py asyncio|blocking send|listen|crowd ROUTER PORT CAPABILITY

A sender reads lines "COUNT BYTES", sends so many numbered messages to all, and says "sent". It
closes at the end of its input. A listener checks order and data. At each empty message it prints
how many messages and bytes came before, and how many it has missed. A crowd is 1 000 of them."""
import asyncio
import itertools
import resource
import sys

import posthaste

KIND, ROLE, ROUTER, _, NAME = sys.argv[1:]
FILLING = bytes(range(ord("a"), ord("a") + 23)) * (10 * 2**20 // 23 + 1)
NUMBERS = itertools.count()


def burst(line):
    count, size = map(int, line.split())
    return ((b"%08d" % next(NUMBERS))[:size] + FILLING[8:size] for _ in range(count))


class Listener:
    count = bytes = told = 0

    def __init__(self, agent):
        self.agent = agent

    def take(self, message):
        self.told += getattr(message, "missed", 0)  # the earlier release has none
        data = message.data
        if not data:
            print(self.count, self.bytes, getattr(self.agent, "missed", 0), flush=True)
        elif data != b"%08d" % (self.told + self.count) + FILLING[8:len(data)]:
            print("wrong", data[:20], self.count, self.told, flush=True)
        self.count, self.bytes = self.count + 1, self.bytes + len(data)

    async def take_in_loop(self, message):
        self.take(message)


def send():
    with posthaste.blocking.Agent(ROUTER) as agent:
        for line in sys.stdin:
            for data in burst(line):
                agent.send(NAME, data, to_all=True)
            print("sent", flush=True)


async def send_with_asyncio():
    async with posthaste.Agent(ROUTER) as agent:
        while line := await asyncio.to_thread(sys.stdin.readline):
            for data in burst(line):
                await agent.send(NAME, data, to_all=True)
            print("sent", flush=True)


def listen():
    agent = (posthaste.blocking.Agent if KIND == "blocking" else posthaste.Agent)(ROUTER)
    listener = Listener(agent)
    agent.serve(NAME, listener.take if KIND == "blocking" else listener.take_in_loop)
    agent.run() if KIND == "blocking" else asyncio.run(agent.run())


async def listen_in_a_crowd():
    resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)
    agents = [posthaste.Agent(ROUTER) for _ in range(1_000)]
    for agent in agents:
        agent.serve(NAME, Listener(agent).take_in_loop)
        await agent.open()
    await asyncio.Event().wait()


if ROLE == "listen":
    listen()
elif ROLE == "crowd":
    asyncio.run(listen_in_a_crowd())
else:
    send() if KIND == "blocking" else asyncio.run(send_with_asyncio())
