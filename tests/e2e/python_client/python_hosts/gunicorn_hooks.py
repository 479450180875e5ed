# SPDX-License-Identifier: BSD-3-Clause
"""The gunicorn configuration for wsgi_app.py."""
import sys


def post_worker_init(_worker):
    sys.modules["wsgi_app"].agent.open()
    print("worker startup complete", file=sys.stderr, flush=True)


def worker_exit(_server, _worker):
    if "wsgi_app" in sys.modules:
        sys.modules["wsgi_app"].agent.close()
