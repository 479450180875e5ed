# SPDX-License-Identifier: BSD-3-Clause
"""A WSGI application that creates its agent on import, and opens it in each gunicorn worker."""
import json
import os

import posthaste

agent = posthaste.blocking.Agent(os.environ["ROUTER"])


def app(environment, start_response):
    name = environment["PATH_INFO"].rpartition("/")[2]
    answer = agent.request("greet/hello", name.encode())
    start_response("200 OK", [])
    return [json.dumps(answer.data.decode()).encode()]
