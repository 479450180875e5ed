# SPDX-License-Identifier: BSD-3-Clause
"""Client library for the Posthaste message router.

    async with posthaste.Agent("192.0.2.1") as agent:
        answer = await agent.request("vision/ocr", image, timeout=2)

Use posthaste.Agent with asyncio, and posthaste.blocking.Agent elsewhere. The package has type
annotations, and also runs from a zip file such as a zipapp.

It wraps the C library libposthaste, and loads the first of these that matches its version and was
built without a sanitizer. If there is none, creating an agent raises ImportError.

1. The file named by POSTHASTE_LIBRARY. If that is set during installation, pip bundles the file.
2. The library bundled with the package. pip compiles it with $CC or cc, if there is a compiler.
3. In a checkout, the newest library from build-release, build, build-test or `pip install -e`.
4. The library installed on the system.

OpenSSL's libcrypto 3 is optional and is loaded at run time. Without it, an agent has no key, and
cannot use a key file or a secret file."""
from . import blocking, crypto, version
from .agent import Agent, Subscription
from .errors import (
    Closed, Failed, Forbidden, GateRefused, Gone, IdentityError, IdInUse, Incomplete, NoAnswer,
    NoProvider, PosthasteError, RateLimited, Refused, TooLarge, Undelivered, UnknownAgent,
    Unsent, Unsupported)
from .identity import key_id
from .message import Message, Missed
from .queries import Provider
from .tracing import new_traceparent

__all__ = ["Agent", "Closed", "Failed", "Forbidden", "GateRefused", "Gone", "IdInUse",
           "IdentityError", "Incomplete", "Message", "Missed", "NoAnswer", "NoProvider",
           "PosthasteError", "Provider", "RateLimited", "Refused", "Subscription", "TooLarge",
           "Undelivered", "UnknownAgent", "Unsent", "Unsupported", "blocking", "crypto", "key_id",
           "new_traceparent"]
__version__ = version.VERSION
