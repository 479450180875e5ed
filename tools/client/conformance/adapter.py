#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""The adapter of the Python client; suite.py says what it does."""
import contextlib
import os
import pathlib
import sys
import threading

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
import posthaste  # noqa: E402

posts: list[posthaste.blocking.Outcome] = []
subscriptions: dict[str, posthaste.blocking.Subscription] = {}


def show(*words: object) -> None:
    print(*words, flush=True)


def call(agent: posthaste.blocking.Agent, to: str, size: str, ms: str, conversation: str,
         how: str) -> None:
    answer = agent.request(to, bytes(int(size)), timeout=int(ms) / 1000,
                           conversation=int(conversation) or None,
                           strategy="weighted" if how == "weighted" else "sticky",
                           headers={"key": "value"} if how == "headers" else None,
                           repeat=how if how in ("if-gone", "never", "if-silent") else None)
    show("answer", answer.data.decode(), answer.headers.get("key", ""))


def stream(agent: posthaste.blocking.Agent, to: str, limit: str) -> None:
    with contextlib.closing(agent.stream(to)) as parts:
        for count, part in enumerate(parts, 1):
            show("part", part.data.decode())
            if count == 1:
                agent.receive()
            if count == int(limit):
                break
        else:
            show("complete")
            return
    show("closed")


def subscribe(agent: posthaste.blocking.Agent, topic: str) -> None:
    def listen() -> None:
        for message in subscription:
            show("published", message.data.decode())

    subscriptions[topic] = subscription = agent.subscribe(topic)
    threading.Thread(target=listen, daemon=True).start()
    agent.flush()


def obey_and_show(agent: posthaste.blocking.Agent, word: str, rest: list[str]) -> None:
    if word == "note":
        show("note", rest[0])
    elif word == "call":
        call(agent, *rest)
    elif word == "stream":
        stream(agent, *rest)
    elif word == "post":
        posts.append(agent.post(rest[0], bytes(int(rest[1])), conversation=int(rest[2]) or None))
        show("posted")
    elif word == "plain":
        agent.send(rest[0], bytes(int(rest[1])))
        show("posted")
    elif word == "flush":
        while posts:
            posts.pop(0).result()
        agent.flush()
        show("delivered")
    elif word == "burst":
        for posted in [agent.post(rest[0], bytes(10)) for _ in range(int(rest[1]))]:
            posted.result()
        show("delivered")
    elif word == "once":
        agent.send(rest[0], b"once", acknowledge=False)
    elif word == "offer":
        agent.serve(rest[0], lambda message: message.data)
        show("changed")
    elif word == "withdraw":
        agent.withdraw(rest[0])
        show("changed")
    elif word == "subscribe":
        subscribe(agent, rest[0])
        show("changed")
    elif word == "unsubscribe":
        subscriptions.pop(rest[0]).close()
        show("changed")
    elif word in ("drain", "hand-over"):
        agent.drain(handover=word == "hand-over")
        show("drained")


def work(agent: posthaste.blocking.Agent, request: posthaste.Message) -> None:
    word, *rest = request.data.decode().split() or [""]
    show("begun", word)
    if not request.wants_reply:
        return
    if word == "fail":
        request.fail("as ordered")
    elif word == "parts":
        count = 0
        while count < int(rest[0]) and agent.reply_part(request, bytes(int(rest[1]))):
            count += 1
        show("parts", count)
        request.reply(b"")
    else:
        if word == "keep":
            agent.wait(lambda: request.cancelled)
            show("given up")
        request.reply(request.data, request.headers)


def obey(agent: posthaste.blocking.Agent, order: posthaste.Message) -> bool:
    """False: the order is to end."""
    word, *rest = order.data.decode().split()
    if word == "request":
        try:
            answer = agent.request(rest[0], bytes(int(rest[1])), timeout=5)
            agent.send(order.source, f"answer {len(answer.data)}".encode(), acknowledge=True)
        except posthaste.Refused as error:
            agent.send(order.source, f"error {error.code}".encode(), acknowledge=True)
    elif word == "send":
        posted = [agent.post(order.source, bytes(int(rest[1]))) for _ in range(int(rest[0]))]
        for future in posted:
            future.result()
        agent.send(order.source, b"sent", acknowledge=True)
    else:
        try:
            obey_and_show(agent, word, rest)
        except posthaste.Failed as error:
            show("failed", error)
        except posthaste.PosthasteError as error:
            show("not delivered" if error.delivered is False else "not known")
    return word != "end"


def main() -> None:
    routers, port = sys.argv[1:]
    agent = posthaste.blocking.Agent(*routers.split(","), port=int(port), lease=3,
                                     secret_file=os.environ.get("SECRET_FILE"))
    agent.serve("conformance/echo", lambda message: message.data)
    with agent:
        try:
            for message in agent:
                if message.capability == "conformance/echo":
                    message.reply(message.data)
                elif message.capability:
                    work(agent, message)
                elif not obey(agent, message):
                    break
        except posthaste.Closed:
            show("ended")
            raise SystemExit(1) from None


if __name__ == "__main__":
    main()
