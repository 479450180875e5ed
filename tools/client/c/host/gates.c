/* SPDX-License-Identifier: BSD-3-Clause */
#include "host/gates.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "host/system.h"

enum { QUEUED_MAX = 32 << 10, READY_MAX = 8 };

/* --- opening and closing --- */

/* Parses the gate URL in name->host, and replaces `name` by the host and port to connect to: the
 * gate's or its HTTP proxy's. An invalid URL gets a dummy address, so that its first connection
 * attempt reports the error. Returns false if out of memory. */
static bool read_url(struct gates* gates, struct router_name* name, struct gate_url* url) {
    if (!gate_url_read(url, name->host)) {
        return false;
    }
    if (url->fault == NULL && gates->set < 0) {
        url->fault = "this library supports gates only on Linux";
    }
    const struct host_and_port first = url->fault != NULL ? (struct host_and_port){"0.0.0.0", 1}
                                       : url->proxy.host != NULL ? url->proxy
                                                                 : url->gate;
    name->host = first.host;
    name->port = first.port;
    return true;
}

bool gates_open(struct gates** made, struct router_list* list, ph_core* core) {
    unsigned count = 0;
    for (unsigned i = 0; i < list->name_count; ++i) {
        count += is_gate_url(list->names[i].host);
    }
    struct gates* const gates = *made = count != 0 ? calloc(1, sizeof *gates) : NULL;
    if (gates == NULL) {
        return count == 0;
    }
    *gates = (struct gates){.set = system_set_open(), .core = core, .list = list};
    gates->has_udp = count < list->name_count || gates->set < 0;
    bool is_done = (gates->set >= 0 || !SYSTEM_LINUX) &&
                   (gates->urls = calloc(list->name_count, sizeof *gates->urls)) != NULL;
    for (unsigned i = 0; is_done && i < list->name_count; ++i) {
        is_done =
            !is_gate_url(list->names[i].host) || read_url(gates, &list->names[i], &gates->urls[i]);
    }
    return is_done;
}

bool gates_watch_udp(struct gates* gates, int fd) {
    return system_set_change(gates->set, fd, 0, POLLIN, NULL);
}

void gates_mark(const struct gates* gates, unsigned name, struct router_address* address) {
    if (gates->urls[name].texts != NULL) {
        write16(address->bytes + ADDRESS_GATE_AT, (uint16_t)(name + 1));
    }
}

/* Closes the connection. Removes the socket from the epoll set explicitly: close() would not do so
 * while a forked child still holds a copy of the descriptor. */
static void hang_up(struct gates* gates, struct gate* gate) {
    struct websocket* const socket = &gate->dial.socket;
    if (gate->dial.step == DIAL_OPEN) {
        websocket_close(
            socket, socket->tcp.end == STREAM_OPEN ? CLOSE_NORMAL : CLOSE_RECONNECTING, "");
        tcp_finish(&socket->tcp);
    }
    if (gate->events != 0) {
        tcp_flush(&socket->tcp);
        (void)system_set_change(gates->set, socket->tcp.fd, gate->events, 0, gate);
    }
    gate->events = 0;
    dial_close(&gate->dial);
}

void gates_close(struct gates* gates) {
    for (struct gate* gate; (gate = gates->first) != NULL; free(gate)) {
        gates->first = gate->next;
        hang_up(gates, gate);
    }
    for (unsigned i = 0; gates->urls != NULL && i < gates->list->name_count; ++i) {
        gate_url_free(&gates->urls[i]);
    }
    close_fd(&gates->set);
    free(gates->urls);
    free(gates);
}

void gates_abandon(struct gates* gates) {
    for (struct gate* gate = gates->first; gate != NULL; gate = gate->next) {
        if (gate->dial.step != DIAL_NONE) {
            close_fd(&gate->dial.socket.tcp.fd);
        }
    }
    close_fd(&gates->set);
}

/* --- one connection --- */

/* Returns the gate's index in the router list, or UINT_MAX if its address has left the list. */
static unsigned router_of(const struct gates* gates, const struct gate* gate) {
    for (unsigned i = 0; i < gates->core->registration.routers; ++i) {
        if (memcmp(router_list_address(gates->list, i), &gate->address, sizeof gate->address) ==
            0) {
            return i;
        }
    }
    return UINT_MAX;
}

/* Finds or creates the gate for an address. Returns NULL if out of memory. */
static struct gate* gate_at(struct gates* gates, const struct router_address* address) {
    struct gate* gate = gates->first;
    while (gate != NULL && memcmp(&gate->address, address, sizeof *address) != 0) {
        gate = gate->next;
    }
    if (gate == NULL && (gate = calloc(1, sizeof *gate)) != NULL) {
        gate->address = *address;
        gate->url = &gates->urls[read16(address->bytes + ADDRESS_GATE_AT) - 1];
        gate->next = gates->first;
        gates->first = gate;
    }
    return gate;
}

/* Sends the gate's queued bytes, and updates the socket's events in the epoll set. If the stream
 * has failed, gates_work() closes it later. */
static void settle(struct gates* gates, struct gate* gate) {
    struct tcp_stream* const stream = &gate->dial.socket.tcp;
    tcp_flush(stream);
    const short events =
        gate->dial.step == DIAL_TCP || tcp_queued(stream) != 0 ? POLLIN | POLLOUT : POLLIN;
    if (events != gate->events && stream->end == STREAM_OPEN) {
        if (system_set_change(gates->set, stream->fd, gate->events, events, gate)) {
            gate->events = events;
        } else {
            tcp_end(stream, STREAM_LOST, "%s", strerror(errno));
        }
    }
}

void gates_send(struct gates* gates,
                const struct router_address* to,
                const uint8_t* frames,
                size_t bytes,
                uint64_t now) {
    struct gate* const gate = gate_at(gates, to);
    if (gate == NULL) {
        return;
    }
    for (size_t at = 0; at < bytes; at += datagram_length(frames + at)) {
        redial_note_frame(&gate->redial, frames + at, now);
    }
    if (gate->dial.step == DIAL_OPEN) {
        websocket_send(&gate->dial.socket, frames, bytes);
        settle(gates, gate);
    }
}

bool gates_are_full(struct gates* gates, const struct router_address* to) {
    const struct gate* const gate = gate_at(gates, to);
    return gate != NULL && gate->dial.step == DIAL_OPEN &&
           tcp_queued(&gate->dial.socket.tcp) > QUEUED_MAX;
}

/* --- reading --- */

static void give_to_core(void* context, uint8_t* frames, size_t bytes) {
    struct gates* const gates = context;
    const uint64_t now = now_us();
    for (size_t at = 0, each = 0; at < bytes; at += each) {
        each = datagram_length(frames + at);
        gates->malformed += !ph_core_input(gates->core, frames + at, each, now);
        ++gates->frames;
    }
}

static void serve(struct gates* gates, struct gate* gate, uint8_t* buffer, size_t size) {
    struct websocket* const socket = &gate->dial.socket;
    tcp_begin_round(&socket->tcp);
    if (gate->dial.step != DIAL_OPEN) {
        dial_advance(&gate->dial, gate->url);
        if (gate->dial.step == DIAL_OPEN) {
            ++gates->frames;
            gates->core->now = now_us();
            redial_opened(&gate->redial, gates->core, router_of(gates, gate));
        }
    }
    if (gate->dial.step == DIAL_OPEN) {
        websocket_receive(socket, buffer, size, give_to_core, gates);
    }
    if (socket->tcp.has_heard) {
        socket->tcp.has_heard = false;
        redial_heard(&gate->redial);
    }
    settle(gates, gate);
    gates->frames += socket->tcp.end != STREAM_OPEN;
}

bool gates_read(struct gates* gates, uint8_t* buffer, size_t size) {
    struct gate* const first = gates->first;
    const bool is_alone = !gates->has_udp && first != NULL && first->next == NULL;
    void* ready[READY_MAX] = {first};
    const unsigned count = is_alone ? first->events != 0 /* a lone socket needs no epoll_wait() */
                                    : system_set_ready(gates->set, ready);
    bool has_datagrams = gates->set < 0;
    gates->frames = gates->malformed = 0;
    for (unsigned i = 0; i < count; ++i) {
        if (ready[i] != NULL) {
            serve(gates, ready[i], buffer, size);
        }
        has_datagrams |= ready[i] == NULL;
    }
    return has_datagrams;
}

/* --- time --- */

static void take_end(struct gates* gates, struct gate* gate, unsigned router) {
    const struct tcp_stream* const stream = &gate->dial.socket.tcp;
    const enum redial_failure failure = stream->end != STREAM_LOST    ? GATE_REFUSES
                                        : gate->dial.step == DIAL_TCP ? GATE_ABSENT
                                        : gate->dial.is_busy          ? GATE_BUSY
                                                                      : GATE_UNCLEAR;
    char cause[400];
    snprintf(cause, sizeof cause, "%.200s: %s", gate->url->shown, stream->cause);
    hang_up(gates, gate);
    redial_ended(&gate->redial, gates->core, router, failure, cause);
}

/* Does what redial_next() asks for this gate: connect, ping, give up or close. Returns false if
 * there is nothing to do now. */
static bool take_step(struct gates* gates, struct gate* gate, uint64_t* due) {
    struct websocket* const socket = &gate->dial.socket;
    const unsigned router = router_of(gates, gate);
    if (gate->dial.step != DIAL_NONE && socket->tcp.end != STREAM_OPEN) {
        take_end(gates, gate, router);
    }
    const enum redial_step step = redial_next(&gate->redial, gates->core, router, due);
    if (step == REDIAL_CONNECT) {
        dial_begin(&gate->dial, gate->url, &gate->address);
        settle(gates, gate);
    } else if (step == REDIAL_PING) {
        websocket_ping(socket);
        settle(gates, gate);
    } else if (step == REDIAL_GIVE_UP) {
        tcp_end(&socket->tcp, STREAM_LOST, "it does not answer");
    } else if (step == REDIAL_CLOSE) {
        hang_up(gates, gate);
    }
    return step != REDIAL_WAIT;
}

uint64_t gates_work(struct gates* gates, uint64_t now) {
    uint64_t due = NEVER;
    gates->core->now = now;
    for (struct gate **at = &gates->first, *gate; (gate = *at) != NULL;) {
        while (take_step(gates, gate, &due)) {
        }
        if (gate->dial.step == DIAL_NONE && router_of(gates, gate) == UINT_MAX) {
            *at = gate->next;
            free(gate);
        } else {
            at = &gate->next;
        }
    }
    return due;
}
