/* SPDX-License-Identifier: BSD-3-Clause */
/* For programs with an event loop and a transport of their own, such as posthaste-link.
 *
 * ph_sockets gives a ph_core the sockets of a ph_agent, but no thread. Datagrams are single frames,
 * which the library never packs, divides or repeats. A ph_key lets the program prove its id to
 * other agents. Include this file beside posthaste.h. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "posthaste.h"

#ifdef __cplusplus
extern "C" {
#endif
#pragma GCC visibility push(default)

/* --- keys --- */
enum { PH_KEY_BYTES = 32 };

/* An Ed25519 key in the encoding of RFC 8032. */
typedef struct ph_key {
    uint8_t private_key[PH_KEY_BYTES];
    uint8_t public_key[PH_KEY_BYTES];
} ph_key;

/* Reads the identity's key file, and creates it if it is missing. Without a file, makes a new key.
 * False: failed, and `notify` has got the cause. */
bool ph_key_open(const ph_identity* identity, ph_key* key);
/* The id that only the holder of this key can register. */
ph_id ph_key_id(const uint8_t public_key[PH_KEY_BYTES]);

/* --- sockets without a thread; one thread at a time may use them --- */
typedef struct ph_sockets ph_sockets;

/* Like ph_open_as(), but it does not wait: the core's event PH_STATE has the result. The state is
 * PH_REFUSED with PH_INVALID if no router has an address. `key` may be NULL; else it is used
 * instead of the key file, and the agent has its id. NULL: failed, see errno. */
ph_sockets* ph_sockets_open(const char* routers,
                            const ph_options* options,
                            const ph_identity* identity,
                            const ph_key* key);
/* Deletes the core too. To deregister, call ph_core_end() first and await PH_ENDED. */
void ph_sockets_close(ph_sockets* sockets);
/* Its times are those of CLOCK_MONOTONIC. Leave its input, output and ph_core_due() to the two
 * functions below. */
ph_core* ph_sockets_core(ph_sockets* sockets);
/* When this descriptor is readable, call ph_sockets_read() and then ph_sockets_work(). */
int ph_sockets_fd(const ph_sockets* sockets);
/* Gives the datagrams that have come to the core. Never waits. */
void ph_sockets_read(ph_sockets* sockets);
/* Does what is due, and sends what the core has. Call it after each use of the core, and at the
 * time that it returns. Then take the core's events. Never waits. */
uint64_t ph_sockets_work(ph_sockets* sockets);

/* --- datagrams --- */
typedef struct ph_datagram {
    ph_id peer; /* where it goes, or where it has come from */
    uint64_t conversation;
    /* It is from the agent that did not begin. Access rules let it pass like an answer, so a
     * receiver must not take such a one for a caller's. */
    bool answers;
    const uint8_t* data;
    size_t bytes;
} ph_datagram;

typedef enum ph_refusal_kind {
    PH_REFUSAL_OTHER,
    PH_REFUSAL_GONE,  /* the destination has ended, or has never existed */
    PH_REFUSAL_AWAY,  /* a router is unreachable or has just started; the way may return */
    PH_REFUSAL_BARRED /* by an access rule or a content policy */
} ph_refusal_kind;

/* A router's error for a frame that nobody repeats. */
typedef struct ph_refusal {
    uint64_t conversation;
    ph_error error;
    ph_refusal_kind kind;
    size_t bytes_max; /* of PH_TOO_LARGE: the longest datagram that would have passed; else 0 */
} ph_refusal;

/* The core calls these while it takes input. They may send datagrams. */
typedef struct ph_datagram_receiver {
    void (*datagram)(void* context, const ph_datagram* datagram);
    /* Also for conversations that the program does not know. */
    void (*refusal)(void* context, const ph_refusal* refusal);
    void* context;
} ph_datagram_receiver;

/* Without a receiver, answers are dropped, and other datagrams are messages. */
void ph_core_receive_datagrams(ph_core* core, const ph_datagram_receiver* receiver);
/* Sends one frame once. PH_TOO_LARGE: it exceeds the MTU of ph_options. The path may take less. */
ph_error ph_core_send_datagram(ph_core* core, const ph_datagram* datagram, uint64_t now);
/* The longest datagram that the path to an agent is known to take. While long datagrams are sent,
 * the core probes the path, so the value may rise and fall. */
size_t ph_core_datagram_bytes(ph_core* core, ph_id to);
/* Before this time datagrams should wait: a rate limit holds, or the socket is full. */
uint64_t ph_core_datagrams_wait_until(const ph_core* core, uint64_t now);

#pragma GCC visibility pop
#ifdef __cplusplus
}
#endif
