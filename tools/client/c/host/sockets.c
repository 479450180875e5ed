/* SPDX-License-Identifier: BSD-3-Clause */
#include "host/sockets.h"

#include <errno.h>

#include "host/credentials.h"

static pthread_mutex_t open_lock = PTHREAD_MUTEX_INITIALIZER;
static struct link open_sockets = {&open_sockets, &open_sockets};

/* --- fork() --- */

static void lock_list(void) {
    pthread_mutex_lock(&open_lock);
}

static void unlock_list(void) {
    pthread_mutex_unlock(&open_lock);
}

/* A child that kept the sockets would hide the parent's death: the router learns of it from "port
 * unreachable". */
static void close_in_child(void) {
    for (struct link* at; (at = list_take(&open_sockets)) != NULL;) {
        ph_sockets* const sockets = OWNER(at, ph_sockets, in_process);
        sockets->forked = true;
        transport_forked(&sockets->transport);
        if (sockets->has_poller) {
            poller_close(&sockets->poller);
        }
    }
    unlock_list();
}

static void watch_forks(void) {
    pthread_atfork(lock_list, unlock_list, close_in_child);
}

/* --- the owner of the transport --- */

static bool watch_socket(void* context, unsigned index) {
    ph_sockets* const sockets = context;
    return poller_add(&sockets->poller, index, sockets->transport.channel[index].fd);
}

static void unwatch_socket(void* context, unsigned index) {
    poller_remove(&((ph_sockets*)context)->poller, index);
}

/* A thread of the program may be waiting for the previous socket. */
static void socket_changed(void* context) {
    wakeup_set(&((ph_sockets*)context)->poller.reader);
}

static void lookup_done(void* context) {
    poller_wake(&((ph_sockets*)context)->poller);
}

/* --- opening and using --- */

void sockets_close(ph_sockets* sockets) {
    lock_list();
    list_remove(&sockets->in_process);
    unlock_list();
    transport_close(&sockets->transport);
    if (sockets->has_poller) {
        poller_close(&sockets->poller);
    }
    ph_core_delete(sockets->core);
    process_buffers_release();
}

int sockets_open(ph_sockets* sockets,
                 const char* routers,
                 const ph_options* options,
                 const ph_identity* identity,
                 const ph_key* key,
                 bool with_poller) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    const struct transport_owner owner = {
        unwatch_socket, watch_socket, socket_changed, lookup_done, sockets};
    const uint16_t port = options != NULL ? options->port : 0;
    assert(sockets->core == NULL);
    ph_core* const core = core_open(options, identity, key, 1, now_us()); /* the transport counts */
    if (core == NULL) {
        return EINVAL;
    }
    process_buffers_hold();
    sockets->core = core;
    sockets->has_poller = with_poller;
    if ((with_poller && !poller_open(&sockets->poller)) ||
        !transport_open(&sockets->transport, core, routers, port, with_poller ? &owner : NULL) ||
        (with_poller && !(watch_socket(sockets, 0) && watch_socket(sockets, 1)))) {
        const int error = errno;
        sockets_close(sockets);
        return error;
    }
    pthread_once(&once, watch_forks);
    lock_list();
    list_append(&open_sockets, &sockets->in_process);
    unlock_list();
    return 0;
}

void sockets_watch(ph_sockets* sockets, bool reads_messages) {
    assert(sockets->has_poller);
    for (unsigned i = 0; i < 2; ++i) {
        const bool joined = i == sockets->transport.joined;
        const short events = (short)((reads_messages || !joined ? POLLIN : 0) |
                                     (joined && sockets->transport.awaits_room ? POLLOUT : 0));
        if (events != sockets->poller.socket[i].events) {
            poller_change(&sockets->poller, i, events);
        }
    }
}

void sockets_read(ph_sockets* sockets, unsigned readable) {
    for (unsigned i = 0; i < 2; ++i) {
        if ((readable >> i & 1) != 0) {
            transport_read_channel(&sockets->transport, i);
        }
    }
}
