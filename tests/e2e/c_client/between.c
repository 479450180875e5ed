/* SPDX-License-Identifier: BSD-3-Clause */
/* An agent between two ends of posthaste-link, for test_link_trust.py. It answers for a name at
 * one router, and passes the caller's datagrams on to a provider at another.
 *
 * Arguments: NAME, ROUTER and KEY towards the caller, ROUTER and KEY towards the provider, and the
 * provider's KEY. */
#include <poll.h>
#include <posthaste.h>
#include <stdio.h>
#include <time.h>

struct side {
    ph_sockets* sockets;
    ph_id peer;
};

static struct side sides[2]; /* towards the caller, and towards the provider */

static uint64_t now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_nsec / 1000;
}

static void pass_on(void* other_side, const ph_datagram* datagram) {
    const struct side* const to = other_side;
    ph_datagram copy = *datagram;
    copy.peer = to->peer;
    ph_core_send_datagram(ph_sockets_core(to->sockets), &copy, now());
}

/* Answers as a provider that runs under its listed id. tools/link/README.md has the format. */
static void introduce(ph_core* core, const ph_message* request) {
    const struct {
        char prefix[18]; /* its terminator is the rejection code 0 */
        ph_id process, service, host;
        uint8_t certificate_lengths[4], priority[2];
        ph_id server;
    } answer = {.prefix = "posthaste-link/2!",
                .process = ph_core_id(core),
                .service = ph_core_id(core),
                .priority = {0, 50}};

    ph_core_reply(core, request, &answer, sizeof answer, false, now());
}

static void work(struct side* side) {
    ph_core* const core = ph_sockets_core(side->sockets);
    ph_sockets_read(side->sockets);
    ph_sockets_work(side->sockets);
    for (ph_event event; ph_core_event(core, &event); ph_free(event.message)) {
        if (event.kind == PH_MESSAGE) {
            side->peer = event.message->from;
            introduce(core, event.message);
        } else if (event.kind == PH_STATE && event.state == PH_REGISTERED) {
            fputs("registered\n", stderr);
        }
    }
}

int main(int count, char** words) {
    ph_key provider;
    if (count != 7 || !ph_key_open(&(ph_identity){.key_file = words[6]}, &provider)) {
        return 2;
    }
    sides[1].peer = ph_key_id(provider.public_key);
    const char* const offers[] = {words[1], NULL};
    struct pollfd watched[2];
    for (size_t at = 0; at < 2; ++at) {
        sides[at].sockets = ph_sockets_open(words[2 + 2 * at],
                                            &(ph_options){.capabilities = offers + at},
                                            &(ph_identity){.key_file = words[3 + 2 * at]},
                                            NULL);
        if (sides[at].sockets == NULL) {
            return 1;
        }
        const ph_datagram_receiver receiver = {.datagram = pass_on, .context = &sides[1 - at]};
        ph_core_receive_datagrams(ph_sockets_core(sides[at].sockets), &receiver);
        watched[at] = (struct pollfd){.fd = ph_sockets_fd(sides[at].sockets), .events = POLLIN};
    }
    while (poll(watched, 2, 10) >= 0) {
        work(&sides[0]);
        work(&sides[1]);
    }
    return 1;
}
