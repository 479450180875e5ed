// SPDX-License-Identifier: BSD-3-Clause
// TLS and WebSocket, as the C library has them.
#pragma once

extern "C" {
#include "tools/client/c/host/websocket/http_head.h"
#include "tools/client/c/host/websocket/websocket.h"
}
