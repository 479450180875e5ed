// SPDX-License-Identifier: BSD-3-Clause
// Passes calls to the core, and the core's events to those that wait. It decides when the core
// works: after calls, after datagrams, and at its own times.
import { TRACEPARENT_FORM } from "./arguments.js";
import {
  Core, decoder, EMPTY, Flag, hex, idText, Kind, News, Take, Verb, type Call, type CoreEvent,
} from "./core.js";
import {
  Closed, Code, errorOf, Failed, NoAnswer, PosthasteError, TooLarge,
} from "./errors.js";
import { Message } from "./message.js";
import { Network } from "./network.js";
import type { Credentials, Platform } from "./platform.js";
import type { State, WaitOptions } from "./types.js";

const STATES: State[] = ["new", "registered", "lost", "refused", "taken", "closed"];
/** Of handlers or calls in a row. Then the event loop reads the sockets. */
const TURN_MS = 2;
/** A message that follows the previous ones this soon waits for others. */
const HELD_BACK_MS = 0.5;
const TIMER_MAX_MS = 2 ** 31 - 1;

/** undefined: the call has ended without a message. */
export type Result = Message | PosthasteError | undefined;
export type Done = (result: Result) => void;

/** Gets what belongs to no call. Its methods do not throw. */
export interface Listener {
  /** Whether handlers should get messages now. */
  takesMessages(): boolean;
  event(event: CoreEvent): void;
  stateChanged(): void;
  notice(what: Code, text: string): void;
}

/** The `capability` and `provider` of an error, as far as they are known. */
export const locationOf = ({ name, key }: CoreEvent) => ({
  ...name && { capability: name },
  ...key.subarray(0, 16).some(Boolean) && { provider: idText(key) },
});

export class Connection {
  readonly core: Core;
  readonly network: Network;
  state: State = "new";
  cause: PosthasteError | undefined;
  hasEnded = false;
  servedAt = 0;
  /** The last text for each error. It comes before the event that has the error. */
  readonly reasons = new Map<Code, string>();
  readonly #gateCauses = new Map<string | undefined, string>();
  readonly #platform: Platform;
  readonly #waiting = new Map<bigint, Done>();
  readonly #jobs = new Map<string, Set<() => void>>();
  readonly #forRoom: (() => void)[] = [];
  readonly #forNews = new Set<() => void>();
  #isPlanned = false;
  #isPlannedSoon = false;
  #hasCalled = false;
  #turnAt = 0;
  #timerAt = Infinity;
  #cancelTimer: (() => void) | undefined;

  constructor(platform: Platform, credentials: Credentials, private readonly listener: Listener) {
    this.#platform = platform;
    this.core = new Core(platform, credentials, (what, text) => {
      const isOfGate = what === Code.GateRefused || what === Code.NoAnswer;
      if (isOfGate) this.#gateCauses.set(text.split(": ")[0], text);
      this.reasons.set(what, isOfGate ? [...this.#gateCauses.values()].join("; ") : text);
      queueMicrotask(() => listener.notice(what, text));
    });
    this.network = new Network(this.core, () => this.planSoon());
  }

  // --- calls ---

  /** Returns a ticket, 0, or minus an error that means "not now". Throws the other errors. */
  call(verb: Verb, target: Uint8Array = EMPTY, data: Uint8Array = EMPTY,
    call: Call = {}, done?: Done): bigint {
    const ticket = this.core.call(verb, target, data, call);
    const mayWait = verb === Verb.Send || verb === Verb.Post || verb === Verb.ReplyPart;
    if (mayWait && performance.now() < this.servedAt + HELD_BACK_MS) this.planSoon();
    else this.plan();
    if (ticket > 0n && done) this.#waiting.set(ticket, done);
    if (ticket >= 0n) return ticket;
    const error: Code = -Number(ticket);
    if (error === Code.Pending || error === Code.RateLimited) return ticket;
    const cause = this.core.textAt(this.core.exports.ph_error_text(error));
    if (error === Code.Invalid) throw new TypeError(call.texts?.[0] ? TRACEPARENT_FORM : cause);
    if (error === Code.TooLarge) {
      throw new TooLarge(error, "too long for one message; a long answer needs stream()");
    }
    throw error === Code.Closed ? this.closedError(false) : new PosthasteError(cause);
  }

  /** Requests and acknowledged messages that have not ended. */
  get pendingCalls(): number {
    return this.#waiting.size;
  }

  /** Waits no longer for a call, and tells its providers so. */
  forget(ticket: bigint): void {
    this.#waiting.delete(ticket);
    this.call(Verb.Forget, EMPTY, EMPTY, { number: ticket });
  }

  closedError(delivered?: boolean): Closed {
    const state = this.hasEnded ? this.state : "closed";
    return new Closed(`the agent is ${state}${this.cause ? `: ${this.cause.message}` : ""}`,
      delivered);
  }

  /** Of an answer, or of the end of a call. */
  resultOf(event: CoreEvent): Result {
    if (!event.error) return event.kind === Kind.Answer ? new Message(this, event) : undefined;
    return this.errorOf(event);
  }

  errorOf(event: CoreEvent): PosthasteError {
    return Object.assign(this.#errorOf(event), locationOf(event));
  }

  #errorOf(event: CoreEvent): PosthasteError {
    const delivered = event.flags & Flag.Undelivered ? false :
      event.flags & Flag.Delivered ? true : undefined;
    if (event.error === Code.Failed) {
      const { code } = new Message(this, event).headers;
      return Object.assign(new Failed(decoder.decode(event.data), code), { delivered });
    }
    const text = event.error === Code.Closed ?
      this.reasons.get(Code.Closed) ?? "the agent was closed" : decoder.decode(event.data);
    return Object.assign(errorOf(event.error, text, event.extra ?? {}), { delivered });
  }

  /** Of the registration. */
  refusalOf(error: Code, code = 0): PosthasteError {
    if (error === Code.Invalid) {
      return new NoAnswer([...this.network.lookupErrors.values()].join("; "), false);
    }
    const text = this.reasons.get(error) ?? "";
    const isName = text === this.core.textAt(this.core.exports.ph_error_text(error));
    return errorOf(error, isName && error !== Code.Closed ? "" : text, { code });
  }

  // --- waiting ---

  /** Returns the function that cancels the timer. */
  after(milliseconds: number, task: () => void): () => void {
    return milliseconds > TIMER_MAX_MS ? () => {} : this.#platform.after(milliseconds, task);
  }

  /** Waits until `start` calls its argument. false: the timeout has passed first. */
  wait(start: (wake: () => void) => unknown, { timeout, signal }: WaitOptions): Promise<boolean> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const end = (settle: () => void) => {
        cancel();
        signal?.removeEventListener("abort", abort);
        settle();
      };
      const abort = () => end(() => reject(signal?.reason));
      const cancel = this.after(timeout ?? Infinity, () => end(() => resolve(false)));
      signal?.addEventListener("abort", abort);
      try {
        start(() => end(() => resolve(true)));
      } catch (error) {
        end(() => reject(error));
      }
    });
  }

  /** The same until a condition holds. It is tested whenever the core has worked. */
  async until(condition: () => unknown, options: WaitOptions): Promise<boolean> {
    let test = () => {};
    try {
      return await this.wait((wake) => {
        test = () => { if (condition() && this.#forNews.delete(test)) wake(); };
        this.#forNews.add(test);
        test();
      }, options);
    } finally {
      this.#forNews.delete(test);
    }
  }

  /** Calls `wake` when a call that has said "not now" may succeed. */
  whenRoom(wake: () => void): void {
    this.#forRoom.push(wake);
  }

  /**
   * Asks by PartsRoom or Watch. undefined: there is nothing to wait for. Else it calls `tell` once,
   * when the request has room for parts or is cancelled; and returns the function that undoes it.
   */
  whenJobChanges(verb: Verb, key: Uint8Array, flags: number, tell: () => void) {
    if (this.core.call(verb, key, EMPTY, { flags }) === 0n) return undefined;
    this.plan();
    const name = hex(key), waiting = this.#jobs.get(name) ?? new Set();
    this.#jobs.set(name, waiting.add(tell));
    return () => {
      waiting.delete(tell);
      if (this.#jobs.get(name)?.size === 0) this.#jobs.delete(name);
    };
  }

  /** A loop of awaited calls runs only microtasks. This lets the sockets be read now and then. */
  takeTurns(): Promise<void> | undefined {
    if (performance.now() < this.#turnAt + TURN_MS) return undefined;
    this.planSoon();
    return new Promise((resolve) => this.#platform.soon(resolve));
  }

  // --- the core's work ---

  /** After the program's present calls, so that their frames leave together. */
  plan(): void {
    if (!this.#isPlanned) void Promise.resolve().then(this.#servePlanned);
    this.#isPlanned = this.#hasCalled = true;
  }

  /** After the datagrams that have come. */
  planSoon(): void {
    if (!this.#isPlannedSoon) this.#platform.soon(this.#serveTurn);
    this.#isPlannedSoon = true;
  }

  readonly #servePlanned = (): void => this.#serve();

  readonly #serveTurn = (): void => {
    this.#isPlannedSoon = false;
    this.#turnAt = performance.now();
    this.#serve();
  };

  /** Any handler may have planned this work, but its trace must not reach the callbacks. */
  #serve(): void {
    const { tracing } = this.#platform;
    if (tracing?.message()) return tracing.untraced(() => this.#serve());
    const { core, listener } = this;
    const until = this.#turnAt + TURN_MS;
    let news;
    do {
      const takes = listener.takesMessages() && performance.now() < until;
      this.#isPlanned = true; // the loop sends what handlers answer
      this.#hasCalled = false;
      this.take(takes ? Take.Events | Take.ForHandlers : Take.Events);
      news = core.exports.news() & (listener.takesMessages() ? ~News.ForReceive : News.Events);
    } while (this.#hasCalled || core.hasMore || (news && this.servedAt < until));
    this.#isPlanned = false;
    if (news) this.planSoon();
    if (this.#forNews.size !== 0) this.#forNews.forEach((test) => test());
    this.#setTimer();
  }

  #setTimer(): void {
    const dueAt = this.hasEnded ? Infinity : this.core.exports.dueAt();
    if (dueAt >= this.#timerAt) return; // an early timer costs less than a new one
    this.#cancelTimer?.();
    this.#timerAt = dueAt;
    this.#cancelTimer = this.after(Math.max(1, Math.ceil(dueAt - performance.now())), () => {
      this.#timerAt = Infinity;
      this.planSoon(); // the answers that the timer waits for may be in the socket
    });
  }

  /** Passes one batch on. */
  take(what: Take): void {
    const events = this.core.events(what);
    this.servedAt = performance.now();
    for (const event of events) {
      if (event.kind === Kind.Answer || event.kind === Kind.Done) {
        const done = this.#waiting.get(event.ticket);
        this.#waiting.delete(event.ticket);
        done?.(this.resultOf(event));
      } else {
        this.#passOn(event);
      }
    }
  }

  #passOn(event: CoreEvent): void {
    if (event.kind === Kind.Parts) {
      this.#waiting.get(event.ticket)?.(undefined);
    } else if (event.kind === Kind.Job) {
      this.#tellJob(hex(event.key));
    } else if (event.kind === Kind.Room) {
      this.#tellRoom();
    } else if (event.kind !== Kind.State) {
      this.listener.event(event);
    } else if (!this.hasEnded) {
      this.state = STATES[event.flags] ?? "closed";
      this.cause = event.error ? this.refusalOf(event.error, event.extra?.code) : undefined;
      if (event.flags >= STATES.indexOf("refused")) this.hangUp();
      if (this.state === "registered") {
        this.reasons.clear();
        this.#gateCauses.clear();
      }
      this.listener.stateChanged();
    }
  }

  #tellJob(name: string): void {
    const waiting = this.#jobs.get(name);
    this.#jobs.delete(name);
    waiting?.forEach((tell) => tell());
  }

  #tellRoom(): void {
    this.#forRoom.splice(0).forEach((wake) => wake());
  }

  /** Closes the sockets. The core has ended, or ends without telling the router. */
  hangUp(): void {
    this.hasEnded = true;
    this.call(Verb.Abandon);
    this.network.close();
    this.#cancelTimer?.();
    this.#tellRoom();
    [...this.#jobs.keys()].forEach((name) => this.#tellJob(name));
  }
}
