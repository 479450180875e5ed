/* SPDX-License-Identifier: BSD-3-Clause */
#include "host/gate_dial.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "host/gate_tls.h"
#include "host/system.h"
#include "host/websocket/http_head.h"
#include "host/websocket/libraries.h"

void dial_begin(struct dial* dial,
                const struct gate_url* url,
                const struct router_address* address) {
    struct tcp_stream* const stream = &dial->socket.tcp;
    const char* const fault = url->fault != NULL ? url->fault : websocket_load();
    const struct socket_address to = socket_address_of(address, family_of(address));
    const int fd = fault == NULL ? system_tcp_socket(to.any.sa_family) : -1;
    const bool is_begun = fd >= 0 && (connect(fd, &to.any, to.bytes) == 0 || errno == EINPROGRESS);
    const int error = errno;
    dial->step = DIAL_TCP;
    dial->is_busy = false;
    websocket_open(&dial->socket, fd);
    if (fault != NULL) {
        tcp_end(stream, STREAM_BROKEN, "%s", fault);
    } else if (!is_begun) {
        tcp_end(stream, STREAM_LOST, "%s", strerror(error));
    }
}

void dial_close(struct dial* dial) {
    if (dial->step != DIAL_NONE) {
        websocket_free(&dial->socket);
    }
    dial->step = DIAL_NONE;
}

static bool is_connected(struct tcp_stream* stream, const struct gate_url* url) {
    struct socket_address peer = {.bytes = sizeof peer.v6};
    int error = 0;
    getsockopt(stream->fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
    if (error != 0 && url->proxy.host != NULL) {
        tcp_end(stream, STREAM_LOST, "the proxy %s: %s", url->proxy.host, strerror(error));
    } else if (error != 0) {
        tcp_end(stream, STREAM_LOST, "%s", strerror(error));
    }
    return error == 0 && getpeername(stream->fd, &peer.any, &peer.bytes) == 0;
}

enum { LOGIN_HEADER_BYTES = 1440 };

/* Returns the HTTP header line for Basic authentication, or "" without a login. */
static const char* login_header(char line[LOGIN_HEADER_BYTES],
                                const char* name,
                                const char* login) {
    char encoded[1400];
    if (login == NULL || *login == 0) {
        return "";
    }
    openssl.EVP_EncodeBlock(encoded, login, (int)strlen(login));
    snprintf(line, LOGIN_HEADER_BYTES, "%.20s: Basic %s\r\n", name, encoded);
    return line;
}

static void ask_proxy(struct dial* dial, const struct gate_url* url) {
    char target[320], login[LOGIN_HEADER_BYTES], request[2200];
    const char* const host = url->gate.host;
    const bool is_v6 = strchr(host, ':') != NULL;
    snprintf(target, sizeof target, is_v6 ? "[%.300s]:%u" : "%.300s:%u", host, url->gate.port);
    snprintf(request,
             sizeof request,
             "CONNECT %s HTTP/1.1\r\nHost: %s\r\n%s\r\n",
             target,
             target,
             login_header(login, "Proxy-Authorization", url->proxy_login));
    tcp_write(&dial->socket.tcp, request, strlen(request));
    dial->step = DIAL_PROXY;
}

static void begin_tls(struct dial* dial, const struct gate_url* url) {
    if (url->has_tls) {
        gate_tls_begin(&dial->socket.tcp, url);
    }
    dial->step = DIAL_TLS;
}

static void ask_upgrade(struct dial* dial, const struct gate_url* url) {
    char login[LOGIN_HEADER_BYTES], request[4608 + sizeof login];
    if (!websocket_make_key(dial->key)) {
        tcp_end(&dial->socket.tcp, STREAM_LOST, "cannot get random numbers");
        return;
    }
    snprintf(request,
             sizeof request,
             "GET /%s HTTP/1.1\r\nHost: %s\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
             "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: %s\r\n%s%s\r\n",
             url->path,
             url->authority,
             dial->key,
             login_header(login, "Authorization", url->login),
             url->has_tls ? "Sec-WebSocket-Extensions: " WEBSOCKET_NO_MASKING "\r\n" : "");
    tcp_write(&dial->socket.tcp, request, strlen(request));
    dial->step = DIAL_UPGRADE;
}

/* Returns the HTTP response's status line and headers once they are complete and the status is
 * `wanted`; else NULL. Any other status ends the stream. 408, 429 and 5xx may be temporary, so they
 * count as a lost connection, not as a refusal. */
static const char* read_response(struct dial* dial, const char* who, unsigned long wanted) {
    const char* const head = websocket_read_head(&dial->socket);
    if (head == NULL) {
        return NULL;
    }
    const bool is_http = strncmp(head, "HTTP/1.", 7) == 0 && strcspn(head, " ") == 8;
    const char* const text = is_http ? head + 9 : "with a non-HTTP response";
    const unsigned long status = strtoul(text, NULL, 10);
    if (status != wanted) {
        dial->is_busy = status == 429 || status == 503;
        tcp_end(&dial->socket.tcp,
                status >= 500 || status == 429 || status == 408 ? STREAM_LOST : STREAM_BROKEN,
                "%s answers %.*s",
                who,
                (int)strcspn(text, "\r"),
                text);
    }
    return status == wanted ? head : NULL;
}

static void take_upgrade(struct dial* dial, const struct gate_url* url, const char* head) {
    char accept[WEBSOCKET_ACCEPT_BYTES + 1];
    websocket_accept_of(dial->key, accept);
    const struct http_value given = http_header(head, "Sec-WebSocket-Accept");
    if (given.bytes != WEBSOCKET_ACCEPT_BYTES || memcmp(given.text, accept, given.bytes) != 0 ||
        !http_has_token(head, "Upgrade", "websocket")) {
        tcp_end(&dial->socket.tcp, STREAM_BROKEN, "not a WebSocket server");
        return;
    }
    websocket_begin(
        &dial->socket,
        true,
        !url->has_tls || !http_has_token(head, "Sec-WebSocket-Extensions", WEBSOCKET_NO_MASKING));
    dial->step = DIAL_OPEN;
}

void dial_advance(struct dial* dial, const struct gate_url* url) {
    struct tcp_stream* const stream = &dial->socket.tcp;
    if (dial->step == DIAL_TCP && is_connected(stream, url)) {
        (url->proxy.host != NULL ? ask_proxy : begin_tls)(dial, url);
    }
    if (dial->step == DIAL_PROXY && read_response(dial, "the proxy", 200) != NULL) {
        websocket_drop_head(&dial->socket);
        begin_tls(dial, url);
    }
    if (dial->step == DIAL_TLS && tcp_handshake(stream)) {
        ask_upgrade(dial, url);
    }
    const char* const head = dial->step == DIAL_UPGRADE ? read_response(dial, "it", 101) : NULL;
    if (head != NULL) {
        take_upgrade(dial, url, head);
    }
}
