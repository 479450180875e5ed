/* SPDX-License-Identifier: BSD-3-Clause */
/* The agent that all roles use, and substitutes for what earlier libraries lack. */
#pragma once

#include "tests/e2e/c_client/steps.h"

static ph_agent* agent;

#if defined(EARLIER_RELEASE) || defined(WITHOUT_OUTAGES)
#define ph_agent_outages(agent) UINT64_C(0)
#endif

#ifdef EARLIER_RELEASE
#define CONVERSATION(number) NULL
#define OPTIONS(command) (command)->trace
#define handle(request, verb, rest) ph_reply(agent, request, (request)->data, (request)->bytes)
#define ph_agent_missed(agent) UINT64_C(0)
#define ph_capability(message) (offers[0] != NULL ? offers[0] : "")
#define ph_finish(agent, timeout, ...) ph_flush(agent, PATIENCE_MS)
#define ph_header_value(message, name) NULL
#define ph_may_have_arrived(error) true
#define ph_missed(message) 0
#define ph_request_in ph_request_traced
#define ph_send_in ph_send_traced
#else
#define CONVERSATION(number) (&(ph_context){.conversation = (number)})
#define OPTIONS(command) &(command)->context
#endif
