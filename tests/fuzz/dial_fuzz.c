/* SPDX-License-Identifier: BSD-3-Clause */
/* The client's parsing of a gate's URL, of the proxy variables, and of HTTP responses. It uses a
 * socket pair without TLS, so it opens no host or file that an input names.
 *
 * Input: a chunk size (1 byte), then fields separated by '|': URL, HTTPS_PROXY, NO_PROXY, the
 * proxy's response, and the gate's response with any WebSocket frames.
 * Checks: requests are complete and have no injected lines; only the right accept key opens a
 * connection; the result does not depend on the chunk size. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tools/client/c/host/gate_dial.h"
#include "tools/client/c/host/gate_tls.h"
#include "tools/client/c/host/websocket/libraries.h"

enum { URL, HTTPS_PROXY, NO_PROXY, PROXY_RESPONSE, GATE_RESPONSE, FIELDS };

enum { INPUT_MAX = 60000 }; /* the socket takes this much at once */

/* The example of RFC 6455, section 1.3. */
static const char kNonce[] = "the sample nonce", kAccept[] = "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=";

struct field {
    const char* text;
    size_t bytes;
};

struct outcome {
    enum dial_step step;
    struct tcp_stream stream; /* only its end and cause are valid */
    size_t frame_bytes;
};

/* Replaces the library's function at link time. */
void gate_tls_begin(struct tcp_stream* stream, const struct gate_url* url) {
    assert(stream->tls == NULL && url->has_tls);
}

static int fixed_random(uint8_t* to, int bytes) {
    memcpy(to, kNonce, (size_t)bytes);
    return 1;
}

static void count_frames(void* outcome, uint8_t* frames, size_t bytes) {
    assert(bytes >= HEADER && datagram_length(frames) <= bytes);
    ((struct outcome*)outcome)->frame_bytes += bytes;
}

static void check_request(struct tcp_stream* stream, int server, int lines) {
    char request[HTTP_HEAD_MAX];
    tcp_flush(stream);
    const ssize_t bytes = read(server, request, sizeof request);
    assert(bytes > 4 && memcmp(request + bytes - 4, "\r\n\r\n", 4) == 0);
    for (ssize_t at = 1; at < bytes; ++at) {
        assert((request[at - 1] == '\r') == (request[at] == '\n'));
        lines -= request[at] == '\n';
    }
    assert(lines == 0);
}

static struct outcome run_dial(const struct gate_url* url, const struct field* in, size_t chunk) {
    static uint8_t buffer[WEBSOCKET_BUFFER_MIN];
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) != 0) {
        abort();
    }
    struct outcome outcome = {0};
    struct dial dial = {.step = DIAL_TCP};
    struct tcp_stream* const stream = &dial.socket.tcp;
    websocket_open(&dial.socket, ends[0]);
    for (struct field rest = {NULL, 0};;) {
        const enum dial_step before = dial.step;
        tcp_begin_round(stream);
        dial_advance(&dial, url);
        if (dial.step == DIAL_OPEN) {
            assert(url->has_tls || dial.socket.needs_masks);
            websocket_receive(&dial.socket, buffer, sizeof buffer, count_frames, &outcome);
        } else if (dial.step != before && dial.step == DIAL_PROXY) {
            const bool has_login = url->proxy_login != NULL && *url->proxy_login != 0;
            check_request(stream, ends[1], 3 + has_login);
            rest = in[PROXY_RESPONSE];
            rest.bytes = min_u64(rest.bytes, HTTP_HEAD_MAX - 1); /* TLS would read any more */
        } else if (dial.step != before) {
            const bool has_login = url->login != NULL && *url->login != 0;
            check_request(stream, ends[1], 7 + url->has_tls + has_login);
            rest = in[GATE_RESPONSE];
        }
        if (rest.bytes == 0 || stream->end != STREAM_OPEN) {
            break;
        }
        const ssize_t written = write(ends[1], rest.text, min_u64(chunk, rest.bytes));
        assert(written > 0);
        rest = (struct field){rest.text + written, rest.bytes - (size_t)written};
    }
    outcome.step = dial.step;
    outcome.stream = *stream;
    dial_close(&dial);
    close(ends[1]);
    return outcome;
}

/* Unlike setenv(), a temporary environment does not keep every value in memory. */
static bool read_url(struct gate_url* url, const struct field* in, bool upper) {
    char* variables[3] = {NULL};
    if (asprintf(&variables[0], upper ? "HTTPS_PROXY=%s" : "https_proxy=%s", in[HTTPS_PROXY].text) <
            0 ||
        asprintf(&variables[1], upper ? "NO_PROXY=%s" : "no_proxy=%s", in[NO_PROXY].text) < 0) {
        abort();
    }
    char** const saved = environ;
    environ = variables;
    const bool is_valid = gate_url_read(url, in[URL].text) && url->fault == NULL;
    environ = saved;
    free(variables[0]);
    free(variables[1]);
    return is_valid;
}

int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    if (size == 0 || size > INPUT_MAX) {
        return 0;
    }
    char* const text = calloc(1, size);
    if (text == NULL || websocket_load() != NULL) {
        abort();
    }
    openssl.RAND_bytes = fixed_random;
    char *at = memcpy(text, data + 1, size - 1), *const end = text + size - 1;
    struct field in[FIELDS];
    for (int i = 0; i < FIELDS; ++i) {
        char* const bar = i != GATE_RESPONSE ? memchr(at, '|', (size_t)(end - at)) : NULL;
        in[i] = (struct field){at, (size_t)((bar != NULL ? bar : end) - at)};
        at[in[i].bytes] = 0;
        at = bar != NULL ? bar + 1 : end;
    }
    struct gate_url url;
    if (read_url(&url, in, data[0] & 1)) {
        assert(url.proxy.host == NULL || (url.has_tls && *url.proxy.host && url.proxy.port != 0));
        const struct outcome whole = run_dial(&url, in, size);
        const struct outcome chunked = run_dial(&url, in, data[0] + 1U);
        assert(whole.step != DIAL_OPEN || strstr(in[GATE_RESPONSE].text, kAccept) != NULL);
        assert(whole.step == chunked.step && whole.frame_bytes == chunked.frame_bytes);
        assert(whole.stream.end == chunked.stream.end);
        assert(strcmp(whole.stream.cause, chunked.stream.cause) == 0);
    }
    gate_url_free(&url);
    free(text);
    return 0;
}
