// SPDX-License-Identifier: BSD-3-Clause
// An agent's subscriptions, and the publications that wait for their readers.
import { milliseconds } from "./arguments.js";
import type { Connection } from "./connection.js";
import { Verb, type CoreEvent } from "./core.js";
import { Closed } from "./errors.js";
import { isPattern, remember, type Handlers } from "./handlers.js";
import { Message } from "./message.js";
import type { Handler, Subscriber, Subscription, WaitOptions } from "./types.js";

/** The offer text of a subscription. */
const offerOf = (topic: string): string => `+${topic}`;

/** Yields messages until `receive` returns none, or rejects because of an orderly close. */
export async function* iterate(receive: () => Promise<Message | undefined>,
  isClosing: () => boolean): AsyncGenerator<Message, void, undefined> {
  try {
    for (let message; (message = await receive());) yield message;
  } catch (error) {
    if (!(error instanceof Closed && isClosing())) throw error;
  }
}

export class Subscriptions {
  /** The number of publications that were queued for a reader, and not read. */
  unread = 0;
  /** By topic. No list is empty, or changes once it is stored. */
  readonly #open = new Map<string, Subscribed[]>();
  /** The entries of #open whose topics are patterns. */
  #patterns: [string, Subscribed[]][] = [];
  /** For publications that had arrived when the last subscription to their topic was closed. */
  readonly #closed = new Map<string, Subscribed>();

  constructor(readonly connection: Connection, readonly handlers: Handlers,
    readonly isClosing: () => boolean) {}

  #store(topic: string, subscriptions: Subscribed[]): void {
    if (subscriptions.length !== 0) this.#open.set(topic, subscriptions);
    else this.#open.delete(topic);
    this.#patterns = [...this.#open].filter(([each]) => isPattern(each));
  }

  async subscribe(topic: string, handler: Subscriber | undefined, options: WaitOptions):
    Promise<Subscription> {
    options.signal?.throwIfAborted();
    const subscription = new Subscribed(this, topic, handler);
    this.#store(topic, [...this.#open.get(topic) ?? [], subscription]);
    try {
      await this.handlers.change(Verb.Offer, offerOf(topic), options);
      return subscription;
    } catch (error) {
      // The router may still apply the offer, but the application has no object to close.
      subscription.close({ timeout: 0 }).catch(() => {});
      throw error;
    }
  }

  async remove(subscription: Subscribed, options: WaitOptions): Promise<void> {
    const { topic } = subscription;
    const others = this.#open.get(topic)?.filter((other) => other !== subscription) ?? [];
    this.#store(topic, others);
    if (others.length !== 0) return;
    remember(this.#closed, topic, subscription);
    try {
      await this.handlers.change(Verb.Withdraw, offerOf(topic), options);
    } catch (error) {
      if (!(error instanceof Closed)) throw error; // a closed agent has no subscriptions
    }
  }

  /** Gives a publication to each matching subscription. Returns whether there was one. */
  deliver(event: CoreEvent, isServed: boolean): boolean {
    const { core } = this.connection, { name } = event;
    let takers = this.#open.get(name) ?? [];
    for (const [topic, subscriptions] of this.#patterns) {
      if (core.matches(topic, name)) takers = [...takers, ...subscriptions];
    }
    if (takers.length === 0 && !isServed) {
      const closed = this.handlers.find(this.#closed, name);
      takers = closed ? [closed] : [];
    }
    for (const taker of takers) taker.deliver(new Message(this.connection, event));
    return takers.length !== 0;
  }
}

class Subscribed implements Subscription {
  readonly #all: Subscriptions;
  readonly #handler: Handler | undefined;
  /** Unread publications: the oldest last in #next, and later ones in order in #later. */
  #next: Message[] = [];
  #later: Message[] = [];
  #isClosed = false;

  constructor(all: Subscriptions, readonly topic: string, handler: Subscriber | undefined) {
    this.#all = all;
    this.#handler = handler as Handler | undefined; // a publication's reply is ignored
  }

  /** @internal An unread publication counts against the inbox's limits, which slows its sender. */
  deliver(message: Message): void {
    if (this.#handler) return this.#all.handlers.handle(message, this.#handler);
    ++this.#all.unread;
    if (!this.#isClosed) message.hold(true, true);
    this.#later.push(message);
  }

  #take(): Message | undefined {
    if (this.#next.length === 0) [this.#next, this.#later] = [this.#later.reverse(), this.#next];
    const message = this.#all.isClosing() ? undefined : this.#next.pop();
    if (!message) return undefined;
    --this.#all.unread;
    this.#release(message);
    return message;
  }

  #release(message: Message): void {
    if (message.heldBytes === 0) return;
    message.hold(false, true);
    this.#all.connection.planSoon();
  }

  async receive({ timeout, signal }: WaitOptions = {}): Promise<Message | undefined> {
    if (this.#handler) throw new TypeError("a subscription with a handler cannot be read");
    const { connection, isClosing } = this.#all;
    const isOver = () => this.#isClosed || connection.hasEnded || isClosing();
    await connection.takeTurns();
    signal?.throwIfAborted();
    let message = this.#take();
    if (!message) {
      await connection.until(() => signal?.aborted || (message = this.#take()) || isOver(),
        { timeout: milliseconds(timeout, Infinity), signal });
    }
    if (message || !isOver()) return message;
    throw this.#isClosed ? new Closed("the subscription is closed") : connection.closedError();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Message, void, undefined> {
    if (this.#handler) await this.receive(); // rejects, and leaves the subscription open
    try {
      yield* iterate(() => this.receive(), () => this.#isClosed || this.#all.isClosing());
    } finally {
      this.close({ timeout: 0 }).catch(() => {}); // nobody is left to relieve the backpressure
    }
  }

  async close(options: WaitOptions = {}): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    [...this.#next, ...this.#later].forEach((message) => this.#release(message));
    this.#all.connection.plan(); // wakes the readers
    return this.#all.remove(this, options);
  }
}
