/* SPDX-License-Identifier: BSD-3-Clause */
#include "host/gate_url.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "frames/router_text.h"
#include "host/system.h"

enum { URL_MAX = 4096, LOGIN_MAX = 1024 };

bool is_gate_url(const char* text) {
    return strstr(text, "://") != NULL;
}

/* Copies `bytes` bytes of `text` to `*end` and adds a NUL. Advances `*end`, and returns the
 * copy. */
static char* keep(char** end, const char* text, size_t bytes) {
    char* const copy = memcpy(*end, text, bytes);
    copy[bytes] = 0;
    *end += bytes + 1;
    return copy;
}

static char* unescaped(char* text) {
    char* to = text;
    for (const char* at = text; *at != 0; ++at) {
        if (at[0] == '%' && isxdigit((unsigned char)at[1]) && isxdigit((unsigned char)at[2])) {
            *to++ = (char)strtoul((char[]){at[1], at[2], 0}, NULL, 16);
            at += 2;
        } else {
            *to++ = *at;
        }
    }
    *to = 0;
    return text;
}

static bool is_printable(const char* text) {
    while (*text > ' ' && *text < 0x7f) {
        ++text;
    }
    return *text == 0;
}

/* Cuts HOST, HOST:PORT, [IPv6] or [IPv6]:PORT apart. On entry, `found` has the default port. */
static bool read_authority(char* text, struct host_and_port* found) {
    const bool bracketed = *text == '[';
    char* const end = text + strcspn(text, bracketed ? "]" : ":@[]");
    char* rest = end + (bracketed && *end == ']');
    unsigned long port = found->port;
    if (rest[0] == ':' && isdigit((unsigned char)rest[1])) {
        port = strtoul(rest + 1, &rest, 10);
    }
    const bool is_right = is_printable(text) && end > text + bracketed && *rest == 0 &&
                          (!bracketed || *end == ']') && port != 0 && port <= UINT16_MAX;
    *end = 0;
    *found = (struct host_and_port){text + bracketed, (uint16_t)port};
    return is_right;
}

static size_t bytes_without_dot(const char* host) {
    const size_t bytes = strlen(host);
    return bytes - (bytes > 1 && host[bytes - 1] == '.');
}

static bool read_files(struct gate_url* url, char* text) {
    for (char *rest = NULL, *item = strtok_r(text, "&", &rest); item != NULL;
         item = strtok_r(NULL, "&", &rest)) {
        const char** const file = strncmp(item, "ca=", 3) == 0     ? &url->ca_file
                                  : strncmp(item, "cert=", 5) == 0 ? &url->cert_file
                                  : strncmp(item, "key=", 4) == 0  ? &url->key_file
                                                                   : NULL;
        if (file == NULL) {
            return false;
        }
        *file = unescaped(strchr(item, '=') + 1);
    }
    return url->cert_file != NULL || url->key_file == NULL;
}

/* --- proxies --- */

/* Returns an environment variable, or "" if neither name is set. As in curl, the lower-case name
 * takes precedence. */
static const char* variable(const char* lower, const char* upper) {
    const char* value = system_getenv(lower);
    value = value != NULL && *value != 0 ? value : system_getenv(upper);
    return value != NULL ? value : "";
}

/* Whether `host` is an IP address within `network`, which has the form ADDRESS or ADDRESS/BITS. */
static bool is_in_network(const char* host, char* network) {
    const int family = strchr(host, ':') != NULL ? AF_INET6 : AF_INET;
    const unsigned long all = family == AF_INET6 ? 128 : 32;
    char* const slash = strchr(network, '/');
    const unsigned long bits = slash != NULL ? strtoul(slash + 1, NULL, 10) : all;
    uint8_t own[16], other[16];
    network[strcspn(network, "/")] = 0;
    bool matches =
        bits <= all && inet_pton(family, host, own) == 1 && inet_pton(family, network, other) == 1;
    for (unsigned long bit = 0; matches && bit < bits; ++bit) {
        matches = ((own[bit / 8] ^ other[bit / 8]) >> (7 - bit % 8) & 1) == 0;
    }
    return matches;
}

/* Whether `text`, one item of NO_PROXY, matches the gate. An item is "*", an IP network, or a
 * domain with an optional port. */
static bool is_exempt_by(const struct host_and_port* gate, const char* text, size_t bytes) {
    char item[256], network[256];
    snprintf(item, sizeof item, "%.*s", (int)bytes, text);
    memcpy(network, item, strlen(item) + 1);
    if (strcmp(item, "*") == 0 || is_in_network(gate->host, network)) {
        return true;
    }
    struct host_and_port named = {NULL, gate->port};
    if (!read_authority(item + strspn(item, "*."), &named) || named.port != gate->port ||
        bytes_without_dot(named.host) > strlen(gate->host)) {
        return false;
    }
    const char* const tail = gate->host + strlen(gate->host) - bytes_without_dot(named.host);
    return strncasecmp(tail, named.host, strlen(tail)) == 0 &&
           (tail == gate->host || tail[-1] == '.');
}

static bool is_exempt(const struct host_and_port* gate) {
    for (const char* at = variable("no_proxy", "NO_PROXY"); *(at += strspn(at, ", \t")) != 0;) {
        const size_t bytes = strcspn(at, ", \t");
        if (is_exempt_by(gate, at, bytes)) {
            return true;
        }
        at += bytes;
    }
    return false;
}

/* Parses [http://][USER:PASSWORD@]HOST[:PORT][/]. Returns an error text, or NULL. */
static const char* read_proxy(struct gate_url* url, char* text) {
    text += strncasecmp(text, "http://", 7) == 0 ? 7 : 0;
    if (is_gate_url(text)) {
        return "HTTPS_PROXY must begin with http://; the connection through it still uses TLS";
    }
    char* const sign = strrchr(text, '@');
    if (sign != NULL) {
        *sign = 0;
        url->proxy_login = unescaped(text);
        text = sign + 1;
    }
    text[strcspn(text, "/?#")] = 0;
    url->proxy.port = 80;
    return read_authority(text, &url->proxy) &&
                   (sign == NULL || strlen(url->proxy_login) <= LOGIN_MAX)
               ? NULL
               : "HTTPS_PROXY is invalid; use http://HOST:PORT";
}

/* --- the complete URL --- */

static const char* read_parts(struct gate_url* url, const char* text, const char* proxy) {
    char* end = url->texts;
    const char* const files = text + strcspn(text, "#");
    char label[ROUTER_LABEL_BYTES];
    url->shown = keep(&end, label, strlen(router_label(text, label)));
    url->has_tls = strncasecmp(text, "wss://", 6) == 0;
    if (!url->has_tls && strncasecmp(text, "ws://", 5) != 0) {
        return "use HOST:PORT for a router, or wss://HOST:PORT for a gate";
    }
    const char* authority = strstr(text, "://") + 3;
    const size_t login = router_login_bytes(authority);
    if (login <= LOGIN_MAX && strcspn(authority, ":") < login) {
        url->login = unescaped(keep(&end, authority, login - 1));
        authority += login;
    }
    const char* path = authority + strcspn(authority, "/?#");
    url->authority = keep(&end, authority, (size_t)(path - authority));
    path += *path == '/';
    url->path = keep(&end, path, (size_t)(files - path));
    url->gate.port = url->has_tls ? 443 : 80;
    if (!read_authority(keep(&end, url->authority, strlen(url->authority)), &url->gate) ||
        !is_printable(url->path) || files - text > URL_MAX) {
        return "invalid address; use wss://HOST:PORT or wss://HOST:PORT/PATH";
    }
    url->name = keep(&end, url->gate.host, bytes_without_dot(url->gate.host));
    if (*files != 0 && !read_files(url, keep(&end, files + 1, strlen(files + 1)))) {
        return "the options after # are ca=FILE, cert=FILE and then key=FILE, joined by &";
    }
    if (!url->has_tls && (url->ca_file != NULL || url->cert_file != NULL)) {
        return "ws:// has no TLS; certificates need wss://";
    }
    return url->has_tls && *proxy != 0 &&
                   !is_exempt(&(struct host_and_port){url->name, url->gate.port})
               ? read_proxy(url, keep(&end, proxy, strlen(proxy)))
               : NULL;
}

bool gate_url_read(struct gate_url* url, const char* text) {
    const char* const proxy = variable("https_proxy", "HTTPS_PROXY");
    *url = (struct gate_url){.texts = malloc(4 * strlen(text) + strlen(proxy) + 16)};
    if (url->texts != NULL) {
        url->fault = read_parts(url, text, proxy);
    }
    return url->texts != NULL;
}

void gate_url_free(struct gate_url* url) {
    free(url->texts);
    url->texts = NULL;
}
