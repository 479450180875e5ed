# SPDX-License-Identifier: BSD-3-Clause
"""What can go wrong, as exceptions. All derive from PosthasteError."""
from __future__ import annotations

import sys
import uuid
from collections.abc import Sequence
from typing import Any, NamedTuple, TypeVar

from posthaste_client import ERROR_NAMES, error_name

from . import native


class PosthasteError(Exception):
    """Something about a message or a registration failed.

    `delivered` is False if no program has got the message, so that it can be sent again without
    harm; True if one has; None if that is not known.

    `capability` is the name that the call was addressed to; None for an agent's id. `provider` is
    the agent that failed the call, or else the last one that it is known to have been sent to; None
    if no provider has responded. A traceback shows both."""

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
    """Nobody answered in time. The message may have arrived all the same: see `delivered`.

    `progress` is "queued" or "running" if the request's provider last reported that, and otherwise
    None. A queued request may have started since. `parts` counts the parts that a stream has
    yielded."""

    progress: str | None = None
    parts = 0


class Gone(NoAnswer):
    """The destination has ended or restarted, or a policy has begun to drop the message. An earlier
    copy may have arrived. `code` is the router's error."""

    code = 0


class RateLimited(NoAnswer):
    """The timeout has passed while a rate limit of the router held this agent back. A message may
    have arrived all the same: see `delivered`."""

    REASON = "rate-limited by the router"
    name = "rate-limited"
    code = ERROR_NAMES.index(name)


class Failed(PosthasteError):
    """The other agent received the request, and its handler failed. The text is its reason.

    `code` is for programs. A handler chooses it by raising Failed, or by `message.fail()`. Else it
    is "exception", "no-handler", "closed", "cancelled", "undelivered", "unread" or "overloaded"; or
    "no-answer" or the name of a refusal if the handler's own call has failed. It is empty if the
    other side gives none. `delivered` is False if no handler has started, as after a provider's
    queue_timeout."""

    delivered = True
    code = ""

    def __init__(self, *args: object, code: str = "") -> None:
        super().__init__(*args)
        self.code = code


class Unsupported(PosthasteError):
    """The provider's client is too old to take a request for a capability by its id."""

    delivered = False


class Closed(PosthasteError):
    """The agent was closed, another process has registered its id, or it was opened before this
    process was forked."""


class Unsent(NamedTuple):
    """A message that is not known to have arrived, and why."""
    to: uuid.UUID | str
    data: bytes
    error: PosthasteError


class Undelivered(PosthasteError):
    """The agent is closed now, but `messages` are not known to have arrived."""

    def __init__(self, text: str, messages: Sequence[Unsent] = ()) -> None:
        super().__init__(text)
        self.messages = [*messages]


class IdentityError(PosthasteError):
    """A key file, a secret file or the id cannot be used. The text has the cause."""


class GateRefused(PosthasteError):
    """There is no connection to a gate, and another attempt would fail too. The text has the
    cause, such as a wrong certificate or a missing library."""

    delivered = False


class Refused(PosthasteError):
    """A router or the other agent answered with an error code. No program has got the message.

    For a message, the `name` "unauthorised" means that a content policy drops it."""

    delivered = False

    def __init__(self, code: int, detail: str = "") -> None:
        super().__init__(error_name(code) + (f": {detail}" if detail else ""))
        self.code = code
        self.name = error_name(code)
        self.detail = detail

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.code, self.detail), self.__dict__ | {"args": self.args}


class IdInUse(Refused):
    """A living agent with another key holds this id."""


class UnknownAgent(Refused):
    """No agent with this id is registered."""


class NoProvider(Refused):
    """No agent that has this capability is available."""


class TooLarge(Refused):
    """The message is longer than the receiver accepts."""


class Forbidden(Refused):
    """The receiver's tenant does not accept messages from this agent's tenant. A changed rule also
    ends requests that had arrived; then `delivered` is None."""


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
            "the provider received the request, which was still running")[cause]


def with_parts(error: Error, parts: int) -> Error:
    """Adds to the timeout of a stream how many parts had arrived."""
    if isinstance(error, NoAnswer):
        error.parts = parts
        if not isinstance(error, Gone):
            error.args = (f"{error}; {parts} {'part' if parts == 1 else 'parts'} had arrived",)
    return error


def exception_of(error: int, text: str, code: int, cause: int,
                 undelivered: bool) -> PosthasteError:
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
    elif error == native.UNSUPPORTED:
        return Unsupported("the provider's client is too old for this")
    elif error == native.GONE:
        made = Gone(f"{error_name(code)}, after the message may have arrived")
        made.code = code
    elif error in (native.NO_ANSWER, native.NOT_DELIVERED):
        made = NoAnswer(timeout_reason(cause, code))
        made.progress = PROGRESS_BY_CAUSE.get(cause)
    elif error in (native.CLOSED, native.FORKED):
        made = Closed(text)
    else:
        made = PosthasteError(native.functions().error_text(error).decode())
    return with_delivery(made, False if undelivered else None)
