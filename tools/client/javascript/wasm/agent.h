/* SPDX-License-Identifier: BSD-3-Clause */
/* The one agent of an instance of the module. src/core.ts calls the exported functions. */
#pragma once

#include "api/binding.h"

extern struct binding the_agent;

/* `list` is that of ph_open(), with any word in the place of each gate. False: no memory. */
bool network_open(const char* list, uint16_t port, const char* host_name);
