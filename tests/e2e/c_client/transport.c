/* SPDX-License-Identifier: BSD-3-Clause */
/* A transport without a poller, as bindings use it, for test_c_transport.py. It is no part of the
 * API, so this program is linked with the library's objects. */
#include "tools/client/c/host/transport.h"

#include <netdb.h>
#include <poll.h>

#include "tests/e2e/c_client/name_server.h"

enum { CROWD = 50 };

struct client {
    ph_core* core;
    struct transport transport;
};

static void print_notice(void* context, ph_error what, const char* text) {
    if (context == NULL && what == PH_INVALID) {
        puts(text);
    }
}

static void open_client(struct client* client) {
    client->core = ph_core_new_as(NULL, &(ph_identity){.notify = print_notice}, 1, now_us());
    CHECK(transport_open(&client->transport, client->core, routers, options.port, false));
}

static void close_client(struct client* client) {
    transport_close(&client->transport);
    ph_core_delete(client->core);
}

static ph_event next_event(struct client* client) {
    struct pollfd ready = {.fd = transport_fd(&client->transport), .events = POLLIN};
    for (uint64_t now = now_us();; now = transport_read(&client->transport)) {
        const uint64_t due = transport_work(&client->transport, now);
        ph_event event;
        if (ph_core_event(client->core, &event)) {
            return event;
        }
        CHECK(ready.fd == transport_fd(&client->transport) && due != NEVER);
        poll(&ready, 1, (int)((max_u64(due, now) - now + MS - 1) / MS));
    }
}

/* Prints what it has dropped before each message. A message of one byte ends it. */
static void receives(void) {
    struct client client;
    open_client(&client);
    for (size_t bytes = 0; bytes != 1;) {
        const ph_event event = next_event(&client);
        if (event.kind == PH_MESSAGE) {
            printf("foreign %d malformed %d, at most %u bytes\n",
                   (int)client.transport.foreign,
                   (int)client.transport.malformed,
                   client.core->deliveries.datagram_bytes);
            bytes = event.message->bytes;
            ph_free(event.message);
        }
    }
    close_client(&client);
}

static void no_address(void) {
    struct client client;
    open_client(&client);
    const ph_event event = next_event(&client);
    CHECK(event.kind == PH_STATE && event.state == PH_REFUSED && event.error == PH_INVALID);
    CHECK(client.transport.lookup_error == EAI_NONAME);
    close_client(&client);
}

static void crowd(void) {
    static struct client clients[CROWD];
    for (int i = 0; i < CROWD; ++i) {
        open_client(&clients[i]);
        transport_work(&clients[i].transport, now_us());
        CHECK(transport_fd(&clients[i].transport) == transport_fd(&clients[0].transport) + i);
    }
    puts("all wait");
    for (int i = 0; i < CROWD; ++i) {
        CHECK(next_event(&clients[i]).state == PH_REGISTERED);
        close_client(&clients[i]);
    }
}

/* Its messages fill the socket for longer than the test lasts. */
static void floods(void) {
    static const char kData[1000];
    const ph_address to = ph_to(PEER);
    struct client client;
    open_client(&client);
    CHECK(next_event(&client).state == PH_REGISTERED);
    for (int i = 0; i < 10000; ++i) {
        CHECK(ph_core_send(client.core, &to, kData, sizeof kData, PH_UNACKNOWLEDGED, now_us()) ==
              PH_OK);
    }
    const ph_event event = next_event(&client);
    CHECK(event.kind == PH_MESSAGE && client.core->out.blocked);
    ph_free(event.message);
    close_client(&client);
}

int main(int count, char** words) {
    CHECK(count == 4);
    RUN(words, receives);
    RUN(words, no_address);
    RUN(words, crowd);
    RUN(words, floods);
    return 0;
}
