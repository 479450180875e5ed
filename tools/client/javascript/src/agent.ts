// SPDX-License-Identifier: BSD-3-Clause
// The methods of an agent. node.ts and browser.ts add the way to open it.
import { bytesOf, callOf, milliseconds, ROUTER_MS, strategyOf } from "./arguments.js";
import { locationOf, type Connection, type Done, type Result } from "./connection.js";
import { CallFlag, decoder, EMPTY, idText, Kind, Verb, type Call } from "./core.js";
import {
  Code, concerning, Gone, Incomplete, located, NoAnswer, RateLimited, timeoutOf, withParts,
  type PosthasteError,
} from "./errors.js";
import type { Message } from "./message.js";
import { UUID, type Session } from "./session.js";
import { iterate } from "./subscriptions.js";
import type {
  CloseOptions, Data, DrainOptions, GatherOptions, Handler, MessageOptions, Posted, Provider,
  PublishOptions, RequestOptions, SendOptions, State, StreamOptions, Subscriber, Subscription,
  WaitOptions,
} from "./types.js";

const PROVIDER_BYTES = 256; // of a ph_provider
const PROVIDER_STATES = [undefined, "running", "draining"] as const;

/** Adds the destination to the text of an error, and the time to that of a timeout. */
function explained<T extends Result>(result: T, to: string, timeout: number | undefined): T {
  const isTimeout = result instanceof NoAnswer && !(result instanceof Incomplete);
  if (!isTimeout || result instanceof Gone) return concerning(result, to);
  result.message = `no answer from ${to} in ${timeout} ms: ${result.message}`;
  return result;
}

export class AgentBase {
  readonly id: string;
  readonly #session: Session;
  readonly #connection: Connection;

  /** @internal */
  constructor(session: Session) {
    this.id = session.id;
    this.#session = session;
    this.#connection = session.connection;
  }

  get state(): State {
    return this.#connection.state;
  }

  /** The number of pub/sub messages that this agent has missed. */
  get missed(): number {
    return Math.max(this.#session.missed.byNotices, this.#session.missed.byMessages);
  }

  /** The number of outages in which the agent may have missed further pub/sub messages. */
  get outages(): number {
    return this.#session.missed.outages;
  }

  /**
   * The number of accepted one-way messages that have reached no handler or reader. It is complete
   * once `close()` has finished, which also warns of them.
   */
  get unread(): number {
    return this.#session.unread;
  }

  // --- requests ---

  /**
   * Sends a request to an agent's id or a capability, and returns the reply. Rejects with
   * `NoProvider`, `UnknownAgent`, `Refused`, `Failed`, `NoAnswer`, `Gone` or `Closed`.
   */
  request(to: string, data: Data = EMPTY, options: RequestOptions = {}): Promise<Message> {
    try {
      const { core } = this.#connection;
      return this.#ask(Verb.Request, to, core.address(to, strategyOf(options)), bytesOf(data),
        callOf(core, options), options.signal) as Promise<Message>;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #ask(verb: Verb, to: string, target: Uint8Array, data: Uint8Array, call: Call,
    signal: AbortSignal | undefined): Promise<Message | undefined> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const abort = () => {
        this.#connection.forget(ticket);
        reject(signal?.reason);
      };
      const ticket = this.#connection.call(verb, target, data, call, (result) => {
        signal?.removeEventListener("abort", abort);
        if (result instanceof Error) reject(located(explained(result, to, call.timeout)));
        else resolve(result);
      });
      signal?.addEventListener("abort", abort, { once: true });
    });
  }

  /**
   * Like `request()`, but yields the parts of the reply. The provider pauses while the caller is
   * 512 parts or 2 MiB behind. Leaving the loop cancels the request. A stream is never retried
   * after its first part.
   */
  async *stream(to: string, data: Data = EMPTY, options: StreamOptions = {}):
    AsyncGenerator<Message, void, undefined> {
    const connection = this.#connection, { core } = connection, { signal } = options;
    const call = callOf(core, options), timeout = milliseconds(options.partTimeout, Infinity);
    let wake = () => {}, parts = 0, isLate = false;
    const ticket = connection.call(
      Verb.Stream, core.address(to, strategyOf(options)), bytesOf(data), call, () => wake());
    const forget = () => connection.forget(ticket);
    signal?.addEventListener("abort", forget); // also while the program holds a part
    try {
      for (;;) {
        await connection.takeTurns();
        signal?.throwIfAborted();
        const event = core.nextResult(ticket);
        if (event.kind !== Kind.Parts) {
          const part = explained(connection.resultOf(event), to, call.timeout);
          if (part instanceof Error) throw located(withParts(part, parts));
          if (!part) return;
          ++parts;
          isLate = false;
          yield part;
        } else if (!isLate) {
          isLate = !await connection.wait((given) => wake = given, { timeout, signal });
        } else {
          const cause = Number(connection.call(Verb.Progress, EMPTY, EMPTY, { number: ticket }));
          const error = timeoutOf({ cause }, parts !== 0 || undefined);
          const reason = error.progress ? `: ${error.message}` : "";
          error.message = `no part from ${to} in ${timeout} ms${reason}`;
          throw located(withParts(Object.assign(error, locationOf(event)), parts));
        }
      }
    } finally {
      signal?.removeEventListener("abort", forget);
      forget();
    }
  }

  /**
   * Sends a request to every provider that `providers()` lists (scatter-gather). Returns each
   * provider's reply or error by its id, at the latest when the timeout expires.
   */
  async gather(capability: string, data: Data = EMPTY, options: GatherOptions = {}):
    Promise<Map<string, Message | PosthasteError>> {
    const connection = this.#connection, { core } = connection, call = callOf(core, options);
    const to = core.address(capability, 0, "capability");
    const results = new Map<string, Message | PosthasteError>();
    let ticket = 0n, failure: Result;
    try {
      await connection.wait((wake) => {
        ticket = connection.call(Verb.Gather, to, bytesOf(data), call, (result) => {
          failure = result;
          wake();
        });
      }, { signal: options.signal });
      if (failure instanceof Error) {
        throw Object.assign(concerning(failure, capability), { capability });
      }
      for (let event; (event = core.nextResult(ticket)).kind === Kind.Answer;) {
        const provider = idText(event.key), result = connection.resultOf(event);
        if (result) results.set(provider, located(explained(result, provider, call.timeout)));
      }
      return results;
    } finally {
      if (ticket) connection.forget(ticket);
    }
  }

  // --- messages ---

  /**
   * Sends a one-way message, which is retransmitted until it arrives, and handled at most once. The
   * call waits only under backpressure. A failure goes to `onUndelivered`, and the next `flush()`
   * or `close()` rejects with `Undelivered`.
   */
  async send(to: string, data: Data, options: SendOptions = {}): Promise<void> {
    const { core } = this.#connection, bytes = bytesOf(data), call = callOf(core, options);
    if (options.toAll && (options.acknowledge || options.headers)) {
      throw new TypeError("a pub/sub message cannot use acknowledge or headers");
    }
    const target = options.toAll ? core.address(to, -1, "capability") :
      core.address(to, strategyOf(options));
    if (options.acknowledge) {
      await this.#ask(Verb.SendAwaited, to, target, bytes, call, options.signal);
    } else if (options.waitForProvider && (options.toAll || options.acknowledge === false)) {
      throw new TypeError("only an acknowledged message can wait for a provider");
    } else {
      if (options.acknowledge === false) call.flags |= CallFlag.Unacknowledged;
      if (this.#connection.call(Verb.Send, target, bytes, call) < 0n) {
        await this.#sendWhenRoom(Verb.Send, to, target, bytes, call, options.signal);
      }
      const turn = this.#connection.takeTurns();
      if (turn) await turn;
    }
  }

  /**
   * Starts an acknowledged message, so that many can be in flight. Await the result's `arrived` for
   * the ACK. The call itself waits only while 100,000 messages or 64 MiB are in flight.
   */
  async post(to: string, data: Data, options: MessageOptions = {}): Promise<Posted> {
    const { core } = this.#connection, bytes = bytesOf(data), call = callOf(core, options);
    const target = core.address(to, strategyOf(options)), posted = new Posting();
    await this.#sendWhenRoom(Verb.Post, to, target, bytes, call, options.signal, (result) => {
      const error = result instanceof Error ? explained(result, to, call.timeout) : undefined;
      if (error && (!posted.isWatched || this.#session.isClosing)) {
        this.#session.failed({ to, data: bytes, error });
      }
      posted.settle(located(error));
    });
    return posted;
  }

  async #sendWhenRoom(verb: Verb, to: string, target: Uint8Array, data: Uint8Array,
    call: Call & { timeout: number }, signal: AbortSignal | undefined, done?: Done):
    Promise<void> {
    const connection = this.#connection;
    let deadline;
    for (let result; (result = connection.call(verb, target, data, call, done)) < 0n;) {
      deadline ??= performance.now() + call.timeout;
      const timeout = Math.max(0, deadline - performance.now());
      if (!await connection.wait((wake) => connection.whenRoom(wake), { timeout, signal })) {
        const kind = -Number(result) === Code.RateLimited ? RateLimited : NoAnswer;
        const error = new kind(`not sent: blocked by backpressure for ${call.timeout} ms`, false);
        throw located(Object.assign(error, UUID.test(to) ? { provider: to } : { capability: to }));
      }
    }
    return connection.takeTurns();
  }

  /**
   * Returns the next message sent to the agent's id, unless the id has a handler. Returns
   * `undefined` at the timeout, which is unlimited by default. Rejects with `Closed`.
   */
  receive(options: WaitOptions = {}): Promise<Message | undefined> {
    return this.#session.receive(options);
  }

  /** Yields the messages of `receive()` until the application closes the agent. */
  [Symbol.asyncIterator](): AsyncGenerator<Message, void, undefined> {
    return iterate(() => this.receive(), () => this.#session.isClosing);
  }

  // --- pub/sub ---

  /**
   * Sends a message to every subscriber and provider of `topic`. The call waits only under
   * backpressure; `flush()` waits for the subscribers, and reports losses.
   */
  publish(topic: string, data: Data, options: PublishOptions = {}): Promise<void> {
    return this.send(topic, data, { ...options, toAll: true });
  }

  /**
   * Subscribes to a name, or to a pattern such as `market/*`. A subscriber gets only publications:
   * it is never chosen for a request, or listed as a provider. Without a handler, iterate over the
   * result.
   *
   * Resolves when the router has applied the subscription. Rejects with `Refused`, or with
   * `NoAnswer` at the timeout (10 s by default), and is then not subscribed.
   */
  async subscribe(topic: string, handler?: Subscriber, options: WaitOptions = {}):
    Promise<Subscription> {
    if (handler !== undefined && typeof handler !== "function") {
      throw new TypeError("a handler must be a function");
    }
    return this.#session.subscriptions.subscribe(
      this.#connection.core.topic(topic), handler, options);
  }

  // --- offers and queries ---

  /**
   * Offers a capability and sets its handler. `capability` is a name, `NAME@PRIORITY*WEIGHT`, a
   * pattern such as `tool/*`, or the agent's id.
   *
   * Resolves when the router has applied the offer; other routers of a cluster learn of it later.
   * Rejects with `Refused`, or with `NoAnswer` at the timeout (10 s by default). After `NoAnswer`,
   * the offer is still applied as soon as a router responds.
   */
  async serve(capability: string, handler: Handler, options: WaitOptions = {}): Promise<void> {
    if (typeof handler !== "function") throw new TypeError("a handler must be a function");
    return this.#session.handlers.offer(this.#nameIn(capability), capability, handler, options);
  }

  /** Removes an offer, and waits like `serve()`. Messages that have arrived are still handled. */
  async withdraw(capability: string, options: WaitOptions = {}): Promise<void> {
    return this.#session.handlers.withdraw(this.#nameIn(capability), options);
  }

  #nameIn(capability: string): string {
    return capability === this.id ? "" : this.#connection.core.offerName(capability);
  }

  async #query(verb: Verb, subject: string, target: Uint8Array, options: WaitOptions):
    Promise<Uint8Array> {
    const call = { timeout: milliseconds(options.timeout, ROUTER_MS) };
    const answer = await this.#ask(
      verb, `the router's lookup of ${subject}`, target, EMPTY, call, options.signal);
    return answer?.data ?? EMPTY;
  }

  /**
   * Lists the available providers of a capability. With `unavailable`, it also lists those that are
   * draining, stopped or attached to a failed router. The default timeout is 10 s. Rejects with
   * `Incomplete` if the router may not know all providers.
   */
  async providers(capability: string, options: WaitOptions & { unavailable?: boolean } = {}):
    Promise<Provider[]> {
    const list = await this.#query(options.unavailable ? Verb.AllProviders : Verb.Providers,
      capability, this.#connection.core.address(capability, -1, "capability"), options);
    return Array.from({ length: list.length / PROVIDER_BYTES }, (_, index) => {
      const bytes = list.subarray(index * PROVIDER_BYTES, (index + 1) * PROVIDER_BYTES);
      const view = new DataView(bytes.buffer, bytes.byteOffset);
      return {
        agent: idText(bytes),
        priority: view.getUint16(16, true),
        weight: view.getUint16(18, true),
        loadPerMille: view.getUint16(20, true),
        state: PROVIDER_STATES[view.getUint8(PROVIDER_BYTES - 1)] ?? "stopped",
        router: decoder.decode(bytes.subarray(22, -1)).replace(/\0.*/s, ""),
      };
    });
  }

  /**
   * Returns an agent's tenant, or `undefined` if it has none. The router answers from the agent's
   * registration, so a sender cannot forge the result. The default timeout is 10 s.
   */
  async tenantOf(agent: string, options: WaitOptions = {}): Promise<string | undefined> {
    const id = this.#connection.core.address(agent, 0, "id");
    return decoder.decode(await this.#query(Verb.Tenant, agent, id, options)) || undefined;
  }

  /**
   * Waits until the messages of `send()` and `publish()` so far are confirmed or have failed.
   *
   * Rejects with `Undelivered` for the sent messages that have failed since the last report. For
   * publications, rejects with `TooLarge` if a router has skipped subscribers, with `Forbidden` if
   * no subscriber accepts this tenant and it may not offer the name, and with `NoAnswer` after 10 s
   * without progress. Also rejects with `NoAnswer` at the timeout (30 s by default).
   */
  flush(options: WaitOptions = {}): Promise<void> {
    return this.#session.flush(options);
  }

  // --- the end ---

  /**
   * Stops accepting new conversations, and waits for running handlers and their replies. Resolves
   * to `false` at the timeout (30 s by default).
   *
   * Queued requests without a conversation move to other providers. Without `handover`, existing
   * conversations stay, and can keep the agent busy until the timeout.
   */
  drain(options: DrainOptions = {}): Promise<boolean> {
    return this.#session.drain(options);
  }

  /**
   * Runs the handlers for the accepted messages like `drain()`, waits for in-flight messages, and
   * deregisters. After half of the timeout (30 s by default) or 15 s, it refuses all new messages.
   * At the timeout, it fails the requests that still run, and returns unstarted ones to their
   * callers for another provider. Warnings count the cancelled handlers and the `unread` messages.
   *
   * It does not wait for a handler that calls it. In a browser, that holds only before the
   * handler's first `await`; after it, do not await `close()`.
   *
   * After closing, rejects with `Undelivered` if the delivery of some messages is unconfirmed.
   */
  close(options: CloseOptions = {}): Promise<void> {
    return this.#session.close(options);
  }
}

class Posting implements Posted {
  isWatched = false;
  #outcome: { error: PosthasteError | undefined } | undefined;
  #arrived: Promise<void> | undefined;
  #wake: (() => void) | undefined;

  get arrived(): Promise<void> {
    this.isWatched = true;
    return this.#arrived ??= this.#wait();
  }

  async #wait(): Promise<void> {
    if (!this.#outcome) await new Promise<void>((resolve) => this.#wake = resolve);
    if (this.#outcome?.error) throw this.#outcome.error;
  }

  settle(error: PosthasteError | undefined): void {
    this.#outcome = { error };
    this.#wake?.();
  }
}
