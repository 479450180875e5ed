/* SPDX-License-Identifier: BSD-3-Clause */
#include "host/websocket/libraries.h"

#include <pthread.h>
#include <string.h>

#include "host/websocket/websocket.h"

enum { INIT_NO_ATEXIT = 1 << 19 };

/* OpenSSL's ERR_SYSTEM_FLAG. If an error code has this bit, its other bits are an errno value. */
static const unsigned long kSystemError = 1UL << 31;

struct openssl openssl;
struct wslay wslay;

static const char* missing;

#define IN_OPENSSL(result, name, ...) {#name, (void*)&openssl.name},
#define IN_WSLAY(result, name, ...) {#name, (void*)&wslay.name},

/* Loads libssl and wslay. dlsym() on libssl also finds the functions of libcrypto, its
 * dependency. */
static void load(void) {
    static const struct symbol kOpenssl[] = {OPENSSL_FUNCTIONS(IN_OPENSSL)};
    static const struct symbol kWslay[] = {WSLAY_FUNCTIONS(IN_WSLAY)};

    if (!library_load("libssl.so.3:libssl.so.4", kOpenssl, sizeof kOpenssl / sizeof *kOpenssl)) {
        missing = "OpenSSL 3 is missing; install the package libssl3";
    } else if (!library_load("libwslay.so.1", kWslay, sizeof kWslay / sizeof *kWslay)) {
        missing = "the WebSocket library is missing; install the package libwslay1";
    } else { /* turn off OpenSSL's cleanup at exit: an open agent's thread may still use it */
        openssl.OPENSSL_init_crypto(INIT_NO_ATEXIT, NULL);
    }
}

const char* websocket_load(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    return missing;
}

const char* openssl_cause(void) {
    const unsigned long error = openssl.ERR_peek_error();
    const char* const text = (error & kSystemError) != 0 ? strerror((int)(error ^ kSystemError))
                                                         : openssl.ERR_reason_error_string(error);
    openssl.ERR_clear_error();
    return text != NULL ? text : "unknown OpenSSL error";
}
