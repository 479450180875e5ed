#!/usr/bin/python3
# SPDX-License-Identifier: BSD-3-Clause
"""The adapter of the Python client; suite.py says what it does."""
import os
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
import posthaste  # noqa: E402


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
    return word != "end"


def main() -> None:
    routers, port = sys.argv[1:]
    agent = posthaste.blocking.Agent(*routers.split(","), port=int(port), lease=3,
                                     secret_file=os.environ.get("SECRET_FILE"))
    agent.serve("conformance/echo", lambda message: message.data)
    with agent:
        for message in agent:
            if message.capability:
                message.reply(message.data)
            elif not obey(agent, message):
                break


if __name__ == "__main__":
    main()
