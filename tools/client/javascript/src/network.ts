// SPDX-License-Identifier: BSD-3-Clause
// The sockets of an agent. wasm/network.c says when to open them, and what to send by which.
import { cText, type Core } from "./core.js";
import { textOf } from "./errors.js";
import type { GateListener, Platform, Socket } from "./platform.js";

/** Of enum redial_step. */
const enum Redial { Connect = 1, Ping, GiveUp, Close }

/** Bytes that may wait in a socket before the core holds messages back. */
const QUEUED_MAX = 1 << 20;
/** The default lease. A router that has missed a move would take a closed port for an end. */
const HOLD_PORT_MS = 30_000;

interface Gate {
  /** For errors: without credentials and the names of files. */
  label: string;
  connect: (listener: GateListener) => Socket;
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
  #closed = false;

  /** `changed` is called when the core has got something. */
  constructor(private readonly core: Core, private readonly changed: () => void) {
    this.#platform = core.platform;
  }

  /** Returns the list for the core. */
  async prepare(routers: string[]): Promise<string> {
    this.#gates = await Promise.all(routers.map(async (router) => {
      if (/^wss?:\/\//i.test(router)) {
        const url = new URL(router);
        const label = url.origin + url.pathname.replace(/^\/$/, "");
        return { label, connect: await this.#platform.gate(url) };
      }
      if (router.includes("/") || !this.#platform.udp) {
        throw new TypeError(`"${router}" is no address of a router. Use wss://HOST:PORT` +
          (this.#platform.udp ? " or HOST:PORT" : ", since browsers have no UDP"));
      }
      return undefined;
    }));
    return routers.map((router, place) => this.#gates[place] ? "gate" : router).join();
  }

  imports(): WebAssembly.ModuleImports {
    return {
      lookUp: (name: number, host: number, port: number) =>
        void this.#lookUp(name, this.core.textAt(host), port),
      aim: (channel: number, endpoint: number, holdsOldPort: number) =>
        this.#aim(channel, endpoint, holdsOldPort !== 0),
      send: (channel: number, at: number, bytes: number) =>
        this.#channels[channel]?.socket?.send(this.core.view(at, bytes)),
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
    this.#releasePort();
  }

  // --- UDP ---

  async #lookUp(name: number, host: string, port: number): Promise<void> {
    let endpoints: number[] = [];
    try {
      const addresses = await (this.#gates[name] ? undefined : this.#platform.udp?.lookUp(host));
      endpoints = addresses?.map((address) => this.#endpointOf(`${address} ${port}`)) ?? [name];
      this.lookupErrors.delete(name);
    } catch (error) {
      this.lookupErrors.set(name, `${host} has no address: ${textOf(error)}`);
    }
    if (this.#closed) return;
    const list = new Uint8Array(Uint32Array.from(endpoints).buffer);
    this.core.exports.found(name, this.core.pass(list), endpoints.length);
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
    const { core } = this;
    return this.#platform.udp?.open(address, Number(port), {
      opened: (bufferBytes) => core.exports.setBuffer(bufferBytes),
      datagram: (data) => {
        core.exports.datagram(core.pass(data), data.length);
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
      this.#connect(place, gate);
    } else if (gate?.socket) {
      gate.socket.close();
      gate.socket = undefined;
      if (step === Redial.GiveUp) this.#endLater(place, gate, "it does not answer", false);
    }
  }

  #connect(place: number, gate: Gate): void {
    const { core } = this;
    try {
      const socket: Socket = gate.socket = gate.connect({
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
        ended: (cause, isRefusal) => {
          if (gate.socket !== socket) return;
          gate.socket = undefined;
          socket.close();
          this.#endLater(place, gate, cause, isRefusal);
        },
      });
    } catch (error) { // such as ws:// on a page that has come by https://
      this.#endLater(place, gate, textOf(error), true);
    }
  }

  /** The core may be running now. */
  #endLater(place: number, gate: Gate, cause: string, isRefusal: boolean): void {
    queueMicrotask(() => {
      if (this.#closed) return;
      const text = this.core.pass(cText(`${gate.label}: ${cause}`));
      this.core.exports.gateEnded(place, Number(isRefusal), text);
      this.changed();
    });
  }
}
