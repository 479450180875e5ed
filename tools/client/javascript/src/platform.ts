// SPDX-License-Identifier: BSD-3-Clause
// What Node.js and browsers provide in their own ways.
import type { Message } from "./message.js";
import type { Bytes } from "./types.js";

export interface Cryptography {
  sha256(data: Uint8Array): Uint8Array;
  hmac(key: Uint8Array, data: Uint8Array): Uint8Array;
  /** These two are Ed25519. */
  publicKey(privateKey: Uint8Array): Uint8Array;
  sign(privateKey: Uint8Array, data: Uint8Array): Uint8Array;
  x25519(scalar: Uint8Array, point: Uint8Array): Uint8Array;
}

/** A UDP socket or a WebSocket. It calls its listener only from the event loop. */
export interface Socket {
  /** The bytes are valid only during the call. */
  send(data: Bytes): void;
  /** Bytes that the system has not taken yet. */
  queued(): number;
  ping?(): void;
  /** `code` is a WebSocket status. */
  close(code?: number): void;
}

/** Why an attempt to reach a gate has failed; see enum redial_failure. */
export const enum Failure { Unclear, Refuses, Busy, Absent }

export type Dial = (url: string, listener: GateListener) => Socket;

export interface UdpListener {
  opened(bufferBytes: number): void;
  datagram(data: Uint8Array): void;
}

export interface GateListener {
  opened(): void;
  /** Without bytes: a pong. */
  message(data: Uint8Array): void;
  ended(cause: string, failure: Failure): void;
}

export interface Udp {
  lookUp(host: string): Promise<string[]>;
  open(address: string, port: number, listener: UdpListener): Socket;
}

/** Tells a call which handler makes it, for example to inherit the trace context. */
export interface Tracing {
  /** The message of the running handler that is calling. */
  message(): Message | undefined;
  /** Call it within `inContext`. `handler` returns a promise if it has not finished yet. */
  run(message: Message, handler: () => Promise<void> | undefined): Promise<void> | undefined;
  /** Runs a task that belongs to no handler. */
  untraced<T>(task: () => T): T;
}

export interface Platform {
  /** Decodes Base64, then gzip. */
  decompress(base64: string): Promise<BufferSource>;
  cryptography: Cryptography;
  udp?: Udp;
  /** Decides the order of routers. */
  hostName(): string;
  /** Calls a handler in a copy of the async context in which the agent was opened. */
  inContext?: <T>(handler: () => T) => T;
  tracing?: Tracing;
  /** Calls `task` if the process exits. Returns the function that cancels this. */
  atExit?: (task: () => void) => () => void;
  /** Checks a gate's address. Returns the function that connects to it. */
  gate(url: URL): Promise<Dial>;
  copy(data: Uint8Array): Bytes;
  /** Calls a function after the event loop has looked at its sockets. No browser delays it. */
  soon(task: () => void): void;
  /** The timer must also be on time in a background tab. Returns the function that cancels it. */
  after(milliseconds: number, task: () => void): () => void;
}

/** Of an Ed25519 key, and a function that gives the tenant's secret for each registration. */
export interface Credentials {
  key: Uint8Array | undefined;
  secret: (() => Uint8Array | string) | undefined;
}
