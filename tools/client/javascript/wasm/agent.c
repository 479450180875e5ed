/* SPDX-License-Identifier: BSD-3-Clause */
/* Opens the agent, with the cryptography that JavaScript provides. */
#include "agent.h"

#include "frames/ids.h"

enum { MESSAGES_MAX = 100000, MESSAGE_BYTES_MAX = 256 << 20, POSTS_MAX = 100000 };

struct binding the_agent;

IMPORT(random) bool host_random(void*, void*, size_t);
IMPORT(sha256) bool host_sha256(void*, const void*, size_t, uint8_t*);
IMPORT(hmac) bool host_hmac(void*, const void*, size_t, const void*, size_t, uint8_t*);
IMPORT(sign) bool host_sign(void*, const ph_key*, const void*, size_t, uint8_t*);
IMPORT(x25519) bool host_x25519(void*, const uint8_t*, const uint8_t*, uint8_t*);
IMPORT(siphash) void host_siphash(void*, const uint8_t*, const void*, size_t, uint8_t*);
IMPORT(secret) size_t host_secret(void*, char*);
IMPORT(notify) void host_notify(void*, ph_error, const char*);
IMPORT(result) void* host_result(const void*, ptrdiff_t);

/* Without an id, and with a key that does not outlast the program, the id is a random one.
 * `offers` ends with NULL. Returns the id. NULL: failed, and host_notify() has got any cause. */
EXPORT(open)

const ph_id* agent_open(const char* routers,
                        uint16_t port,
                        bool spread,
                        const char* host_name,
                        const char* id,
                        const char* name,
                        const char* const* offers,
                        const ph_key* key,
                        bool key_lasts,
                        bool has_secret,
                        uint32_t lease_ms,
                        uint16_t mtu,
                        size_t handlers_max,
                        double queue_timeout_ms) {
    ph_options options = {
        .name = name, .capabilities = offers, .lease_ms = lease_ms, .mtu = mtu, .spread = spread};
    ph_host host = {
        .crypto = {host_random, host_sha256, host_hmac, host_sign, host_x25519, host_siphash, NULL},
        .notify = host_notify};
    if ((id[0] != 0 && !id_from_text(&options.id, id)) ||
        (!key_lasts && !identity_resolve_id(&(struct identity){.host = host}, &options.id))) {
        return NULL;
    }
    host.key = key;
    host.secret = has_secret ? host_secret : NULL;
    ph_core* const core = ph_core_new_with(&options, &host, 1, now_us());
    if (core == NULL) {
        return NULL;
    }
    core->for_binding = true;
    core->has_new_id = id[0] == 0 && !key_lasts;
    core->inbox.messages_max = MESSAGES_MAX;
    core->inbox.bytes_max = MESSAGE_BYTES_MAX;
    core->inbox.handlers_max = handlers_max;
    ph_core_set_queue_timeout(core, queue_timeout_of(queue_timeout_ms / 1000));
    core->send_limits = (struct send_limits){.destination_bytes = SIZE_MAX, .receipts = POSTS_MAX};
    the_agent.connection.core = core;
    core->registration.reachability.suspended_us = suspended_us;
    the_agent.make_bytes = host_result;
    return network_open(routers, port, host_name) ? &core->id : NULL;
}

EXPORT(binding) struct binding* agent_binding(void) {
    return &the_agent;
}

/* A bit for each account that has a message for the program, and the next bit for events. */
EXPORT(news) unsigned agent_news(void) {
    ph_core* const core = the_agent.connection.core;
    return (unsigned)inbox_has_next(core, FOR_HANDLERS) |
           (unsigned)inbox_has_next(core, FOR_RECEIVE) << FOR_RECEIVE |
           (unsigned)(core->events.first != NULL) << ACCOUNTS;
}

/* `strategy` -1: to all. Returns 0 if the text is no address, 1 for a capability, 2 for an id. */
EXPORT(address) int agent_address(const char* text, int strategy, ph_address* address) {
    ph_id id;
    if (id_from_text(&id, text)) {
        *address = ph_to_agent(id);
        return 2;
    }
    *address = strategy < 0 ? ph_to_all(text) : ph_to_any(text, (ph_strategy)strategy);
    return address->addressing != TO_NOWHERE;
}

/* The length of the name or pattern with which the text begins. 0: it is no offer. */
EXPORT(offerName) size_t agent_offer_name(const char* text) {
    struct offer offer;
    return offer_from_text(&offer, text) ? strlen(offer.name) : 0;
}

EXPORT(conversation) uint64_t agent_conversation(const char* name, size_t bytes) {
    return conversation_of(&the_agent.connection.core->conversation_secret, name, bytes);
}
