// SPDX-License-Identifier: BSD-3-Clause
// The options and results of an agent's methods. Times are in milliseconds; Infinity is no limit.
import type { PosthasteError } from "./errors.js";
import type { Message } from "./message.js";

/** One router or gate, or several. A string may list several, separated by commas or spaces. */
export type Addresses = string | URL | readonly (string | URL)[];
/** Parameters of a URL. A string is already encoded, as in `"ticket=abc"`. */
export type Query = string | Record<string, string> | URLSearchParams;
/** `Uint8Array<ArrayBuffer>`, written so that TypeScript before 5.7 accepts it too. */
export type Bytes = ReturnType<Uint8Array["slice"]>;
/** Up to 10 MiB. Text is sent as UTF-8. */
export type Data = string | ArrayBuffer | ArrayBufferView;
/** Names and values have up to 16 KiB together. */
export type Headers = Record<string, string>;

/** Nothing is an empty answer. A generator yields the answer in parts. */
export type Answer = Data | void | Generator<Data> | AsyncIterable<Data>;
/** If it throws, the caller gets Failed. A generator is closed when its caller waits no longer. */
export type Handler = (message: Message) => Answer | Promise<Answer>;

/**
 * "lost": no router has the agent, which goes on trying. The last three are final: "refused" if
 * another key has the id, and "taken" if another process has registered it.
 */
export type State = "new" | "registered" | "lost" | "refused" | "taken" | "closed";

export interface WaitOptions {
  timeout?: number | undefined;
  /** The call rejects with its reason. The provider of a request learns of it. */
  signal?: AbortSignal | undefined;
}

export interface DrainOptions extends WaitOptions {
  /**
   * Also moves the unstarted and later turns of conversations to other providers, in order. While
   * there is no other provider, this agent serves them.
   */
  handover?: boolean | undefined;
}

export interface OpenOptions extends WaitOptions {
  /** Handlers by their capabilities, which the first registration offers. See `serve()`. */
  serve?: Record<string, Handler>;
  /** A UUID. By default that of `key`, or a new one. */
  id?: string;
  /** The 32 bytes of an Ed25519 private key. By default a new one. */
  key?: Uint8Array;
  /** The tenant's secret. A function is called for each registration. */
  secret?: string | Uint8Array | (() => string | Uint8Array);
  /**
   * Called before each attempt to connect to a gate, for example to fetch a single-use ticket. The
   * result is appended to the URL's query string. If it throws or takes 10 s, the attempt fails
   * and is retried. `signal` is aborted when the result is no longer needed.
   */
  query?: (attempt: { gate: string; signal: AbortSignal }) => Query | Promise<Query>;
  /** For operators. */
  name?: string;
  /** By default the router's. */
  lease?: number;
  /**
   * The longest IP packet that the agent sends, 1280 to 9216 bytes. By default 1500, which grows
   * to 9000 on loopback or through a gate if the whole path allows it.
   */
  mtu?: number;
  /**
   * Async handlers that run at a time; 10 000 by default. Further messages wait, and requests
   * without a conversation move to a provider with a free slot.
   */
  handlersMax?: number;
  /**
   * Milliseconds that a request may wait for a handler; no limit by default. It is then rejected
   * without running, and its caller gets `Failed` with the code "overloaded". Other messages stay.
   */
  queueTimeout?: number;
  /** The handlers of one conversation run one at a time, in the order of its messages. */
  ordered?: boolean;
  onState?: (state: State, cause?: PosthasteError) => void;
  /** Another process claims the id without the key. By default a warning. */
  onConflict?: (text: string) => void;
  /** Messages to all providers will not reach this agent, also if no message follows them. */
  onMissed?: (missed: Missed) => void;
  /** Gets what no call can tell, such as a handler's exception. By default `console.warn`. */
  onWarning?: (text: string, cause?: unknown) => void;
}

/** Of a message. It is unrelated to the priority of a provider. */
export type Priority = "low" | "normal" | "high" | "critical";

/** The timeout is 30 s by default. */
export interface MessageOptions extends WaitOptions {
  /**
   * Keeps calls in order and at one provider. A name stands for a number that no peer can guess,
   * and that is the same only within this agent.
   */
  conversation?: string | bigint | undefined;
  /** How routers choose the provider. */
  strategy?: "sticky" | "priority" | "weighted" | "least-loaded";
  /** An overloaded router drops lower ones first. Replies inherit it. "normal" by default. */
  priority?: Priority | undefined;
  headers?: Headers | undefined;
  /**
   * A W3C trace context. In a handler in Node.js, the default is the context of the handler's
   * message; "" sends none.
   */
  traceparent?: string | undefined;
  /** NoProvider and UnknownAgent come only at the timeout, so the other agent may start later. */
  waitForProvider?: boolean;
}

export interface RequestOptions extends MessageOptions {
  /** When a request that a provider may have begun goes to another one. "if-gone" by default. */
  repeat?: "if-gone" | "never" | "if-silent";
  /** To how many further providers at most; 2 by default. */
  repeatsMax?: number;
}

export interface StreamOptions extends RequestOptions {
  /** For the wait for each part. `timeout` is for all of them. */
  partTimeout?: number;
}

export type GatherOptions =
  Pick<RequestOptions, "timeout" | "signal" | "headers" | "traceparent" | "repeat" | "priority">;

export interface SendOptions extends MessageOptions {
  /** Resolves when the receiver has the message, and sends it again until then. */
  acknowledge?: boolean;
  /** To all that have the capability; without `acknowledge` and `headers`. */
  toAll?: boolean;
}

export interface Posted {
  /** If the program has not read this when the message fails, it gets a warning instead. */
  readonly arrived: Promise<void>;
}

export interface Provider {
  agent: string;
  priority: number;
  weight: number;
  loadPerMille: number;
  state: "running" | "draining" | "stopped";
  /** Its name. Empty: the router that was asked. */
  router: string;
}

/** Consecutive messages of one sender to all providers. */
export interface Missed {
  source: string;
  capability: string;
  /** 0 in an outage notice, which has the nil id and no capability. See `Agent.outages`. */
  messages: number;
}
