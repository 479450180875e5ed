/* SPDX-License-Identifier: BSD-3-Clause */
/* The client's random numbers, for a test that defines its own siphash_word(). */
#pragma weak siphash_word
#include "tools/client/c/protocol/common/random.c"
