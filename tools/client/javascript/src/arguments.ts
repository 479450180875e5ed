// SPDX-License-Identifier: BSD-3-Clause
// Checks the arguments of calls, and puts them into the form that the core takes.
import { CallFlag, EMPTY, encoder, type Call, type Core } from "./core.js";
import { Code, TooLarge } from "./errors.js";
import type { Bytes, Data, Headers, Priority, RequestOptions } from "./types.js";

export const MESSAGE_MS = 30_000, ROUTER_MS = 10_000;
const MESSAGE_BYTES_MAX = 10 * 2 ** 20, HEADERS_BYTES_MAX = 16_384;
const STRATEGIES = ["sticky", "priority", "weighted", "least-loaded"];
const REPEATS = ["never", "if-silent", "if-gone"]; // as in ph_repeat, after its default
// By their bits in the flags of a call or an event; see BINDING_PRIORITY_SHIFT.
const PRIORITIES: Priority[] = ["normal", "low", "high", "critical"], PRIORITY_SHIFT = 5;

export const TRACEPARENT_FORM = "a traceparent must be 00-TRACE-PARENT-FLAGS, with 32, 16 and 2 " +
  "hexadecimal digits in lower case; no id is all zero";

function anyBytes(data: Data): Uint8Array {
  if (data instanceof Uint8Array) return data;
  if (typeof data === "string") return data ? encoder.encode(data) : EMPTY;
  if (data instanceof ArrayBuffer) return new Uint8Array(data);
  if (ArrayBuffer.isView(data)) {
    return new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
  }
  throw new TypeError("a message must be a string, an ArrayBuffer or a typed array");
}

export function bytesOf(data: Data): Bytes {
  const bytes = anyBytes(data) as Bytes; // shared memory only if the caller passed it
  if (bytes.length <= MESSAGE_BYTES_MAX) return bytes;
  throw new TooLarge(Code.TooLarge, `messages are limited to ${MESSAGE_BYTES_MAX} bytes`);
}

export function integer(name: string, value: number, least: number, most: number): number {
  if (Number.isInteger(value) && value >= least && value <= most) return value;
  throw new RangeError(`${name} must be a whole number from ${least} to ${most}`);
}

export function milliseconds(timeout: number | undefined, usual: number): number {
  if (timeout === undefined) return usual;
  if (typeof timeout === "number" && timeout >= 0) return timeout;
  throw new RangeError("a timeout must be a number of milliseconds, or Infinity");
}

function choice(name: string, value: string | undefined, known: string[]): number {
  const index = value === undefined ? 0 : known.indexOf(value);
  if (index < 0) throw new TypeError(`${name} must be one of ${known.join(", ")}`);
  return index;
}

export const strategyOf = (options: RequestOptions): number =>
  choice("strategy", options.strategy, STRATEGIES);

export const priorityIn = (flags: number): Priority =>
  PRIORITIES[flags >> PRIORITY_SHIFT & 3] ?? "normal";

export function textsOf(headers: Headers | undefined, traceparent = ""): Uint8Array | undefined {
  if (!headers && !traceparent) return undefined;
  if (!/^([0-9a-f-]{55})?$/.test(traceparent)) throw new TypeError(TRACEPARENT_FORM);
  let text = `${traceparent}\0`;
  for (const [name, value] of Object.entries(headers ?? {})) {
    if (!name || typeof value !== "string" || (name + value).includes("\0")) {
      throw new TypeError("a header must have a name and a string value, without NUL characters");
    }
    text += `${name}\0${value}\0`;
  }
  const bytes = encoder.encode(`${text}\0`);
  if (bytes.length - traceparent.length - 2 <= HEADERS_BYTES_MAX) return bytes;
  throw new RangeError(`headers are limited to ${HEADERS_BYTES_MAX} bytes`);
}

function conversationOf(core: Core, given: string | bigint | undefined): bigint | undefined {
  if (typeof given === "string") return core.conversation(given);
  if (given === undefined || (typeof given === "bigint" && BigInt.asUintN(64, given) === given)) {
    return given;
  }
  throw new TypeError("a conversation must be a name, or a bigint from 0 to 2n ** 64n - 1n");
}

/** A ph_repeat. */
function repeatOf({ repeat, repeatsMax }: RequestOptions): number {
  if (repeat === undefined && repeatsMax === undefined) return 0;
  const limit = integer("repeatsMax", repeatsMax ?? 2, 0, 254);
  return 1 + choice("repeat", repeat ?? "if-gone", REPEATS) + (limit + 1) * 256; // ph_repeat_up_to
}

/** Throws if the signal is aborted. */
export function callOf(core: Core, options: RequestOptions):
  Call & { timeout: number; flags: number } {
  options.signal?.throwIfAborted();
  return {
    timeout: milliseconds(options.timeout, MESSAGE_MS),
    number: conversationOf(core, options.conversation),
    flags: (options.waitForProvider ? CallFlag.WaitsForProvider : 0) |
      choice("priority", options.priority, PRIORITIES) << PRIORITY_SHIFT,
    repeat: repeatOf(options),
    texts: textsOf(
      options.headers, options.traceparent ?? core.platform.tracing?.message()?.traceparent),
  };
}
