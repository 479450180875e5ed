// SPDX-License-Identifier: BSD-3-Clause
// The sockets of an agent. wasm/network.c says when to open them, and what to send by which.
import { groupsOf, labelOf, urlOf, withoutCredentials, withQuery } from "./addresses.js";
import { cText, type Core } from "./core.js";
import { textOf } from "./errors.js";
import { Failure, type Dial, type Platform, type Socket } from "./platform.js";
import type { OpenOptions, Query } from "./types.js";

/** Of enum redial_step. */
const enum Redial { Connect = 1, Ping, GiveUp, Close }

/** Bytes that may wait in a socket before the core holds messages back. */
const QUEUED_MAX = 1 << 20;
/** The default lease. A router that has missed a move would take a closed port for an end. */
const HOLD_PORT_MS = 30_000;
/** The size of struct router_address, and the most addresses of one name. */
const ADDRESS_BYTES = 24, ADDRESSES_MAX = 64;
/** With any other WebSocket status, the agent's streams would not last for its lease. */
const CLOSE_RECONNECTING = 4000;

interface Gate {
  /** For errors: without credentials and the names of files. */
  label: string;
  url: URL;
  dial: Dial;
  /** While the application's query function runs. */
  querying?: AbortController | undefined;
  socket?: Socket | undefined;
}

export class Network {
  /** Why names have no address. */
  readonly lookupErrors = new Map<number, string>();
  readonly #platform: Platform;
  /** By their places in the list of routers. */
  #gates: (Gate | undefined)[] = [];
  /** "ADDRESS PORT" of the endpoints after those. */
  readonly #addresses: string[] = [];
  readonly #channels: ({ socket?: Socket | undefined } | undefined)[] = [];
  #formerPort: { socket: Socket; cancel: () => void } | undefined;
  #query: OpenOptions["query"];
  #udpSockets = 0;
  #closed = false;

  /** `changed` is called when the core has got something. */
  constructor(private readonly core: Core, private readonly changed: () => void) {
    this.#platform = core.platform;
  }

  /** Returns the list for the core. */
  async prepare(routers: string[], query: OpenOptions["query"]): Promise<string> {
    this.#query = query;
    this.#gates = await Promise.all(routers.map(async (router) => {
      if (/^wss?:\/\//i.test(router)) {
        const url = urlOf(router), label = labelOf(router).replace(/\/$/, "");
        return { label, url, dial: await this.#platform.gate(url) };
      }
      if (/[/?#@&;=]/.test(router) || !this.#platform.udp) {
        throw new TypeError(
          `"${labelOf(router)}" is not a valid router address. Use wss://HOST:PORT` +
          (this.#platform.udp ? " or HOST:PORT" : ", since browsers have no UDP"));
      }
      return undefined;
    }));
    return routers.map((router, place) => this.#gates[place]?.url.host ?? router).join();
  }

  imports(): WebAssembly.ModuleImports {
    return {
      lookUp: (name: number, host: number, port: number) =>
        void this.#lookUp(name, this.core.textAt(host), port),
      aim: (channel: number, endpoint: number, holdsOldPort: number) =>
        this.#aim(channel, endpoint, holdsOldPort !== 0),
      send: (channel: number, at: number, bytes: number) =>
        this.#channels[channel]?.socket?.send(this.core.view(at, bytes)),
      isLoopback: (endpoint: number) =>
        /^(127\.|::1 )/.test(this.#addresses[endpoint - this.#gates.length] ?? ""),
      isFull: (channel: number) => (this.#channels[channel]?.socket?.queued() ?? 0) > QUEUED_MAX,
      redial: (place: number, step: Redial) => this.#redial(place, step),
    };
  }

  close(): void {
    this.#closed = true;
    for (const owner of [...this.#channels, ...this.#gates]) {
      owner?.socket?.close();
      if (owner) owner.socket = undefined;
    }
    this.#gates.forEach((gate) => gate && this.#cancelQuery(gate));
    this.#releasePort();
  }

  // --- UDP ---

  async #lookUp(name: number, host: string, port: number): Promise<void> {
    let addresses = this.#gates[name] ? ["::"] : [];
    try {
      if (!this.#gates[name]) addresses = await this.#platform.udp?.lookUp(host) ?? [];
      this.lookupErrors.delete(name);
    } catch (error) {
      this.lookupErrors.set(name, `${host} has no address: ${textOf(error)}`);
    }
    await Promise.resolve(); // the core may be running now
    if (this.#closed) return;
    const count = Math.min(addresses.length, ADDRESSES_MAX);
    const list = new DataView(new ArrayBuffer(count * ADDRESS_BYTES));
    addresses.slice(0, count).forEach((address, index) => {
      const endpoint = this.#gates[name] ? name : this.#endpointOf(`${address} ${port}`);
      [...groupsOf(address), port, endpoint >> 16, endpoint].forEach((word, at) =>
        list.setUint16(index * ADDRESS_BYTES + 2 * at, word));
    });
    this.core.exports.found(name, this.core.pass(new Uint8Array(list.buffer)), count);
    this.changed();
  }

  #endpointOf(address: string): number {
    if (!this.#addresses.includes(address)) this.#addresses.push(address);
    return this.#gates.length + this.#addresses.indexOf(address);
  }

  #aim(channel: number, endpoint: number, holdsOldPort: boolean): void {
    const old = this.#channels[channel];
    const socket = this.#gates.some((gate) => gate === old) ? undefined : old?.socket;
    if (socket && holdsOldPort) {
      this.#releasePort();
      const cancel = this.#platform.after(HOLD_PORT_MS, () => this.#releasePort());
      this.#formerPort = { socket, cancel };
    } else {
      socket?.close();
    }
    this.#channels[channel] = this.#gates[endpoint] ?? { socket: this.#openUdp(endpoint) };
  }

  #openUdp(endpoint: number): Socket | undefined {
    const [address = "", port] = this.#addresses[endpoint - this.#gates.length]?.split(" ") ?? [];
    const { core } = this, number = ++this.#udpSockets;
    return this.#platform.udp?.open(address, Number(port), {
      opened: (bufferBytes) => core.exports.setBuffer(bufferBytes),
      datagram: (data) => {
        core.exports.datagram(number, core.pass(data), data.length);
        this.changed();
      },
    });
  }

  #releasePort(): void {
    this.#formerPort?.cancel();
    this.#formerPort?.socket.close();
    this.#formerPort = undefined;
  }

  // --- gates ---

  #redial(place: number, step: Redial): void {
    const gate = this.#gates[place];
    if (step === Redial.Ping) {
      gate?.socket?.ping?.();
    } else if (gate && step === Redial.Connect) {
      if (this.#query) void this.#connectWithQuery(place, gate);
      else this.#connect(place, gate, "");
    } else if (gate?.socket || gate?.querying) {
      const cause = gate.querying ? "the query function has timed out" : "it does not answer";
      this.#cancelQuery(gate);
      gate.socket?.close(step === Redial.GiveUp ? CLOSE_RECONNECTING : undefined);
      gate.socket = undefined;
      if (step === Redial.GiveUp) this.#endLater(place, gate, cause, Failure.Unclear);
    }
  }

  /** The core may be running now, so the application's listeners are called later. */
  #cancelQuery(gate: Gate): void {
    const { querying } = gate;
    gate.querying = undefined;
    if (querying) queueMicrotask(() => querying.abort());
  }

  async #connectWithQuery(place: number, gate: Gate): Promise<void> {
    const querying = gate.querying = new AbortController(), supply = this.#query;
    const isWanted = () => gate.querying === querying;
    await Promise.resolve(); // the core is running now
    if (!isWanted()) return;
    try {
      const query = await supply?.({ gate: gate.label, signal: querying.signal });
      if (isWanted()) this.#connect(place, gate, query ?? "");
    } catch (error) {
      const cause = `the query function has failed: ${textOf(error)}`;
      if (isWanted()) this.#endLater(place, gate, cause, Failure.Unclear);
    }
    if (isWanted()) gate.querying = undefined;
  }

  #connect(place: number, gate: Gate, query: Query): void {
    const { core } = this;
    try {
      const socket: Socket = gate.socket = gate.dial(withQuery(gate.url, query), {
        opened: () => {
          if (gate.socket !== socket) return;
          core.exports.gateOpened(place);
          this.changed();
        },
        message: (data) => {
          if (gate.socket !== socket) return;
          core.exports.gateMessage(place, core.pass(data), data.length);
          this.changed();
        },
        ended: (cause, failure) => {
          if (gate.socket !== socket) return;
          gate.socket = undefined;
          socket.close(CLOSE_RECONNECTING);
          // Even without a gate, an attempt puts load on the service that issues tickets.
          const isCostly = this.#query && failure === Failure.Absent;
          this.#endLater(place, gate, cause, isCostly ? Failure.Unclear : failure);
        },
      });
    } catch (error) { // such as ws:// on a page that has come by https://
      this.#endLater(place, gate, textOf(error), Failure.Refuses);
    }
  }

  /** The core may be running now. */
  #endLater(place: number, gate: Gate, cause: string, failure: Failure): void {
    queueMicrotask(() => {
      if (this.#closed) return;
      const text = this.core.pass(cText(`${gate.label}: ${withoutCredentials(cause)}`));
      this.core.exports.gateEnded(place, failure, text);
      this.changed();
    });
  }
}
