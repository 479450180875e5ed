// SPDX-License-Identifier: BSD-3-Clause
declare module "siphash24" {
  export default function siphash24(data: Uint8Array, key: Uint8Array): Uint8Array;
}

/** build.py embeds the file as a Base64 string. */
declare module "*.wasm.gz" {
  const base64: string;
  export default base64;
}
