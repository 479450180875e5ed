// SPDX-License-Identifier: BSD-3-Clause
// What an agent serves: its offers, their changes at the router, and the handlers that run.
import { milliseconds, ROUTER_MS } from "./arguments.js";
import type { Connection } from "./connection.js";
import { cText, EMPTY, Flag, Verb, type Call, type CoreEvent } from "./core.js";
import {
  Closed, concerning, Failed, NoAnswer, RateLimited, Refused, type PosthasteError,
} from "./errors.js";
import type { Message } from "./message.js";
import type { Platform } from "./platform.js";
import type { Answer, Data, Handler, WaitOptions } from "./types.js";

const WITHDRAWN_MAX = 256;

interface Change {
  /** Of the event that answers it. */
  number: bigint;
  isOffer: boolean;
  text: string;
  done: (error: PosthasteError | undefined) => void;
}

/** What the caller gets as `Failed.code`. */
function codeOf(error: unknown): string {
  if (error instanceof Failed || error instanceof Refused) return String(error.code);
  if (error instanceof RateLimited) return "rate-limited";
  return error instanceof NoAnswer ? "no-answer" : "exception";
}

function describe(error: unknown): string {
  try {
    return error instanceof Failed ? error.message : String(error);
  } catch {
    return "an exception without a message";
  }
}

function isWhole(answer: Answer | Promise<Answer>): answer is Data | void {
  return typeof answer !== "object" || answer === null || ArrayBuffer.isView(answer) ||
    !("then" in answer || "next" in answer || Symbol.asyncIterator in answer);
}

export const isPattern = (text: string): boolean => /[*?[]/.test(text);

/** Keeps the taker of a withdrawn offer for messages that are still on their way. */
export function remember<T>(withdrawn: Map<string, T>, name: string, taker: T): void {
  withdrawn.set(name, taker);
  const [oldest = ""] = withdrawn.keys();
  if (withdrawn.size > WITHDRAWN_MAX) withdrawn.delete(oldest);
}

export class Handlers {
  /** The messages of async handlers. */
  readonly running = new Set<Message>();
  /** By name or pattern. The empty name is the agent's id. */
  readonly offered = new Map<string, Handler>();
  /** For messages that are still on their way. */
  readonly #withdrawn = new Map<string, Handler>();
  #changes: Change[] = [];
  /** By name: the number of unanswered offers, and the handler that a refusal restores. */
  readonly #pending = new Map<string, { count: number; accepted: Handler | undefined }>();
  /** With `ordered`: by conversation whose handler runs, the messages behind it. */
  readonly #queued = new Map<string, [Message, Handler][]>();
  /** The message whose handler is on the stack. */
  #starting: Message | undefined;

  constructor(
    private readonly connection: Connection,
    private readonly warn: (text: string, cause: unknown) => void,
    private readonly platform: Platform,
    private readonly isOrdered: boolean,
  ) {}

  // --- offers ---

  async offer(name: string, text: string, handler: Handler, options: WaitOptions): Promise<void> {
    const accepted = this.offered.get(name);
    this.offered.set(name, handler);
    this.#withdrawn.delete(name);
    if (!name) return void this.connection.call(Verb.ServeId);
    const pending = this.#pending.get(name) ?? { count: 0, accepted };
    this.#pending.set(name, pending);
    ++pending.count;
    return this.change(Verb.Offer, text, options, {}, (isRefused) => {
      if (!isRefused) pending.accepted = handler;
      if (--pending.count !== 0 || this.#pending.get(name) !== pending) return;
      this.#pending.delete(name);
      if (pending.accepted) this.offered.set(name, pending.accepted);
      else this.#retire(name, handler);
    });
  }

  async withdraw(name: string, options: WaitOptions): Promise<void> {
    const handler = this.offered.get(name);
    if (!handler) throw new TypeError(`"${name}" is not offered`);
    this.#pending.delete(name);
    this.#retire(name, handler);
    if (!name) return void this.connection.call(Verb.LeaveId);
    return this.change(Verb.Withdraw, name, options);
  }

  #retire(name: string, handler: Handler): void {
    this.offered.delete(name);
    remember(this.#withdrawn, name, handler);
  }

  /** With `ordered`, a handover cancels the turns in #queued, and #run() skips them. */
  drain(handover: boolean, options: WaitOptions): Promise<void> {
    return handover ? this.change(Verb.HandOver, "", options, { number: BigInt(this.isOrdered) }) :
      this.change(Verb.Drain, "", options);
  }

  /** Offers, withdraws or drains, and waits until the router has answered. */
  async change(verb: Verb, text: string, options: WaitOptions, call: Call = {},
    settled?: (isRefused: boolean) => void) {
    let timeout: number, number: bigint;
    try {
      timeout = milliseconds(options.timeout, ROUTER_MS);
      if (this.connection.hasEnded) throw this.connection.closedError(false);
      number = this.connection.call(verb, cText(text), EMPTY, call);
    } catch (error) {
      settled?.(true);
      throw error;
    }
    if (number === 0n) return;
    let failure: PosthasteError | undefined, wake = () => {};
    this.#changes.push({ number, isOffer: verb === Verb.Offer, text, done: (error) => {
      failure = error;
      settled?.(error !== undefined && !(error instanceof Closed));
      wake();
    } });
    if (!await this.connection.wait((given) => wake = given, { ...options, timeout })) {
      throw new NoAnswer(`no answer from the router in ${timeout} ms`);
    }
    if (failure) throw failure;
  }

  /** A refusal undoes the answered offers, but no withdrawal. */
  changesAnswered({ ticket, error, extra }: CoreEvent): void {
    const answered = this.#changes.filter((change) => change.number <= ticket);
    this.#changes = this.#changes.slice(answered.length);
    const cause = error ? this.connection.refusalOf(error, extra?.code) : undefined;
    const offers = answered.filter((change) => change.isOffer).map((change) => change.text);
    const isForOffers = !(cause instanceof Closed) && offers.length !== 0;
    if (isForOffers) concerning(cause, offers.join(", "));
    answered.forEach((change) => change.done(isForOffers && !change.isOffer ? undefined : cause));
  }

  /** undefined: the message is for receive(). */
  handlerOf({ name, flags }: CoreEvent): Handler | undefined {
    if (flags & Flag.Withdrawn) return this.#withdrawn.get("");
    if (flags & Flag.ForId) return undefined;
    return this.find(this.offered, name) ?? this.find(this.#withdrawn, name);
  }

  /** The entry for a name, or else the first one whose pattern matches it. */
  find<T>(offers: Map<string, T>, name: string): T | undefined {
    if (offers.size === 0) return undefined;
    return offers.get(name) ?? (name ? [...offers] : []).find(
      ([pattern]) => isPattern(pattern) && this.connection.core.matches(pattern, name))?.[1];
  }

  // --- handlers ---

  handle(message: Message, handler: Handler): void {
    if (!this.isOrdered) return void this.#start(message, handler);
    const conversation = `${message.source} ${message.conversation}`;
    const queue = this.#queued.get(conversation);
    message.hold(true, true);
    if (queue) queue.push([message, handler]);
    else void this.#handleInOrder(conversation, [[message, handler]]);
  }

  async #handleInOrder(conversation: string, queue: [Message, Handler][]): Promise<void> {
    this.#queued.set(conversation, queue);
    for (let next; !this.connection.hasEnded && (next = queue.shift());) {
      next[0].hold(false, true);
      const running = this.#start(...next);
      if (!running) continue;
      await running;
      this.#release(next[0]); // only now, or the core would fill the slot before the next turn
    }
    this.#queued.delete(conversation);
    this.connection.plan();
  }

  get isIdle(): boolean {
    return this.count === 0 && this.#queued.size === 0;
  }

  /** The number of running handlers, with the one that may be calling. */
  get count(): number {
    return this.running.size + Number(this.#starting !== undefined);
  }

  /** The message whose handler is calling. A browser knows it only up to the first `await`. */
  get current(): Message | undefined {
    return this.#starting ?? this.platform.tracing?.message();
  }

  /** Removes the messages that wait for their conversations. */
  takeQueued(): Message[] {
    return [...this.#queued.values()].flatMap((queue) => queue.splice(0)).map(([each]) => each);
  }

  /** Returns a promise if the handler has not finished yet. */
  #start(message: Message, handler: Handler): Promise<void> | undefined {
    const { inContext, tracing } = this.platform, run = () => this.#run(message, handler);
    return inContext && tracing ? inContext(() => tracing.run(message, run)) : run();
  }

  #run(message: Message, handler: Handler): Promise<void> | undefined {
    if (message.cancelled) return void message.turnAway(); // so it does not count as completed
    try {
      this.#starting = message;
      const answer = handler(message);
      if (!isWhole(answer)) return this.#finish(message, answer);
      settle(message, answer);
    } catch (error) {
      this.#failed(message, error);
    } finally {
      this.#starting = undefined;
    }
    return undefined;
  }

  async #finish(message: Message, begun: Answer | Promise<Answer>): Promise<void> {
    this.running.add(message);
    message.hold(true);
    try {
      const answer = await begun;
      if (isWhole(answer)) return settle(message, answer);
      for await (const part of answer) {
        if (!await message.replyPart(part)) break;
      }
      settle(message, undefined);
    } catch (error) {
      this.#failed(message, error);
    } finally {
      if (!this.isOrdered) this.#release(message);
    }
  }

  /** Frees the slot of an async handler. */
  #release(message: Message): void {
    this.running.delete(message);
    message.hold(false);
    this.connection.plan();
  }

  #failed(message: Message, error: unknown): void {
    if (!message.cancelled && !(error instanceof Failed)) {
      this.warn(`the handler of ${message.capability || "the agent's id"} failed`, error);
    }
    message.giveUp(describe(error), codeOf(error));
  }
}

function settle(message: Message, answer: Data | void): void {
  if (message.wantsReply && !message.answered) message.reply(answer ?? EMPTY);
}
