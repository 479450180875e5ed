// SPDX-License-Identifier: BSD-3-Clause
// Removes the method that Deno's node:dgram lacks.
import { Socket } from "node:dgram";

delete Socket.prototype.getSendQueueSize;
await import("./main.mjs");
