/* SPDX-License-Identifier: BSD-3-Clause */
/* How a provider learns that it has missed messages to all. Include posthaste.h, not this file.
 *
 * The messages of one sender to all providers of a capability arrive once and in order. Lost ones
 * are sent again. The sender waits 2 s for a provider that is silent or too slow, and then goes on
 * without it. Such a provider may miss messages, and so does one from which a policy keeps them.
 * Messages that were sent before an agent offered the capability do not count. */
#pragma once

/* How many messages of the same sender to this capability were missed right before this one. */
uint64_t ph_missed(const ph_message* message);
/* How many the agent has missed in all. This includes those that no message has followed yet. */
uint64_t ph_agent_missed(ph_agent* agent);
uint64_t ph_core_missed(const ph_core* core);
