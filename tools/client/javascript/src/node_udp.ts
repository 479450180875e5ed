// SPDX-License-Identifier: BSD-3-Clause
// UDP sockets in Node.js.
import { createSocket } from "node:dgram";
import { lookup } from "node:dns/promises";
import { isIPv6 } from "node:net";

import type { Udp } from "./platform.js";

const BUFFER_BYTES = 4 << 20;

/** That each socket asks for. The system may grant less. */
function bufferBytes(): number {
  const given = Number(process.env.POSTHASTE_SOCKET_BUFFER);
  return Number.isInteger(given) && given >= 1 && given <= BUFFER_BYTES ? given : BUFFER_BYTES;
}

/** Linux lowers a size that it does not allow. Other systems refuse it. */
function enlarge(set: (bytes: number) => void, bytes = bufferBytes()): void {
  try {
    set(bytes);
  } catch {
    if (bytes > 65_536) enlarge(set, bytes >> 1);
  }
}

export const udp: Udp = {
  lookUp: async (host) => (await lookup(host, { all: true })).map(({ address }) => address),

  open(address, port, listener) {
    const socket = createSocket(isIPv6(address) ? "udp6" : "udp4", listener.datagram);
    let early: Uint8Array[] | undefined = [], isOpen = false, isClosed = false;
    // No route now, or an ICMP error. The router seems silent, and what matters is sent again.
    socket.on("error", () => early = undefined);
    socket.on("connect", () => {
      enlarge((bytes) => socket.setRecvBufferSize(bytes));
      enlarge((bytes) => socket.setSendBufferSize(bytes));
      listener.opened(socket.getRecvBufferSize());
      early?.forEach((data) => socket.send(data));
      early = undefined;
      isOpen = true;
    });
    // The primary process of a cluster would otherwise give one socket to all its workers.
    socket.bind({ exclusive: true }, () => socket.connect(port, address));
    return {
      send(data) {
        const copy = Buffer.allocUnsafe(data.length); // a full socket keeps it for later
        copy.set(data);
        if (isOpen) socket.send(copy);
        else early?.push(copy);
      },
      queued: () => isOpen ? socket.getSendQueueSize?.() ?? 0 : 0, // Deno lacks the method
      close() {
        if (!isClosed) socket.close();
        isClosed = true;
        isOpen = false;
      },
    };
  },
};
