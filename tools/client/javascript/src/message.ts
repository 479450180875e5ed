// SPDX-License-Identifier: BSD-3-Clause
// A message as the program sees it, and how it is answered.
import { bytesOf, priorityIn, textsOf } from "./arguments.js";
import type { Connection } from "./connection.js";
import { CallFlag, decoder, EMPTY, Flag, idText, Verb, type CoreEvent } from "./core.js";
import { Closed, NoAnswer, PosthasteError } from "./errors.js";
import type { Bytes, Data, Headers, Priority } from "./types.js";

const REASON_MAX = 65_536, CODE_MAX = 100;

/** A received message, reply or part of a streaming reply. */
export class Message {
  /** The payload. In Node.js, it is a `Buffer`. */
  readonly data: Bytes;
  /** The name that the message was sent to; empty if it was sent to the agent's id. */
  readonly capability: string;
  readonly wantsReply: boolean;
  /** Headers that a handler sets, to be sent with the next part or the reply. */
  replyHeaders: Headers | undefined;
  readonly #connection: Connection;
  readonly #event: CoreEvent;
  readonly #deadline: number;
  #answered = false;
  #headers: Headers | undefined;
  #controller: AbortController | undefined;
  #stopWatching: (() => void) | undefined;

  /** @internal */
  constructor(connection: Connection, event: CoreEvent) {
    this.data = event.data;
    this.capability = event.name;
    this.wantsReply = (event.flags & Flag.WantsReply) !== 0;
    this.#connection = connection;
    this.#event = event;
    this.#deadline = this.wantsReply ? connection.servedAt + event.remaining : Infinity;
  }

  /** The payload, decoded as UTF-8. */
  text(): string {
    return decoder.decode(this.data);
  }

  /** The sender's id. */
  get source(): string {
    return idText(this.#event.key);
  }

  get conversation(): bigint {
    return new DataView(this.#event.key.buffer).getBigUint64(16);
  }

  get headers(): Headers {
    return this.#headers ??= Object.fromEntries(
      Array.from(this.#event.extra?.headers.matchAll(/([^\0]*)\0([^\0]*)\0/g) ?? [],
        ([, name = "", value = ""]) => [name, value]));
  }

  /** The priority on arrival, after any cap on the sender's tenant. The reply inherits it. */
  get priority(): Priority {
    return priorityIn(this.#event.flags);
  }

  /** The W3C trace context. The reply inherits it. */
  get traceparent(): string | undefined {
    return this.#event.extra?.trace || undefined;
  }

  /** The number of pub/sub messages from the same publisher missed directly before this one. */
  get missed(): number {
    return this.#event.extra?.missed ?? 0;
  }

  get answered(): boolean {
    return this.#answered;
  }

  /** True if the caller has given up or the agent has closed. A reply is then discarded. */
  get cancelled(): boolean {
    return !!this.#controller?.signal.aborted ||
      (this.#isOpen() && this.#connection.core.isCancelled(this.#event.key));
  }

  /** Milliseconds until the caller's deadline; `Infinity` if it is unknown. */
  get remaining(): number {
    return this.cancelled ? 0 : Math.max(0, this.#deadline - performance.now());
  }

  /** Aborted when the request is cancelled. Pass it to the handler's own calls. */
  get signal(): AbortSignal {
    if (!this.#controller) {
      this.#controller = new AbortController();
      this.#watch();
    }
    return this.#controller.signal;
  }

  #isOpen(): boolean {
    return this.wantsReply && !this.#answered;
  }

  #watch(): void {
    this.#stopWatching?.();
    if (!this.#isOpen()) return;
    const forget = this.#connection.whenJobChanges(
      Verb.Watch, this.#event.key, 0, () => this.#watch());
    if (!forget) {
      this.#controller?.abort(new NoAnswer("cancelled by the caller"));
      return;
    }
    const cancel = this.#connection.after(this.remaining + 1, () => this.#watch());
    this.#stopWatching = () => { forget(); cancel(); };
  }

  /** Sends the reply, which is retransmitted until it arrives. Call it only once. */
  reply(data: Data = EMPTY, headers?: Headers): void {
    this.#answer(Verb.Reply, data, headers ?? this.replyHeaders);
  }

  /** Replies with an error. The caller gets `Failed`, with this `code` of up to 100 characters. */
  fail(reason: string, code = ""): void {
    const headers = code ? { code: code.slice(0, CODE_MAX).replaceAll("\0", "?") } : undefined;
    this.#answer(Verb.Fail, reason.slice(0, REASON_MAX), headers);
  }

  /**
   * Sends one part of a streaming reply; `reply()` ends the stream. Waits while the caller is
   * behind. Resolves to `false` if the caller has given up.
   */
  async replyPart(data: Data, headers?: Headers): Promise<boolean> {
    if (!this.wantsReply) return true;
    if (this.cancelled) return false;
    this.#answer(Verb.ReplyPart, data, headers ?? this.replyHeaders);
    await new Promise<void>((resolve) => {
      const flags = this.heldBytes ? CallFlag.HoldsUp : 0, { key } = this.#event;
      if (!this.#connection.whenJobChanges(Verb.PartsRoom, key, flags, resolve)) resolve();
    });
    await this.#connection.takeTurns();
    return !this.cancelled;
  }

  #answer(verb: Verb, data: Data, headers: Headers | undefined): void {
    if (!this.wantsReply) throw new TypeError("the message is not a request");
    if (this.#controller?.signal.reason instanceof Closed) return;
    if (this.#answered) throw new TypeError("the request was already answered");
    this.#connection.call(verb, this.#event.key, bytesOf(data), { texts: textsOf(headers) });
    this.replyHeaders = undefined;
    if (verb !== Verb.ReplyPart) {
      this.#answered = true;
      this.#stopWatching?.();
    }
  }

  /** @internal What counts against its sender's share while its handler runs. */
  heldBytes = 0;

  /** @internal A queued message does not count as a running handler. */
  hold(isHeld: boolean, isQueued = false): void {
    const bytes = 1000 + this.#event.data.length + 4 * (this.#event.extra?.headers.length ?? 0);
    this.#connection.core.hold(this.#event.key, isHeld ? bytes : -this.heldBytes, isQueued);
    this.heldBytes = isHeld ? bytes : 0;
  }

  /** @internal Answers with an error if that is still possible. */
  giveUp(reason: string, code: string): void {
    this.#ifPossible(() => this.fail(reason, code));
  }

  /** @internal No handler has taken it, so its caller may safely retry. */
  rejectUnhandled(): void {
    this.#ifPossible(() => this.#answer(Verb.Fail, "the agent has no handler for this request",
      { code: "no-handler", unbegun: "" }));
  }

  /** @internal The agent closes while the handler runs. */
  abort(): void {
    this.giveUp("the agent was closed", "closed");
    (this.#controller ??= new AbortController()).abort(new Closed("the agent was closed"));
  }

  /** @internal Gives an unbegun request back to its caller. */
  turnAway(): void {
    const name = bytesOf(this.capability);
    this.#ifPossible(() => this.#connection.call(Verb.Return, this.#event.key, name));
  }

  #ifPossible(answer: () => unknown): void {
    try {
      if (this.#isOpen()) answer();
    } catch (error) {
      if (!(error instanceof PosthasteError)) throw error; // else the core has ended, or is full
    }
  }
}
