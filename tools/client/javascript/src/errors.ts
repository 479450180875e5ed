// SPDX-License-Identifier: BSD-3-Clause
// What can go wrong. Wrong arguments are a TypeError or a RangeError instead.
import type { Bytes } from "./types.js";

/** Base class of delivery and registration errors. */
export class PosthasteError extends Error {
  /**
   * `false` if no application has received the message, so that a retry is safe; `true` if one has;
   * `undefined` if the outcome is unknown.
   */
  readonly delivered: boolean | undefined;
  /** The name that the call was addressed to; `undefined` for an agent's id. */
  declare readonly capability?: string;
  /**
   * The id of the agent that failed the call, or else of the last one that the call is known to
   * have been sent to; `undefined` if no provider has responded. If it is known, the last line of
   * `stack` shows it with the capability.
   */
  declare readonly provider?: string;

  constructor(message: string, delivered?: boolean) {
    super(message);
    this.name = new.target.name;
    this.delivered = delivered;
  }
}

/** The call timed out. The message may still have arrived: check `delivered`. */
export class NoAnswer extends PosthasteError {
  /**
   * The request's state at its provider, as last reported; undefined if it is not known. A queued
   * request may have started since, so only `delivered` says whether a retry is safe.
   */
  progress: "queued" | "running" | undefined = undefined;
  /** The number of parts of a stream that had arrived. */
  parts = 0;
}
/** The destination has exited or restarted. The outcome is unknown: a request may have run. */
export class Gone extends NoAnswer {}
/** The call timed out while a router's rate limit throttled this agent. */
export class RateLimited extends NoAnswer {}
/** The router may not know all providers of the name. The message gives the cause. */
export class Incomplete extends NoAnswer {}
/** Reserved; no call throws it. */
export class Unsupported extends PosthasteError {}
/** The agent is closed, or another process has taken over its id. */
export class Closed extends PosthasteError {}
/** The key, the secret or the id cannot be used. */
export class IdentityError extends PosthasteError {}
/** The connection to a gate failed for a lasting reason, such as an invalid certificate. */
export class GateRefused extends PosthasteError {}

/** The provider's handler failed. A handler throws `new Failed(text, code)` to set the code. */
export class Failed extends PosthasteError {
  /** A machine-readable code, such as "exception" or "closed"; empty if the provider sent none. */
  readonly code: string;

  constructor(message: string, code = "", delivered = true) {
    super(message, delivered);
    this.code = code;
  }
}

const CODES = [
  "none", "unknown-agent", "unknown-capability", "no-available-provider", "hop-limit", "lifetime",
  "malformed", "unauthorised", "rate-limited", "draining", "overloaded", "too-large", "bad-version",
  "superseded", "conflict", "redirected", "forbidden",
];

const codeName = (number: number): string => CODES[number] ?? `error-${number}`;

/** A router or the receiver rejected the call. */
export class Refused extends PosthasteError {
  /** The error's name. For a message, "unauthorised" means that a content policy dropped it. */
  readonly code: string;
  readonly number: number;

  constructor(number: number, detail = "", mayHaveArrived = false) {
    super(codeName(number) + (detail && `: ${detail}`), mayHaveArrived ? undefined : false);
    this.code = codeName(number);
    this.number = number;
  }
}

/** A live agent with a different key holds this id. */
export class IdInUse extends Refused {}
/** No agent with this id is registered. */
export class UnknownAgent extends Refused {}
/** No provider of this capability is available. An agent cannot call itself. */
export class NoProvider extends Refused {}
/** The message exceeds the receiver's size limit. */
export class TooLarge extends Refused {}
/** An authorization rule denies messages from this agent's tenant to the receiver's. */
export class Forbidden extends Refused {}

/** A message whose delivery is unconfirmed, with the cause. */
export interface Unsent {
  to: string;
  data: Bytes;
  error: PosthasteError;
}

/** From `flush()` or `close()`: the delivery of `count` messages has failed, or is unconfirmed. */
export class Undelivered extends PosthasteError {
  /** Of the messages from `send()`, only the first 1,000 or 16 MiB are listed. */
  readonly messages: Unsent[];
  readonly count: number;

  constructor(messages: Unsent[], count = messages.length) {
    super(`${count} messages were not acknowledged; the first was ` +
      `for ${messages[0]?.to}: ${messages[0]?.error.message}`);
    this.messages = messages;
    this.count = count;
  }
}

/** @internal Of ph_error. */
export const enum Code {
  UnknownAgent = 1, UnknownCapability, NoProvider, RateLimited = 8, TooLarge = 11, Conflict = 14,
  Forbidden = 16, NoAnswer = 100, Failed, Closed, NoMemory = 104, Invalid, IdInUse, Identity,
  Gone = 110, NotDelivered, Unsupported, Pending = 114, LimitedNoAnswer, Revoked, GateRefused,
  Incomplete, IncompleteSearch,
}

/** @internal As struct event_detail. */
export interface Detail {
  code?: number;
  cause?: number;
}

/** @internal Of enum timeout_cause. */
export const NEVER_ACKS = 7;

/** By enum timeout_cause. */
const PROGRESS: Record<number, NoAnswer["progress"]> = { 5: "queued", 6: "running" };

/** @internal The error of a timeout. `text` replaces the description of the cause. */
export function timeoutOf({ cause = -1, code = 0 }: Detail, delivered?: boolean, text = ""):
  NoAnswer {
  const progress = PROGRESS[cause], received = "the provider received the request";
  const reason = progress ? `${received}, which was still ${progress}` : [
    "no acknowledgement received", received, "its router cannot be reached",
    `the last error was ${codeName(code)}`,
  ][cause === NEVER_ACKS ? 0 : cause] ?? "the router does not answer";
  return Object.assign(new NoAnswer(text || reason, delivered), { progress });
}

/** @internal Adds the number of parts that had arrived to the NoAnswer of a stream. */
export function withParts(error: PosthasteError, parts: number): PosthasteError {
  if (error instanceof NoAnswer) {
    error.parts = parts;
    if (error instanceof Gone) return error;
    error.message += `; ${parts} ${parts === 1 ? "part" : "parts"} had arrived`;
  }
  return error;
}

/** @internal `text` is the router's reason, or why the agent has ended. */
export function errorOf(error: Code, text: string, detail: Detail = {}): PosthasteError {
  const last = codeName(detail.code ?? 0);
  switch (error) {
    case Code.UnknownAgent: return new UnknownAgent(error, text);
    case Code.UnknownCapability:
    case Code.NoProvider: return new NoProvider(error, text);
    case Code.TooLarge: return new TooLarge(error, text);
    case Code.Forbidden: return new Forbidden(error, text);
    case Code.Revoked: return new Forbidden(Code.Forbidden, "after the request had arrived", true);
    case Code.IdInUse: return new IdInUse(detail.code ?? 0, text);
    case Code.RateLimited:
    case Code.LimitedNoAnswer: return new RateLimited("rate-limited by the router");
    case Code.Gone: return new Gone(`${last}, after the message may have arrived`);
    case Code.GateRefused: return new GateRefused(text, false);
    case Code.Incomplete:
    case Code.IncompleteSearch: return new Incomplete(text);
    case Code.NoMemory: return new PosthasteError("out of memory");
    case Code.NoAnswer:
    case Code.NotDelivered: return timeoutOf(detail, undefined, text);
    default: return error < Code.NoAnswer ? new Refused(error, text) : new Closed(text);
  }
}

/** @internal Adds the capability or agent to the text. That of Failed is the handler's. */
export function concerning<T>(error: T, subject: string): T {
  if (error instanceof PosthasteError && !(error instanceof Failed || error instanceof Closed)) {
    error.message += ` (for ${subject})`;
  }
  return error;
}

/** @internal Adds the location to the stack. Call it last: reading `stack` fixes its message. */
export function located<T>(error: T): T {
  if (error instanceof PosthasteError && error.provider && typeof error.stack === "string") {
    const capability = error.capability ? `capability ${error.capability}, ` : "";
    error.stack += `\n    ${capability}provider ${error.provider}`;
  }
  return error;
}

/** @internal */
export const textOf = (error: unknown): string =>
  error instanceof Error ? error.message : String(error);
