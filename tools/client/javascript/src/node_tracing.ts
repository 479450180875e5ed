// SPDX-License-Identifier: BSD-3-Clause
// Passes a message, with its trace context, to the calls that its handler makes through any agent.
import { AsyncLocalStorage } from "node:async_hooks";

import type { Message } from "./message.js";
import type { Tracing } from "./platform.js";

/** Timers and sockets keep their store after the handler has ended, so it is emptied then. */
const storage = new AsyncLocalStorage<{ message: Message | undefined } | undefined>();

export const tracing: Tracing = {
  message: () => storage.getStore()?.message,

  untraced: (task) => storage.run(undefined, task),

  run(message, handler) {
    const store: { message: Message | undefined } = { message };
    const end = () => store.message = undefined;
    let running;
    storage.enterWith(store); // half the cost of run(); the handler's own context ends with it
    try {
      return running = handler()?.finally(end);
    } finally {
      if (!running) end();
    }
  },
};
