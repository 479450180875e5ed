// SPDX-License-Identifier: BSD-3-Clause
// `instanceof` works across an application only if both entries export the same classes.
const required = require("posthaste");

import("posthaste").then((imported) => {
  for (const name of Object.keys({ ...imported, ...required })) {
    if (imported[name] !== required[name]) throw new Error(`the entries differ in ${name}`);
  }
  return import("./main.mjs");
});
