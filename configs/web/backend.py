# SPDX-License-Identifier: BSD-3-Clause
"""The application: a provider that streams its answer, and a minimal login with one password.
Replace the login with your own; nginx only needs a URL that responds with 200 or 401."""
import asyncio
import http.server
import json
import pathlib
import re
import secrets
import threading
import time
from collections.abc import AsyncIterator

import posthaste

FOLDER = pathlib.Path(__file__).parent
SESSION_SECONDS = 3600
WORDS_MAX = 1000
sessions: dict[str, float] = {}  # expiry times, by cookie


class Login(http.server.BaseHTTPRequestHandler):
    def session(self) -> str:
        found = re.search(r"(?:^|; *)__Host-session=(\w+)", self.headers.get("Cookie", ""))
        return found[1] if found else ""

    def respond(self, status: int, body: str = "", cookie: str | None = None) -> None:
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Cache-Control", "no-store")
        if cookie is not None:
            self.send_header("Set-Cookie",
                             f"__Host-session={cookie}; Path=/; Secure; HttpOnly; SameSite=Strict")
        self.end_headers()
        self.wfile.write(body.encode())

    def do_GET(self) -> None:
        """For nginx, which reads the status, and for the page, which needs its tenant's secret."""
        if time.monotonic() < sessions.get(self.session(), 0):
            secret = (FOLDER / "visitors.secret").read_text().split()[0]
            self.respond(200, json.dumps({"secret": secret}))
        else:
            self.respond(401)

    def do_POST(self) -> None:
        given = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        for cookie, expiry in [*sessions.items()]:
            if expiry < time.monotonic():
                del sessions[cookie]
        if self.path == "/logout":
            sessions.pop(self.session(), None)
            self.respond(204, cookie="")
        elif self.path == "/login" and secrets.compare_digest(
                given, (FOLDER / "login.secret").read_bytes().strip()):
            cookie = secrets.token_hex()
            sessions[cookie] = time.monotonic() + SESSION_SECONDS
            self.respond(204, cookie=cookie)
        else:
            self.respond(401)


async def words(message: posthaste.Message) -> AsyncIterator[bytes]:
    for word in message.data.split()[:WORDS_MAX]:
        yield word
        await asyncio.sleep(0.1)


if __name__ == "__main__":
    http.server.HTTPServer.request_queue_size = 1024
    server = http.server.HTTPServer(("127.0.0.1", 8002), Login)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    agent = posthaste.Agent("127.0.0.1", secret_file=FOLDER / "backend.secret",
                            on_state=lambda state, _: print("backend:", state, flush=True))
    agent.serve("app/words", words)
    asyncio.run(agent.run(handover=True))
