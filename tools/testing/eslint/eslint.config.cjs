// SPDX-License-Identifier: BSD-3-Clause
// ESLint's recommended rules, and the sizes that tools/tidy.py checks in other languages.
const js = require("@eslint/js");
const globals = require("globals");
const typescript = require("typescript-eslint");

module.exports = [
  js.configs.recommended,
  { files: ["**/*.js"], languageOptions: { sourceType: "script", globals: globals.browser } },
  { files: ["**/*.mjs", "**/*.cjs"], languageOptions: { globals: globals.node } },
  ...typescript.configs.recommended.map((config) => ({ ...config, files: ["**/*.ts"] })),
  {
    rules: {
      "max-len": ["error", 100],
      "max-lines": ["error", 500],
      "max-lines-per-function": ["error", 70],
    },
  },
];
