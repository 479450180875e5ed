/* SPDX-License-Identifier: BSD-3-Clause */
/* Opens and closes a transport, and keeps the addresses of its routers. */
#include "host/transport.h"

#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

#include "frames/router_text.h"
#include "host/credentials.h"
#include "host/gate_tls.h"

enum { IPV4_SAVES = 20 }; /* an IPv4 header is this many bytes shorter than an IPv6 header */

/* A transport without a poller is not woken when a DNS lookup ends. It checks for the result at
 * intervals of a quarter of the time that the lookup has taken so far, within these limits. */
static const uint64_t kLookupPollMin = 1 * MS, kLookupPollMax = 100 * MS;
static const uint64_t kFullSocket = 1 * MS; /* delay before retrying a full socket */

static atomic_uint buffer_users;
/* Guarded by lock_lists(). */
static struct link open_transports = {&open_transports, &open_transports};

/* Returns the total time for which the system has been suspended, in microseconds. Returns 0
 * without CLOCK_BOOTTIME, as on macOS, where CLOCK_MONOTONIC itself includes that time. */
static int64_t suspended_us(void) {
#ifdef CLOCK_BOOTTIME
    return (int64_t)clock_us(CLOCK_BOOTTIME) - (int64_t)now_us();
#else
    return 0;
#endif
}

void process_buffers_hold(void) {
    ++buffer_users;
}

void process_buffers_release(void) {
    if (--buffer_users == 0) {
        receive_buffers_free();
        lookups_release();
        gate_tls_release();
        memory_release();
    }
}

/* --- names --- */

/* Stores the usable addresses of a name in the router list, and frees `found.addresses`. */
static void take_addresses(struct transport* transport, unsigned name, struct lookup_result found) {
    const bool only_ipv4 = !transport->connected && transport->channel[0].family == AF_INET;
    unsigned usable = 0;
    for (unsigned i = 0; i < found.count; ++i) {
        struct router_address* const address = &found.addresses[usable];
        *address = found.addresses[i];
        if (transport->gates != NULL) {
            gates_mark(transport->gates, name, address);
        }
        usable += !only_ipv4 || family_of(address) == AF_INET || is_gate(address);
    }
    router_list_update(&transport->routers, transport->core, name, found.addresses, usable);
    free(found.addresses);
    if (usable == 0) {
        transport->lookup_error = found.error != 0 ? found.error : EAI_FAMILY;
        transport->lookups[name].error = transport->lookup_error;
    }
}

/* Starts the DNS lookups that the router list asks for, and stores the results of finished ones.
 * Returns when to call it again, or NEVER. */
static uint64_t run_lookups(struct transport* transport, uint64_t now) {
    struct router_list* const list = &transport->routers;
    uint64_t due = NEVER;
    router_list_follow(list, transport->core, now);
    for (unsigned i = 0; i < list->name_count; ++i) {
        const struct router_name* const name = &list->names[i];
        struct lookup_user* const user = &transport->lookups[i];
        struct lookup_result found = {.error = EAI_MEMORY};
        if (name->wanted && lookup_begin(user, name, name->lookup_at != 0)) {
            router_list_lookup_begun(list, i, now);
        }
        if (name->wanted || (name->running && lookup_take(user, &found))) {
            take_addresses(transport, i, found);
        } else if (name->running && !transport->has_poller) {
            const uint64_t pause = (now - min_u64(now, name->lookup_at)) / 4;
            due = min_u64(due, now + min_u64(max_u64(pause, kLookupPollMin), kLookupPollMax));
        }
    }
    return due;
}

static void tell_left_out(const struct transport* transport) {
    const struct router_list* const list = &transport->routers;
    for (unsigned i = 0; transport->lookups != NULL && i < list->name_count; ++i) {
        if (!router_list_has_address(list, i)) {
            char label[ROUTER_LABEL_BYTES];
            identity_notify(&transport->core->identity,
                            PH_INVALID,
                            "the router %s is skipped: %s",
                            router_label(list->names[i].host, label),
                            list->names[i].running ? "the name server has not answered yet"
                                                   : gai_strerror(transport->lookups[i].error));
        }
    }
}

/* Names the hosts when all have failed to resolve for the first time. */
static void tell_unresolved(struct transport* transport) {
    const struct router_list* const list = &transport->routers;
    bool have_all_failed = list->entry_count == 0 && !transport->has_told_unresolved;
    for (unsigned i = 0; have_all_failed && i < list->name_count; ++i) {
        have_all_failed = transport->lookups[i].error != 0;
    }
    for (unsigned i = 0; have_all_failed && i < list->name_count; ++i) {
        char label[ROUTER_LABEL_BYTES];
        transport->has_told_unresolved = true;
        identity_notify(&transport->core->identity,
                        PH_INVALID,
                        "cannot resolve the router %s: %s",
                        router_label(list->names[i].host, label),
                        gai_strerror(transport->lookups[i].error));
    }
}

/* --- opening --- */

/* Whether any router in the list is an IPv6 address, or a host name that might resolve to one. */
static bool may_need_ipv6(const struct router_list* list) {
    bool needed = false;
    for (unsigned i = 0; i < list->name_count && !needed; ++i) {
        const struct lookup_result found = lookup_numeric(&list->names[i]);
        needed = found.count == 0 || family_of(found.addresses) == AF_INET6;
        free(found.addresses);
    }
    return needed;
}

/* Opens a UDP socket bound to an ephemeral port; an IPv6 socket is dual-stack. Returns -1 and sets
 * errno on failure. */
static int bound_socket(int family) {
    const struct socket_address any = socket_address_of(&(struct router_address){{0}}, family);
    const int no = 0;
    int fd = transport_socket(family);
    if (fd >= 0 &&
        ((family == AF_INET6 && setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof no) != 0) ||
         bind(fd, &any.any, any.bytes) != 0)) {
        const int error = errno;
        close_fd(&fd);
        errno = error;
    }
    return fd;
}

static bool watch_sockets(struct transport* transport) {
    const struct channel* const channel = transport->channel;
    struct gates* const gates = transport->gates;
    if (gates != NULL && gates->has_udp && !gates_watch_udp(gates, channel[0].fd)) {
        return false;
    }
    return !transport->has_poller ||
           (poller_add(&transport->poller, 0, transport_fd(transport)) &&
            (gates != NULL || poller_add(&transport->poller, 1, channel[1].fd)));
}

static bool open_sockets(struct transport* transport) {
    struct channel* const channel = transport->channel;
    channel[0].family = channel[1].family = AF_INET;
    transport->connected = transport->has_poller && transport->gates == NULL;
    if (transport->gates != NULL && !transport->gates->has_udp) {
        return true;
    }
    if (transport->connected) {
        channel[0].fd = transport_socket(AF_INET);
        channel[1].fd = transport_socket(AF_INET);
    } else {
        if (may_need_ipv6(&transport->routers) && (channel[0].fd = bound_socket(AF_INET6)) >= 0) {
            channel[0].family = AF_INET6;
        } else { /* IPv6 is not needed, or the system does not support it */
            channel[0].fd = bound_socket(AF_INET);
        }
        channel[1] = channel[0];
    }
    if (channel[0].fd < 0 || channel[1].fd < 0) {
        return false;
    }
    int granted = 0;
    getsockopt(channel[0].fd, SOL_SOCKET, SO_RCVBUF, &granted, &(socklen_t){sizeof granted});
    transport->buffer_bytes = (size_t)granted;
    return true;
}

/* Resolves the numeric hosts, and prepares lookups for the others. False: out of memory. */
static bool read_names(struct transport* transport) {
    struct router_list* const list = &transport->routers;
    bool needs_lookups = false;
    transport->lookups = calloc(list->name_count + 1, sizeof *transport->lookups);
    if (transport->lookups == NULL) {
        return false;
    }
    for (unsigned i = 0; i < list->name_count; ++i) {
        const struct lookup_result found = lookup_numeric(&list->names[i]);
        transport->lookups[i].poller = transport->has_poller ? &transport->poller : NULL;
        list->names[i].numeric = found.error == 0;
        if (list->names[i].numeric) {
            take_addresses(transport, i, found);
        }
        needs_lookups |= !router_list_has_address(list, i);
    }
    if (!needs_lookups) {
        free(transport->lookups);
        transport->lookups = NULL;
    }
    return true;
}

static void send_early(void* context) {
    struct transport* const transport = context;
    if (transport->routers.state == ROUTERS_READY) {
        transport_send(transport, now_us());
    }
}

static void close_descriptors(struct transport* transport) {
    while (transport->held_count != 0) {
        close_fd(&transport->held[--transport->held_count].fd);
    }
    close_fd(&transport->channel[0].fd);
    if (transport->connected) {
        close_fd(&transport->channel[1].fd);
    }
    if (transport->has_poller) {
        poller_close(&transport->poller);
    }
    transport->channel[1].fd = -1;
}

/* Closes all transports' sockets in a forked child. Open copies would hide the parent's death,
 * which the router detects by ICMP "port unreachable". */
static void close_in_child(void) {
    for (struct link* at; (at = list_take(&open_transports)) != NULL;) {
        struct transport* const transport = CONTAINER_OF(at, struct transport, in_process);
        transport->forked = true;
        if (transport->gates != NULL) {
            gates_abandon(transport->gates);
        }
        close_descriptors(transport);
    }
    lookups_forked();
    unlock_lists();
}

static void watch_forks(void) {
    pthread_atfork(lock_lists, unlock_lists, close_in_child);
}

bool transport_open(struct transport* transport,
                    ph_core* core,
                    const char* routers,
                    uint16_t port,
                    bool with_poller) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, watch_forks);
    const uint64_t now = now_us();
    *transport = (struct transport){.core = core,
                                    .has_poller = with_poller,
                                    .channel = {{.fd = -1}, {.fd = -1}},
                                    .moves = ~0U,
                                    .ipv6_bytes = core->deliveries.datagram_bytes,
                                    .empty_at = now};
    char host_name[256] = "";
    gethostname(host_name, sizeof host_name - 1);
    process_buffers_hold();
    if ((with_poller && !poller_open(&transport->poller)) ||
        !router_list_open(&transport->routers, core, routers, port, host_name, now) ||
        !gates_open(&transport->gates, &transport->routers, core) || !open_sockets(transport) ||
        !watch_sockets(transport) || !read_names(transport)) {
        const int error = errno;
        transport_close(transport);
        errno = error;
        return false;
    }
    /* Allow the larger UDP payload of IPv4 until the router's address family is known, because the
     * core's buffers cannot grow later. */
    if (!with_poller) {
        core->deliveries.datagram_bytes = core->deliveries.datagram_max += IPV4_SAVES;
    }
    core->out.offers_sharing = true;
    core->registration.reachability.suspended_us = suspended_us;
    core->out.drain = send_early;
    core->out.context = transport;
    lock_lists();
    list_append(&open_transports, &transport->in_process);
    unlock_lists();
    return true;
}

void transport_close(struct transport* transport) {
    if (transport->core == NULL) {
        return;
    }
    lock_lists();
    list_remove(&transport->in_process);
    unlock_lists();
    for (unsigned i = 0; transport->lookups != NULL && i < transport->routers.name_count; ++i) {
        lookup_leave(&transport->lookups[i]);
    }
    free(transport->lookups);
    transport->lookups = NULL;
    /* Close the poller only now that no lookup thread can wake it. */
    close_descriptors(transport);
    if (transport->gates != NULL) {
        gates_close(transport->gates);
        transport->gates = NULL;
    }
    router_list_close(&transport->routers);
    transport->core->out.drain = NULL;
    transport->core = NULL;
    process_buffers_release();
}

bool transport_open_with_core(struct transport* transport,
                              const char* routers,
                              const ph_options* options,
                              const ph_identity* identity,
                              const ph_key* key,
                              bool with_poller) {
    /* The core starts with one router; the real count is set once the names are resolved. */
    ph_core* const core = core_open(options, identity, key, NULL, 1, now_us());
    if (core == NULL) {
        errno = EINVAL;
        return false;
    }
    process_buffers_hold();
    if (!transport_open(
            transport, core, routers, options != NULL ? options->port : 0, with_poller)) {
        const int error = errno;
        ph_core_delete(core);
        process_buffers_release();
        errno = error;
        return false;
    }
    return true;
}

void transport_close_with_core(struct transport* transport) {
    ph_core* const core = transport->core;
    transport_close(transport);
    ph_core_delete(core);
    process_buffers_release();
}

/* --- work --- */

/* Runs the first lookups, and starts the registration once their results allow it. Returns when to
 * call again. */
static uint64_t start(struct transport* transport, uint64_t now) {
    const uint64_t poll_at = transport->lookups != NULL ? run_lookups(transport, now) : NEVER;
    tell_unresolved(transport);
    const uint64_t start_at = router_list_start(&transport->routers, transport->core, now);
    if (transport->routers.state == ROUTERS_READY && !transport->has_poller) {
        tell_left_out(transport);
    }
    return min_u64(poll_at, start_at);
}

uint64_t transport_work(struct transport* transport, uint64_t now) {
    ph_core* const core = transport->core;
    const uint64_t start_at =
        transport->routers.state == ROUTERS_PENDING ? start(transport, now) : NEVER;
    if (transport->routers.state != ROUTERS_READY) {
        return start_at;
    }
    uint64_t due = ph_core_due(core, now);
    transport_send(transport, now);
    /* Repeat while there is output: if a gate's connection fails in gates_work(), the core queues a
     * frame for its next router. */
    while (transport->gates != NULL) {
        const int before = hold_cancel();
        due = min_u64(due, gates_work(transport->gates, now));
        allow_cancel(before);
        if (core->out.used == 0 || core->out.blocked) {
            break;
        }
        transport_send(transport, now);
    }
    /* This must follow transport_send(): lookups change the router list, and transport_send() first
     * has to turn the router index that the core chose into an address. */
    if (transport->lookups != NULL) {
        due = min_u64(due, run_lookups(transport, now));
    }
    if (core->out.blocked && !(transport->connected && transport->awaits_room) &&
        !is_gate(&transport->channel[transport->joined].router)) {
        due = min_u64(due, now + kFullSocket);
    }
    /* transport_send() may have sent a heartbeat, whose retransmission timer is not in `due`. */
    return min_u64(due, core->registration.next_at);
}
