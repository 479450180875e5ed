/* SPDX-License-Identifier: BSD-3-Clause */
/* How a provider learns that it has missed messages to all. posthaste.h includes this file.
 *
 * The messages of one sender to all providers of a capability arrive once and in order. Lost ones
 * are sent again. The sender waits 2 s for a provider that is silent or too slow, and then goes on
 * without it. Such a provider may miss messages, and so does one from which a policy keeps them.
 * Messages that were sent before an agent offered the capability do not count. */
#pragma once

#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

struct ph_agent;
struct ph_core;
struct ph_message;

/* How many messages of the same sender to this capability were missed right before this one. */
uint64_t ph_missed(const struct ph_message* message);
/* How many the agent has missed in all. This includes those that no message has followed yet. */
uint64_t ph_agent_missed(struct ph_agent* agent);
uint64_t ph_core_missed(const struct ph_core* core);

#ifdef __cplusplus
}
#endif
