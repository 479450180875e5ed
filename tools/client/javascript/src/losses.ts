// SPDX-License-Identifier: BSD-3-Clause
// The messages of send() that have failed, until flush() or close() reports them.
import type { Connection } from "./connection.js";
import { encoder, idText, type CoreEvent } from "./core.js";
import { located, NEVER_ACKS, type Unsent } from "./errors.js";
import type { Bytes } from "./types.js";

/** Limits on the messages that are kept for `Undelivered`. All are counted. */
const KEPT_MAX = 1000, KEPT_BYTES_MAX = 16 * 2 ** 20;
/** Failures within this time of a warning are summed up in the next one. */
const QUIET_MS = 1000;

/** The messages of a Kind.Lost event. Each follows its length. */
function* messagesIn(data: Bytes): Generator<Bytes> {
  const view = new DataView(data.buffer, data.byteOffset, data.length);
  for (let at = 0; at < data.length;) yield data.subarray(at + 4, at += 4 + view.getUint32(at));
}

export class Losses {
  #kept = { messages: [] as Unsent[], count: 0, bytes: 0 };
  /** The failures that no warning has counted yet. */
  #unlogged: { first: Unsent; count: number } | undefined;
  #endQuiet: (() => void) | undefined;

  constructor(
    private readonly connection: Connection,
    private readonly warn: (text: string) => void,
    private readonly callback: ((unsent: Unsent) => void) | undefined,
  ) {}

  /** Takes a Kind.Lost event. While the agent closes, close() reports it in place of a warning. */
  add(event: CoreEvent, isClosing: boolean): void {
    const { extra } = event, kept = this.#kept, to = event.name || idText(event.key);
    const error = this.connection.errorOf({ ...event, data: encoder.encode(extra?.headers) });
    if (extra?.cause === NEVER_ACKS) {
      error.message += "; a receiver that sends no ACKs needs { acknowledge: false }";
    }
    located(error);
    for (const data of messagesIn(event.data)) {
      const unsent = { to, data, error };
      kept.bytes += data.length;
      if (++kept.count <= KEPT_MAX && kept.bytes <= KEPT_BYTES_MAX) kept.messages.push(unsent);
      if (this.callback) this.callback(unsent);
      else if (!isClosing) ++(this.#unlogged ??= { first: unsent, count: 0 }).count;
    }
    if (!this.#endQuiet) this.#log();
  }

  #log(): void {
    this.#endQuiet = this.#unlogged && !this.connection.hasEnded ?
      this.connection.after(QUIET_MS, () => this.#log()) : undefined;
    this.logNow();
  }

  /** Warns of the failures that have been held back. */
  logNow(warn = this.warn): void {
    if (this.connection.hasEnded) this.#endQuiet?.();
    if (!this.#unlogged) return;
    const { first: { to, error }, count } = this.#unlogged;
    this.#unlogged = undefined;
    warn(count === 1 ? `a message to ${to} was not delivered: ${error.message}` :
      `${count} messages were not delivered; the first was for ${to}: ${error.message}`);
  }

  /** Returns the failures since the last call. */
  take(): { messages: Unsent[]; count: number } {
    const kept = this.#kept;
    this.#kept = { messages: [], count: 0, bytes: 0 };
    return kept;
  }
}
