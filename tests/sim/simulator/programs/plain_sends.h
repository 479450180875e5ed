/* SPDX-License-Identifier: BSD-3-Clause */
/* Gives the agents what a language binding has of plain sends. Their cores otherwise behave as
 * those of C programs, which learn only how many messages have failed. */
#pragma once

#include "tools/client/c/posthaste.h"

#ifdef __cplusplus
extern "C" {
#endif
/* ph_core_send_in() with an idle timeout, in microseconds. */
ph_error send_with_timeout(ph_core* core,
                           const ph_address* to,
                           const void* data,
                           size_t bytes,
                           const ph_context* context,
                           ph_flags flags,
                           uint64_t timeout,
                           uint64_t now);
/* Whether the event has failed messages, in the format of RECORD_LOST. */
bool is_loss(const ph_event* event);
#ifdef __cplusplus
}
#endif
