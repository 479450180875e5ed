// SPDX-License-Identifier: BSD-3-Clause
declare module "siphash24" {
  export default function siphash24(data: Uint8Array, key: Uint8Array): Uint8Array;
}
