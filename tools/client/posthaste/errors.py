# SPDX-License-Identifier: BSD-3-Clause
"""The package's exceptions. All derive from PosthasteError."""
from __future__ import annotations

import sys
import uuid
from collections.abc import Sequence
from typing import Any, NamedTuple, TypeVar

from posthaste_client import ERROR_NAMES, error_name

from . import native


class PosthasteError(Exception):
    """Base class of delivery and registration errors.

    `delivered` is False if no application has received the message, so that a retry is safe; True
    if one has; and None if the outcome is unknown.

    `capability` is the name that the call was addressed to, or None for an agent's id. `provider`
    is the agent that failed the call, or else the last one that the call is known to have been sent
    to; it is None if no provider has responded. A traceback shows both. If a nested call fails a
    handler, the outer caller's error names the outer provider, whose log names the inner one."""

    delivered: bool | None = None
    capability: str | None = None
    provider: uuid.UUID | None = None


class CallLocation(Exception):
    """Replaces an exception note in Python 3.10, as the cause of an error. It is never raised."""


Error = TypeVar("Error", bound=PosthasteError)


def plain(value: object) -> str:
    """Like str(), but a member of a str enum gives its value."""
    return str.__str__(value) if isinstance(value, str) else str(value)


def with_delivery(error: Error, delivered: bool | None) -> Error:
    error.delivered = delivered
    return error


class NoAnswer(PosthasteError, TimeoutError):
    """The call timed out. The message may still have arrived: check `delivered`.

    `progress` is "queued" or "running", as the provider last reported, or None if it is unknown. A
    queued request may have started since. `parts` counts the parts that a stream has yielded."""

    progress: str | None = None
    parts = 0


class Gone(NoAnswer):
    """The destination has exited or restarted, or a content policy that drops the message was
    loaded while it was in flight. The outcome is unknown: a request may or may not have run. `code`
    is the router's error code."""

    code = 0


class RateLimited(NoAnswer):
    """The call timed out while a router's rate limit throttled this agent. The message may still
    have arrived: check `delivered`."""

    REASON = "rate-limited by the router"
    name = "rate-limited"
    code = ERROR_NAMES.index(name)


class Incomplete(NoAnswer):
    """The router may not know all providers of the name. The text gives the cause.

    A call waits until its timeout for the cause to end, unless the cause is a full table.
    `delivered` is None after flush() or close(), and if a provider may have the message."""


class Failed(PosthasteError):
    """The provider's handler failed, or a content policy dropped or redirected its reply. The text
    gives the reason.

    A handler sets `code` by raising Failed("no such page", code="not-found"), or with
    `message.fail()`. The library's own codes are "exception", "no-handler", "closed", "cancelled",
    "undelivered", "unread" and "overloaded". If a nested call failed the handler, the code is
    "no-answer" or the name of the refusal. It is empty if the provider sent none.

    `delivered` is False if no handler has started, as after a provider's queue_timeout."""

    delivered = True
    code = ""

    def __init__(self, *args: object, code: str = "") -> None:
        super().__init__(*args)
        self.code = code


class Unsupported(PosthasteError):
    """Reserved; no call raises it."""

    delivered = False


class Closed(PosthasteError):
    """The agent is closed, another process has taken over its id, or it was opened before this
    process was forked."""


class Unsent(NamedTuple):
    """A message whose delivery is unconfirmed, with the cause. After send(), `to` is a name, or a
    UUID even if the id was given as text."""
    to: uuid.UUID | str
    data: bytes
    error: PosthasteError


class Undelivered(PosthasteError):
    """flush() or close() has found `count` messages that may not have arrived. `messages` lists
    them as Unsent. Of those that failed before close() began, it has at most the first 1,000, or
    16 MiB."""

    def __init__(self, text: str, messages: Sequence[Unsent] = (), count: int = 0) -> None:
        super().__init__(text)
        self.messages = [*messages]
        self.count = max(count, len(self.messages))


class IdentityError(PosthasteError):
    """The key file, the secret file or the id is unusable. The text gives the cause."""


class GateRefused(PosthasteError):
    """The connection to a gate failed, and a retry would fail too. The text gives the cause, such
    as an invalid certificate or a missing library."""

    delivered = False


class Refused(PosthasteError):
    """A router or the receiver rejected the call. No application has received the message.

    `name` and `code` identify the error. For a message, the name "unauthorised" always means that a
    content policy dropped it."""

    delivered = False

    def __init__(self, code: int, detail: str = "") -> None:
        super().__init__(error_name(code) + (f": {detail}" if detail else ""))
        self.code = code
        self.name = error_name(code)
        self.detail = detail

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.code, self.detail), self.__dict__ | {"args": self.args}


class IdInUse(Refused):
    """A live agent with a different key holds this id."""


class UnknownAgent(Refused):
    """No agent with this id is registered."""


class NoProvider(Refused):
    """No provider of this capability is available. An agent cannot call itself."""


class TooLarge(Refused):
    """The message exceeds the receiver's size limit. After flush(), a topic has more subscribers
    than a router's fan-out limit, and `delivered` is None."""


class Forbidden(Refused):
    """An authorization rule denies messages from this agent's tenant to the receiver's. A rule
    change also fails requests that have already arrived; `delivered` is then None. flush() raises
    it if every subscriber rejects a publisher whose tenant may not offer the topic."""


CLASSES: dict[str, type[Refused]] = {
    "unknown-agent": UnknownAgent, "unknown-capability": NoProvider,
    "no-available-provider": NoProvider, "too-large": TooLarge, "forbidden": Forbidden}


def refusal(code: int, detail: str = "") -> Refused:
    """The exception for an error code of the wire format."""
    name = ERROR_NAMES[code] if code < len(ERROR_NAMES) else ""
    return CLASSES.get(name, Refused)(code, detail)


def failure_code(error: BaseException) -> str:
    """The `code` that the caller gets for an exception of a handler."""
    if isinstance(error, Failed):
        return plain(error.code)
    if isinstance(error, (Refused, RateLimited)):
        return error.name
    return "no-answer" if isinstance(error, NoAnswer) else "exception"


def concerning(error: Error, subject: object) -> Error:
    """Adds the capability or agent to the text. That of Failed is the handler's, and stays."""
    if not isinstance(error, (Failed, Closed)):
        error.args = (f"{error} (for {plain(subject)})",)
    return error


def provider_in(key: bytes) -> uuid.UUID | None:
    return uuid.UUID(bytes=key[:16]) if any(key[:16]) else None


def located(error: Error, to: uuid.UUID | str) -> Error:
    """Completes `capability` and `provider` from the destination, and adds them to tracebacks.
    Without a provider, the error's text and the traceback stay as they are."""
    try:
        agent = uuid.UUID(plain(to))
        error.provider = error.provider or agent
    except ValueError:
        error.capability = plain(to)
    if error.provider is not None:
        note = (f"capability {error.capability}, " if error.capability else "") + \
            f"provider {error.provider}"
        if sys.version_info >= (3, 11):
            error.add_note(note)
        else:
            error.__cause__ = CallLocation(note)
            error.__cause__.__context__ = sys.exc_info()[1]  # a cause would hide it
    return error


ROUTER_IS_SILENT = 4
PROGRESS_BY_CAUSE = {5: "queued", 6: "running"}


def timeout_reason(cause: int, code: int) -> str:
    """`cause` is an enum timeout_cause of the core, and `code` the last error of a router."""
    return ("no acknowledgement received", "the provider received the request",
            "its router cannot be reached", f"the last error was {error_name(code)}",
            "the router does not answer",
            "the provider received the request, which was still queued",
            "the provider received the request, which was still running",
            "no acknowledgement received; a receiver that sends none needs acknowledge=False",
            )[cause]


def with_parts(error: Error, parts: int) -> Error:
    """Adds to the timeout of a stream how many parts had arrived."""
    if isinstance(error, NoAnswer):
        error.parts = parts
        if not isinstance(error, Gone):
            error.args = (f"{error}; {parts} {'part' if parts == 1 else 'parts'} had arrived",)
    return error


def exception_of(error: int, text: str, code: int, cause: int) -> PosthasteError:
    """The exception for a ph_error. `text` is the router's reason, or why the agent has ended."""
    made: PosthasteError
    if error in (native.RATE_LIMITED, native.LIMITED_NO_ANSWER):
        made = RateLimited(RateLimited.REASON)
    elif error == native.REVOKED:
        return with_delivery(refusal(native.FORBIDDEN, "after the request had arrived"), None)
    elif error < native.NO_ANSWER:
        return refusal(error, text)
    elif error == native.ID_IN_USE:
        return IdInUse(code, text)
    elif error == native.INCOMPLETE:
        made = Incomplete(text)
    elif error == native.INCOMPLETE_SEARCH:
        made = Incomplete(f"{text}; the message may or may not have run")
    elif error == native.GONE:
        made = Gone(f"{error_name(code)}, after the message may have arrived; "
                    "it may or may not have run")
        made.code = code
    elif error in (native.NO_ANSWER, native.NOT_DELIVERED):
        made = NoAnswer(timeout_reason(cause, code))
        made.progress = PROGRESS_BY_CAUSE.get(cause)
    elif error in (native.CLOSED, native.FORKED):
        made = Closed(text)
    else:
        made = PosthasteError(native.functions().error_text(error).decode())
    return made
