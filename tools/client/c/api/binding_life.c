/* SPDX-License-Identifier: BSD-3-Clause */
/* Opening and deleting the agent of a binding, and the functions that need no agent. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/binding.h"
#include "frames/ids.h"
#include "host/credentials.h"
#include "host/libcrypto.h"

/* Limit on messages in flight that have a ticket but no call waiting for their result (VERB_POST).
 * At the limit, has_room_for() applies backpressure, except to destinations
 * with few bytes in flight. */
enum { POSTS_MAX = 100000 };

static void keep_text(void* text, ph_error what, const char* cause) {
    (void)what;
    snprintf(text, BINDING_TEXT_BYTES, "%s", cause);
}

int ph_binding_identify(const char* libraries,
                        const char* key_file,
                        const char* secret_file,
                        ph_id* id,
                        ph_key* key,
                        char text[BINDING_TEXT_BYTES]) {
    const ph_identity identity = {key_file, secret_file, keep_text, text};
    bool has_key = false;
    if (libraries[0] != 0) {
        libcrypto_choose(libraries);
    }
    return credentials_open(&identity, id, key, &has_key) ? has_key : -1;
}

/* The binding's notify callback. The core calls it with the connection's lock held. */
static void queue_notice(void* context, ph_error what, const char* text) {
    struct binding* const binding = context;
    if (binding->failure != NULL) {
        if (what == PH_IDENTITY) {
            keep_text(binding->failure, what, text);
        }
        return;
    }
    const bool has_reason = what == PH_CONFLICT || strcmp(text, ph_error_text(what)) != 0;
    core_event(binding->connection.core,
               &(ph_event){.kind = EVENT_NOTICE,
                           .error = what,
                           .message = message_of_text("", text, has_reason ? strlen(text) : 0)});
}

/* The core may run on the background thread, which must not call into the application. The
 * application is therefore asked by an event, and the last known secret is used meanwhile. */
static size_t give_secret(void* context, char secret[PH_SECRET_MAX]) {
    struct binding* const binding = context;
    ph_core* const core = binding->connection.core;
    if (core != NULL && core->now >= binding->asks_secret_at &&
        core_event(core,
                   &(ph_event){.kind = EVENT_NOTICE,
                               .error = PH_PENDING,
                               .message = message_of_text("", "", 0)})) {
        binding->asks_secret_at = NEVER;
    }
    const size_t bytes = strlen(binding->secret);
    memcpy(secret, binding->secret, bytes);
    return bytes;
}

void ph_binding_set_secret(struct binding* binding, const char* secret) {
    /* Ends the cycle of registrations that an ever-changing secret would cause. */
    static const uint64_t kPauseAfterChange = 250 * MS;
    struct connection* const connection = &binding->connection;
    if (connection->transport.forked) {
        return;
    }
    pthread_mutex_lock(&connection->lock);
    ph_core* const core = connection->core;
    const bool has_changed = strcmp(secret, binding->secret) != 0;
    const uint64_t now = core->now = now_us();
    binding->asks_secret_at = has_changed ? now + kPauseAfterChange : 0;
    snprintf(binding->secret, sizeof binding->secret, "%s", secret);
    if (has_changed && !connection->closed && core->registration.state < PH_REFUSED &&
        core->registration.leave_by == 0) {
        registration_start(core, now);
        connection_flush(connection, now);
    }
    pthread_mutex_unlock(&connection->lock);
}

void ph_binding_open(const struct binding_settings* settings,
                     struct binding** made,
                     char text[BINDING_TEXT_BYTES]) {
    struct binding* const binding = calloc(1, sizeof *binding);
    if (binding == NULL) {
        return;
    }
    const ph_options options = {.id = *settings->id,
                                .name = settings->name,
                                .capabilities = settings->offers,
                                .lease_ms = settings->lease_ms,
                                .mtu = settings->mtu,
                                .spread = settings->spread};
    const ph_identity identity = {NULL, settings->secret_file, queue_notice, binding};
    binding->failure = text;
    binding->asks_secret_at = settings->renews_secret ? 0 : NEVER;
    if (settings->secret != NULL) {
        snprintf(binding->secret, sizeof binding->secret, "%s", settings->secret);
    }
    errno = 0;
    ph_core* const core = core_open(&options,
                                    &identity,
                                    settings->key,
                                    settings->secret != NULL ? give_secret : NULL,
                                    1,
                                    now_us());
    binding->failure = NULL;
    if (core == NULL) {
        const int error = errno == ENOMEM ? ENOMEM : EINVAL; /* only allocation sets errno */
        wipe(binding->secret, sizeof binding->secret);
        free(binding);
        errno = error;
        return;
    }
    core->for_binding = true;
    core->has_new_id = settings->has_new_id;
    core->inbox.messages_max = settings->messages_max;
    core->inbox.bytes_max = settings->bytes_max;
    core->inbox.handlers_max = settings->handlers_max != 0 ? settings->handlers_max : SIZE_MAX;
    ph_core_set_queue_timeout(core, queue_timeout_of(settings->queue_timeout));
    core->send_limits = (struct send_limits){.destination_bytes = SIZE_MAX, .receipts = POSTS_MAX};
    binding->make_bytes = settings->make_bytes;
    binding->connection.token = settings->token;
    binding->connection.wakes_for_messages = settings->wakes_for_messages;
    if (!connection_open(&binding->connection, core, settings->routers, settings->port)) {
        const int error = errno;
        ph_binding_delete(binding);
        errno = error;
        return;
    }
    *made = binding;
}

struct binding* ph_binding_delete(struct binding* binding) {
    static struct binding deleted = {.connection.transport.forked = true};
    if (binding->connection.transport.forked) {
        /* Do not free the binding: another thread may have been changing it during fork(). */
        return binding;
    }
    deleted.make_bytes = binding->make_bytes;
    process_buffers_hold();
    connection_delete(&binding->connection);
    stored_append(&binding->long_data, &binding->taken);
    for (ph_message* message; (message = stored_take(&binding->long_data)) != NULL;) {
        ph_free(message);
    }
    process_buffers_release();
    wipe(binding->secret, sizeof binding->secret);
    free(binding);
    return &deleted;
}

int ph_binding_descriptor(struct binding* binding) {
    return transport_fd(&binding->connection.transport);
}

int ph_binding_wait(struct binding* binding, double seconds) {
    return binding->connection.transport.forked ||
           connection_wait(&binding->connection, microseconds(seconds));
}

int ph_binding_watch_unattended(int watches) {
    return connection_watch_unattended(watches != 0);
}

uint64_t ph_binding_next_unattended(void) {
    return connection_next_unattended();
}

int ph_binding_address(const char* text, int strategy, ph_address* address) {
    if (strategy == -2) {
        *address = ph_to_agent(*(const ph_id*)text);
    } else {
        *address = strategy < 0 ? ph_to_all(text) : ph_to_any(text, (ph_strategy)strategy);
    }
    return address->addressing != TO_NOWHERE;
}

int ph_binding_offer_name(const char* text) {
    struct offer offer;
    return offer_from_text(&offer, text) ? (int)strlen(offer.name) : 0;
}

int ph_binding_matches(const char* pattern, const char* name) {
    return pattern_matches(pattern, name);
}

uint64_t ph_binding_conversation(const ph_id* secret, const char* name, size_t bytes) {
    return conversation_of(secret, name, bytes);
}
