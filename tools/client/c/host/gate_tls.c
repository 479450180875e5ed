/* SPDX-License-Identifier: BSD-3-Clause */
#include "host/gate_tls.h"

#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "host/system.h"
#include "host/websocket/libraries.h"

/* Constants copied from OpenSSL's headers. */
enum { SSL_CTRL_SERVER_NAME = 55, SSL_CTRL_LEAST_VERSION = 123, TLS_1_3 = 0x0304 };

enum { VERIFY_PEER = 1, FILE_PEM = 1, NO_PARTIAL_WILDCARDS = 4, PARTIAL_CHAIN = 0x80000 };

/* Identifies a file and its version, to detect that it was replaced or changed. */
struct file_mark {
    uint64_t device, inode, bytes, changed_at, changed_at_ns, is_systems;
};

/* One cached SSL_CTX, which the agents of a process share because loading the system's CA
 * certificates takes 50 ms. Guarded by lock_lists(). */
static void* last_context;
static struct file_mark last_mark;

static struct file_mark mark_of(const char* file) {
    struct stat status = {0};
    stat(file != NULL ? file : openssl.X509_get_default_cert_file(), &status);
#ifdef __APPLE__
    const struct timespec changed = status.st_ctimespec;
#else
    const struct timespec changed = status.st_ctim;
#endif
    return (struct file_mark){(uint64_t)status.st_dev,
                              (uint64_t)status.st_ino,
                              (uint64_t)status.st_size,
                              (uint64_t)changed.tv_sec,
                              (uint64_t)changed.tv_nsec,
                              file == NULL};
}

static void keep_context(void* context, struct file_mark mark) {
    lock_lists();
    void* const previous = last_context;
    last_context = context;
    last_mark = mark;
    unlock_lists();
    if (previous != NULL) {
        openssl.SSL_CTX_free(previous);
    }
}

void gate_tls_release(void) {
    keep_context(NULL, (struct file_mark){0});
}

/* Returns an SSL_CTX that trusts the CAs in `file`, or the system's if that is NULL. The caller
 * frees it. Returns NULL on failure. */
static void* context_for(const char* file) {
    const struct file_mark mark = mark_of(file);
    /* Cache the context only if the CA file last changed over a second ago. With coarse timestamps,
     * a second change soon after could leave `mark` the same and go unnoticed. If the file system's
     * clock differs from ours, this test fails to protect, but the nanoseconds in `mark` still
     * help. */
    const bool is_settled = (uint64_t)time(NULL) - mark.changed_at > 1;
    lock_lists();
    void* context = memcmp(&mark, &last_mark, sizeof mark) == 0 ? last_context : NULL;
    if (context != NULL) {
        openssl.SSL_CTX_up_ref(context);
    }
    unlock_lists();
    if (context != NULL || (context = openssl.SSL_CTX_new(openssl.TLS_client_method())) == NULL) {
        return context;
    }
    if (openssl.SSL_CTX_ctrl(context, SSL_CTRL_LEAST_VERSION, TLS_1_3, NULL) != 1 ||
        (file != NULL ? openssl.SSL_CTX_load_verify_file(context, file)
                      : openssl.SSL_CTX_set_default_verify_paths(context)) != 1) {
        openssl.SSL_CTX_free(context);
        return NULL;
    }
    if (is_settled) {
        openssl.SSL_CTX_up_ref(context);
        keep_context(context, mark);
    }
    return context;
}

/* Makes the handshake verify that the server's certificate is for `host`. Also sends `host` as SNI,
 * unless it is an IP address (RFC 6066, 3). Returns false on failure. */
static bool expect_name(void* tls, const char* host) {
    openssl.SSL_set_verify(tls, VERIFY_PEER, NULL);
    openssl.SSL_set_hostflags(tls, NO_PARTIAL_WILDCARDS);
    openssl.X509_VERIFY_PARAM_set_flags(openssl.SSL_get0_param(tls), PARTIAL_CHAIN);
    return openssl.X509_VERIFY_PARAM_set1_ip_asc(openssl.SSL_get0_param(tls), host) == 1 ||
           (openssl.SSL_set1_host(tls, host) == 1 &&
            openssl.SSL_ctrl(tls, SSL_CTRL_SERVER_NAME, 0, (void*)host) == 1);
}

/* Loads the client's certificate and key. Returns NULL on success, else the name of the file that
 * cannot be used. */
static const char* show_certificate(void* tls, const struct gate_url* url) {
    const char* const key = url->key_file != NULL ? url->key_file : url->cert_file;
    openssl.SSL_set_default_passwd_cb_userdata(tls, ""); /* no password prompt at the terminal */
    if (openssl.SSL_use_certificate_chain_file(tls, url->cert_file) != 1) {
        return url->cert_file;
    }
    return openssl.SSL_use_PrivateKey_file(tls, key, FILE_PEM) == 1 &&
                   openssl.SSL_check_private_key(tls) == 1
               ? NULL
               : key;
}

/* Returns how much of a file name to show in an error text: the part before any "?". A query string
 * that was misplaced at the end of the URL, after #ca=FILE, becomes part of the file name. */
static int shown_bytes(const char* file) {
    return (int)strcspn(file, "?");
}

void gate_tls_begin(struct tcp_stream* stream, const struct gate_url* url) {
    const char* file = url->ca_file != NULL ? url->ca_file : system_getenv("SSL_CERT_FILE");
    file = file != NULL && (*file != 0 || url->ca_file != NULL) ? file : NULL;
    openssl.ERR_clear_error();
    void* const context = context_for(file);
    if (context == NULL) {
        const char* const source = file != NULL ? file : "the system";
        tcp_end(stream,
                STREAM_NO_TLS,
                "cannot read the CA certificates in %.*s: %s",
                shown_bytes(source),
                source,
                openssl_cause());
        return;
    }
    tcp_begin_tls(stream, openssl.SSL_new(context));
    openssl.SSL_CTX_free(context);
    if (stream->end != STREAM_OPEN) {
        return;
    }
    openssl.SSL_set_connect_state(stream->tls);
    if (!expect_name(stream->tls, url->name)) {
        tcp_end(stream, STREAM_NO_TLS, "cannot verify this name: %s", openssl_cause());
    } else if (url->cert_file != NULL && (file = show_certificate(stream->tls, url)) != NULL) {
        tcp_end(
            stream, STREAM_NO_TLS, "cannot use %.*s: %s", shown_bytes(file), file, openssl_cause());
    }
}
