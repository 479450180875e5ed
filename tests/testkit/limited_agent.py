# SPDX-License-Identifier: BSD-3-Clause
"""An agent of either client library for the tests of rate limits; its arguments are those of
echo_agent.py. It answers each request, and counts other messages. Each line of standard input is
a command, and gets one line:

    send TO COUNT BYTES    numbered, acknowledged messages; "sent" when all are reported
    all TO COUNT BYTES     the same to all providers, in Python only
    ask TO COUNT BYTES     requests, one after the other; "sent" when all are answered
    late TO BYTES MS       one request with this timeout; its outcome
    count COUNT            waits for so many messages; "got", and how many were different"""
import contextlib
import json
import sys
import threading
from collections.abc import Iterator
from ctypes import POINTER, byref, c_size_t, string_at

import posthaste
from testkit.echo_agent import CAgent, Message, PythonAgent, say

REQUEST, PH_ACKNOWLEDGE, PATIENCE = 0x13, 1, 120
OUTCOMES = {0: "answered", 8: "RateLimited", 115: "RateLimited", 100: "NoAnswer"}


class LimitedPython(PythonAgent):
    def messages(self) -> Iterator[bytes]:
        with contextlib.suppress(posthaste.Closed):
            for message in self.agent:
                if message.data.startswith(b"?"):
                    message.reply(b"")
                else:
                    yield message.data

    def send(self, to: str, messages: list[bytes]) -> None:
        for outcome in [self.agent.post(to, data, timeout=PATIENCE) for data in messages]:
            outcome.result()

    def send_to_all(self, to: str, messages: list[bytes]) -> None:
        for data in messages:
            self.agent.send(to, data, to_all=True)

    def outcome(self, to: str, data: bytes, timeout_ms: int) -> str:
        try:
            self.agent.request(to, data, timeout=timeout_ms / 1_000)
        except posthaste.PosthasteError as error:
            return type(error).__name__
        return "answered"


class LimitedC(CAgent):
    def messages(self) -> Iterator[bytes]:
        while message := self.library.ph_receive(self.agent, -1):
            if message[0].performative == REQUEST:
                self.library.ph_reply(self.agent, message, b"", c_size_t(0))
            else:
                yield string_at(message[0].data, message[0].bytes)
            self.library.ph_free(message)

    def send(self, to: str, messages: list[bytes]) -> None:
        address = self.library.ph_to(to.encode())
        for data in messages:
            assert self.library.ph_send(self.agent, address, data, c_size_t(len(data)),
                                        PH_ACKNOWLEDGE) == 0
        error = self.library.ph_flush(self.agent, PATIENCE * 1_000)
        assert error == 0, error

    def outcome(self, to: str, data: bytes, timeout_ms: int) -> str:
        answer = POINTER(Message)()
        error = self.library.ph_request(self.agent, self.library.ph_to(to.encode()), data,
                                        c_size_t(len(data)), timeout_ms, byref(answer))
        self.library.ph_free(answer)
        return OUTCOMES.get(error, str(error))


def main() -> None:
    language, routers, options = sys.argv[1:]
    agent = {"python": LimitedPython, "c": LimitedC}[language](
        routers, **{"capabilities": [], **json.loads(options)})
    say(f"registered {agent.id}")
    got: list[bytes] = []
    came = threading.Semaphore(0)

    def serve() -> None:
        for data in agent.messages():
            got.append(data[:8])
            came.release()

    threading.Thread(target=serve, daemon=True).start()
    for command, *words in map(str.split, sys.stdin):
        if command == "count":
            for _ in range(int(words[0])):
                came.acquire()
            say(f"got {len(set(got))}")
            got.clear()
            continue
        to, first, second = words[0], int(words[1]), int(words[2])
        if command == "late":
            say(agent.outcome(to, b"?" * first, second))
            continue
        if command == "ask":
            for _ in range(first):
                assert agent.outcome(to, b"?" * second, PATIENCE * 1_000) == "answered"
        else:
            send = agent.send if command == "send" else agent.send_to_all
            send(to, [b"%08d" % number + bytes(second - 8) for number in range(first)])
        say("sent")
    agent.close()


if __name__ == "__main__":
    main()
