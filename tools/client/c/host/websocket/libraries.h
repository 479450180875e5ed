/* SPDX-License-Identifier: BSD-3-Clause */
/* Declares the parts of OpenSSL 3 and wslay 1 (a WebSocket library) that are loaded at run time.
 * Pointers to opaque types are void*. */
#pragma once

#include <stdint.h>
#include <sys/types.h>

#include "host/loader/library.h"

/* clang-format off */
#define OPENSSL_FUNCTIONS(F) \
    F(void, BIO_clear_flags, void*, int) \
    F(void*, BIO_get_data, void*) \
    F(int, BIO_get_new_index, void) \
    F(void*, BIO_meth_new, int, const char*) \
    F(int, BIO_meth_set_ctrl, void*, long (*)(void*, int, long, void*)) \
    F(int, BIO_meth_set_read, void*, int (*)(void*, char*, int)) \
    F(int, BIO_meth_set_write, void*, int (*)(void*, const char*, int)) \
    F(void*, BIO_new, const void*) \
    F(void, BIO_set_data, void*, void*) \
    F(void, BIO_set_flags, void*, int) \
    F(void, BIO_set_init, void*, int) \
    F(void, ERR_clear_error, void) \
    F(unsigned long, ERR_peek_error, void) \
    F(const char*, ERR_reason_error_string, unsigned long) \
    F(int, EVP_EncodeBlock, char*, const void*, int) \
    F(int, OPENSSL_init_crypto, uint64_t, const void*) \
    F(int, RAND_bytes, uint8_t*, int) \
    F(uint8_t*, SHA1, const void*, size_t, uint8_t*) \
    F(long, SSL_CTX_ctrl, void*, int, long, void*) \
    F(void, SSL_CTX_free, void*) \
    F(int, SSL_CTX_load_verify_file, void*, const char*) \
    F(void*, SSL_CTX_new, const void*) \
    F(int, SSL_CTX_set_default_verify_paths, void*) \
    F(int, SSL_CTX_up_ref, void*) \
    F(int, SSL_check_private_key, const void*) \
    F(long, SSL_ctrl, void*, int, long, void*) \
    F(int, SSL_do_handshake, void*) \
    F(void, SSL_free, void*) \
    F(void*, SSL_get0_param, void*) \
    F(int, SSL_get_error, const void*, int) \
    F(long, SSL_get_verify_result, const void*) \
    F(int, SSL_is_init_finished, const void*) \
    F(void*, SSL_new, void*) \
    F(int, SSL_read, void*, void*, int) \
    F(int, SSL_set1_host, void*, const char*) \
    F(void, SSL_set_bio, void*, void*, void*) \
    F(void, SSL_set_connect_state, void*) \
    F(void, SSL_set_default_passwd_cb_userdata, void*, void*) \
    F(void, SSL_set_default_read_buffer_len, void*, size_t) \
    F(void, SSL_set_hostflags, void*, unsigned) \
    F(void, SSL_set_read_ahead, void*, int) \
    F(void, SSL_set_verify, void*, int, void*) \
    F(int, SSL_shutdown, void*) \
    F(int, SSL_use_PrivateKey_file, void*, const char*, int) \
    F(int, SSL_use_certificate_chain_file, void*, const char*) \
    F(int, SSL_write, void*, const void*, int) \
    F(const void*, TLS_client_method, void) \
    F(int, X509_VERIFY_PARAM_set1_ip_asc, void*, const char*) \
    F(int, X509_VERIFY_PARAM_set_flags, void*, unsigned long) \
    F(const char*, X509_get_default_cert_file, void) \
    F(const char*, X509_verify_cert_error_string, long)

#define WSLAY_FUNCTIONS(F) \
    F(void, wslay_frame_context_free, void*) \
    F(int, wslay_frame_context_init, void**, const struct wslay_callbacks*, void*) \
    F(ssize_t, wslay_frame_recv, void*, struct wslay_piece*) \
    F(ssize_t, wslay_frame_send, void*, struct wslay_piece*)

/* clang-format on */

/* Same layout as wslay's struct wslay_frame_callbacks. */
struct wslay_callbacks {
    ssize_t (*send)(const uint8_t* data, size_t bytes, int flags, void* context);
    ssize_t (*receive)(uint8_t* to, size_t bytes, int flags, void* context);
    int (*make_mask)(uint8_t* to, size_t bytes, void* context);
};

/* Same layout as wslay's struct wslay_frame_iocb: a WebSocket frame, or a piece of its payload. */
struct wslay_piece {
    uint8_t is_final, reserved, opcode;
    uint64_t payload_bytes;
    uint8_t is_masked;
    const uint8_t* data;
    size_t bytes;
};

struct openssl {
    OPENSSL_FUNCTIONS(AS_MEMBER)
};

struct wslay {
    WSLAY_FUNCTIONS(AS_MEMBER)
};

/* Valid once websocket_load() has succeeded. */
extern struct openssl openssl;
extern struct wslay wslay;

/* Returns the text of this thread's first OpenSSL error, and clears the error queue so that the
 * application does not see it. */
const char* openssl_cause(void);
