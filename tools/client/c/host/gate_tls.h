/* SPDX-License-Identifier: BSD-3-Clause */
/* TLS setup for gates: the CAs that the client trusts, and its own certificate. */
#pragma once

#include "host/gate_url.h"
#include "host/websocket/tcp_stream.h"

/* Begins TLS 1.3, which verifies the gate's certificate and name. If a file cannot be used, the
 * stream ends with the cause. */
void gate_tls_begin(struct tcp_stream* stream, const struct gate_url* url);
/* Frees the process's cached CA certificates. */
void gate_tls_release(void);
