/* SPDX-License-Identifier: BSD-3-Clause */
/* Whom a client trusts, and what it shows. */
#pragma once

#include "host/gate_url.h"
#include "host/websocket/tcp_stream.h"

/* Begins TLS 1.3, which verifies the gate's certificate and name. If a file cannot be used, the
 * stream ends with the cause. */
void gate_tls_begin(struct tcp_stream* stream, const struct gate_url* url);
/* Frees the authorities that the process has read. */
void gate_tls_release(void);
