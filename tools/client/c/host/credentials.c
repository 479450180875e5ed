/* SPDX-License-Identifier: BSD-3-Clause */
/* Key files and secret files. Errors name the file and the cause, never its content. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "protocol/core.h"

enum { FILE_MAX = 64 << 10, SECRET_MIN = 32 };

/* The text of a file to which other users have no access. NULL: failed, and the program is told. */
static char* read_private(const struct identity* identity, const char* path, size_t* bytes) {
    /* Without O_NONBLOCK, opening a named pipe would wait for a writer. */
    const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    struct stat status;
    char* text = NULL;
    if (fd < 0 || fstat(fd, &status) != 0) {
        identity_notify(identity, PH_IDENTITY, "%s: %s", path, strerror(errno));
    } else if (!S_ISREG(status.st_mode) || status.st_size > FILE_MAX) {
        identity_notify(identity, PH_IDENTITY, "%s: not a regular file of at most 64 KiB", path);
    } else if ((status.st_mode & S_IRWXO) != 0) {
        identity_notify(
            identity, PH_IDENTITY, "%s: other users have access to it; use chmod 600", path);
    } else {
        text = OPENSSL_malloc(FILE_MAX);
        const ssize_t count = text != NULL ? read(fd, text, FILE_MAX) : -1;
        if (count < 0) {
            identity_notify(identity, PH_IDENTITY, "%s: %s", path, strerror(errno));
            OPENSSL_free(text);
            text = NULL;
        }
        *bytes = (size_t)count;
    }
    if (fd >= 0) {
        close(fd);
    }
    return text;
}

static bool is_white_space(char c) {
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static bool is_secret(const char* text, size_t bytes) {
    for (size_t i = 0; i < bytes; ++i) {
        if (text[i] < '!' || text[i] > '~') {
            return false;
        }
    }
    return bytes >= SECRET_MIN && bytes <= SECRET_MAX;
}

/* LF, or CR without an LF behind it. */
static bool is_line_end(const char* at, const char* end) {
    return *at == '\n' || (*at == '\r' && (at + 1 == end || at[1] != '\n'));
}

/* Moves `at` to the first line that is neither blank nor a comment. Returns its length without the
 * white space around it; 0: there is none. */
static size_t first_entry(const char** at, const char* end, unsigned* line) {
    for (bool comment = false; *at < end; ++*at) {
        const bool ends_line = is_line_end(*at, end);
        *line += ends_line;
        comment = **at == '#' || (comment && !ends_line);
        if (!comment && !is_white_space(**at)) {
            break;
        }
    }
    size_t length = 0;
    for (const char* next = *at; next < end && !is_line_end(next, end); ++next) {
        if (!is_white_space(*next)) {
            length = (size_t)(next + 1 - *at);
        }
    }
    return length;
}

bool credentials_read_secret(struct identity* identity) {
    const char* const path = identity->secret_file;
    size_t bytes = 0;
    char* const text = read_private(identity, path, &bytes);
    if (text == NULL) {
        return false;
    }
    const bool byte_order_mark = bytes >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0;
    const char* secret = byte_order_mark ? text + 3 : text;
    unsigned line = 1;
    const size_t length = first_entry(&secret, text + bytes, &line);
    const bool valid = is_secret(secret, length);
    if (valid) {
        memcpy(identity->secret, secret, length);
        identity->secret_bytes = length;
    } else if (length == 0) {
        identity_notify(identity, PH_IDENTITY, "%s: the file has no secret", path);
    } else {
        identity_notify(identity,
                        PH_IDENTITY,
                        "%s: line %u: a secret has 32 to 256 printable ASCII characters without "
                        "spaces",
                        path,
                        line);
    }
    OPENSSL_clear_free(text, bytes);
    return valid;
}

EVP_PKEY* credentials_new_key(int type) {
    uint8_t seed[KEY_BYTES];
    EVP_PKEY* const key = getentropy(seed, sizeof seed) == 0
                              ? EVP_PKEY_new_raw_private_key(type, NULL, seed, sizeof seed)
                              : NULL;
    OPENSSL_cleanse(seed, sizeof seed);
    return key;
}

/* The file appears complete. If several processes create it at once, the first key stays. Returns
 * 0 or an errno. */
static int create_key(const char* path) {
    char temporary[PATH_MAX];
    if (snprintf(temporary, sizeof temporary, "%s.XXXXXX", path) >= (int)sizeof temporary) {
        return ENAMETOOLONG;
    }
    const int fd = mkostemp(temporary, O_CLOEXEC);
    if (fd < 0) {
        return errno;
    }
    EVP_PKEY* const key = credentials_new_key(EVP_PKEY_ED25519);
    BIO* const file = BIO_new_fd(fd, BIO_NOCLOSE);
    const bool created = key != NULL && file != NULL &&
                         PEM_write_bio_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL) == 1 &&
                         fsync(fd) == 0 && (link(temporary, path) == 0 || errno == EEXIST);
    const int error = created ? 0 : errno;
    BIO_free(file);
    EVP_PKEY_free(key);
    close(fd);
    unlink(temporary);
    return error;
}

EVP_PKEY* credentials_load_key(const struct identity* identity, const char* path) {
    struct stat status;
    const int error = lstat(path, &status) == 0 ? 0 : create_key(path);
    if (error != 0) {
        identity_notify(identity, PH_IDENTITY, "%s: cannot create it: %s", path, strerror(error));
        return NULL;
    }
    size_t bytes = 0;
    char* const text = read_private(identity, path, &bytes);
    if (text == NULL) {
        return NULL;
    }
    for (char* at = text; at < text + bytes; ++at) { /* libcrypto ends a line at LF only */
        if (is_line_end(at, text + bytes)) {
            *at = '\n';
        }
    }
    char password[] = ""; /* so that libcrypto asks for none */
    BIO* const source = BIO_new_mem_buf(text, (int)bytes);
    EVP_PKEY* const key =
        source != NULL ? PEM_read_bio_PrivateKey(source, NULL, NULL, password) : NULL;
    BIO_free(source);
    OPENSSL_clear_free(text, bytes);
    if (key != NULL && EVP_PKEY_is_a(key, "ED25519") == 1) {
        return key;
    }
    EVP_PKEY_free(key);
    ERR_clear_error();
    identity_notify(identity,
                    PH_IDENTITY,
                    "%s: not an Ed25519 private key in PEM format without a password",
                    path);
    return NULL;
}
