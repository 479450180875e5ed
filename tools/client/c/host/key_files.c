/* SPDX-License-Identifier: BSD-3-Clause */
/* Reads key files and secret files, and creates key files. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* mkostemp() is POSIX only since 2024; macOS has it */
#endif
#include "host/key_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "host/libcrypto.h"
#include "host/secret_access.h"
#include "protocol/base/identity.h"

enum { FILE_MAX = SECRET_FILE_BYTES_MAX, SECRET_MIN = 32 };

/* The text of a file, without a byte order mark, and with an LF added. */
struct text {
    char *begin, *end;
    char bytes[FILE_MAX + 1];
};

static void text_delete(struct text* text) {
    wipe(text->bytes, (size_t)(text->end - text->bytes));
    free(text);
}

/* Reads up to FILE_MAX bytes. Returns NULL and sets errno on failure. */
static struct text* read_text(int fd) {
    struct text* const text = malloc(sizeof *text);
    const ssize_t count = text != NULL ? read(fd, text->bytes, FILE_MAX) : -1;
    if (count < 0) {
        free(text);
        return NULL;
    }
    const bool has_mark = count >= 3 && memcmp(text->bytes, "\xef\xbb\xbf", 3) == 0;
    text->begin = text->bytes + (has_mark ? 3 : 0);
    text->end = text->bytes + count;
    *text->end++ = '\n';
    return text;
}

/* Reads a file, but only if may_hold_secret() accepts its permissions. On failure, writes the
 * reason to `cause` and returns NULL. */
static struct text* read_private(const char* path, char* cause) {
    /* Without O_NONBLOCK, opening a named pipe would wait for a writer. */
    const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    struct stat status;
    const bool opened = fd >= 0 && fstat(fd, &status) == 0;
    struct text* text = NULL;
    if (opened && (!S_ISREG(status.st_mode) || status.st_size > FILE_MAX)) {
        snprintf(cause, CAUSE_MAX, "not a regular file of at most 64 KiB");
    } else if (opened && !may_hold_secret(fd, path, status.st_mode)) {
        snprintf(cause, CAUSE_MAX, "other users have access to it; use chmod 600");
    } else if (!opened || (text = read_text(fd)) == NULL) {
        snprintf(cause, CAUSE_MAX, "%s", strerror(errno));
    }
    if (fd >= 0) {
        close(fd);
    }
    return text;
}

/* --- secrets --- */

static bool is_white_space(char c) {
    return c == ' ' || (c >= '\t' && c <= '\r');
}

static bool is_secret(const char* text, size_t bytes) {
    for (size_t i = 0; i < bytes; ++i) {
        if (text[i] < '!' || text[i] > '~') {
            return false;
        }
    }
    return bytes >= SECRET_MIN && bytes <= PH_SECRET_MAX;
}

/* Whether `at` ends a line: an LF, or a CR that no LF follows. */
static bool is_line_end(const char* at, const char* end) {
    return *at == '\n' || (*at == '\r' && (at + 1 == end || at[1] != '\n'));
}

/* Advances `*at` to the first line that is neither blank nor a comment, and adds the skipped lines
 * to `*line`. Returns that line's length without surrounding white space, or 0 if there is none. */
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

size_t secret_file_read(const char* path, char secret[PH_SECRET_MAX], char cause[CAUSE_MAX]) {
    struct text* const text = read_private(path, cause);
    if (text == NULL) {
        return 0;
    }
    const char* entry = text->begin;
    unsigned line = 1;
    const size_t length = first_entry(&entry, text->end, &line);
    const bool valid = is_secret(entry, length);
    if (valid) {
        memcpy(secret, entry, length);
    } else if (length == 0) {
        snprintf(cause, CAUSE_MAX, "the file has no secret");
    } else {
        snprintf(cause,
                 CAUSE_MAX,
                 "line %u: a secret has 32 to 256 printable ASCII characters without spaces",
                 line);
    }
    text_delete(text);
    return valid ? length : 0;
}

/* --- keys --- */

/* Creates a file atomically. If several processes create it at once, the first one's content is
 * kept. Returns 0 or an errno. */
static int create_file(const char* path, const char* text, size_t bytes) {
    const char* const slash = strrchr(path, '/');
    const int folder = slash != NULL ? (int)(slash + 1 - path) : 0;
    char temporary[PATH_MAX];
    if (snprintf(temporary, sizeof temporary, "%.*s.keyXXXXXX", folder, path) >= PATH_MAX) {
        return ENAMETOOLONG;
    }
    const int fd = mkostemp(temporary, O_CLOEXEC);
    if (fd < 0) {
        return errno;
    }
    errno = ENOSPC; /* a short write does not set errno */
    const bool created = write(fd, text, bytes) == (ssize_t)bytes && fsync(fd) == 0 &&
                         (link(temporary, path) == 0 || errno == EEXIST);
    const int error = created ? 0 : errno;
    close(fd);
    unlink(temporary);
    return error;
}

static bool create_key(const char* path, char* cause) {
    ph_key key;
    char text[PEM_BYTES_MAX];
    const size_t bytes = libcrypto_new_key(&key) ? libcrypto_key_to_pem(&key, text) : 0;
    const int error = bytes != 0 ? create_file(path, text, bytes) : 0;
    wipe(&key, sizeof key);
    wipe(text, sizeof text);
    if (bytes == 0 || error != 0) {
        const char* const reason = bytes == 0 ? "libcrypto cannot generate a key" : strerror(error);
        snprintf(cause, CAUSE_MAX, "cannot create it: %s", reason);
        return false;
    }
    return true;
}

bool key_file_load(const char* path, ph_key* key, char cause[CAUSE_MAX]) {
    struct stat status;
    const bool exists = lstat(path, &status) == 0 || create_key(path, cause);
    struct text* const text = exists ? read_private(path, cause) : NULL;
    if (text == NULL) {
        return false;
    }
    for (char* at = text->begin; at < text->end; ++at) { /* libcrypto ends a line at LF only */
        if (is_line_end(at, text->end)) {
            *at = '\n';
        }
    }
    const bool valid = libcrypto_key_from_pem(key, text->begin, (size_t)(text->end - text->begin));
    text_delete(text);
    if (!valid) {
        snprintf(cause, CAUSE_MAX, "not an Ed25519 private key in PEM format without a password");
    }
    return valid;
}
