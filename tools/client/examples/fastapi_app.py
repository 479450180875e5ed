# SPDX-License-Identifier: BSD-3-Clause
"""A web service that calls the greeter. Run it with `uvicorn fastapi_app:app`."""
import contextlib
import os
from collections.abc import AsyncIterator

from fastapi import FastAPI, HTTPException

import posthaste

agent = posthaste.Agent(os.environ.get("ROUTER", "127.0.0.1"))


@contextlib.asynccontextmanager
async def lifespan(_: object) -> AsyncIterator[None]:
    async with agent:  # once in each worker process
        yield
        await agent.drain(handover=True)


app = FastAPI()
app.router.lifespan_context = lifespan  # FastAPI(lifespan=lifespan) in 0.93 and later


@app.get("/hello/{name}")
async def hello(name: str) -> str:
    try:
        answer = await agent.request("greet/hello", name.encode())
    except posthaste.PosthasteError as error:
        raise HTTPException(503, str(error)) from error
    return answer.data.decode()
