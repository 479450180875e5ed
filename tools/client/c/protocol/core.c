/* SPDX-License-Identifier: BSD-3-Clause */
/* The protocol of an agent without sockets. */
#include <stdlib.h>
#include <unistd.h>

#include "protocol/internal.h"

enum { MTU_MIN = 1280, MTU_MAX = 9216, IP_UDP = 48 };

/* --- life --- */

uint64_t random_id(ph_core* core) {
    const unsigned size = sizeof core->random / sizeof *core->random;
    if (core->random_left == 0) {
        if (getentropy(core->random, sizeof core->random) != 0) {
            return ++core->own; /* a very early boot; it is unique all the same */
        }
        core->random_left = size;
    }
    return core->random[--core->random_left];
}

uint64_t jitter(ph_core* core, uint64_t time) {
    return time - time * (random_id(core) % 256) / 1024;
}

uint64_t share_of(ph_core* core, uint64_t time) {
    return time * (random_id(core) % 1024) / 1024;
}

static bool set_options(ph_core* core, const ph_options* options) {
    struct registration* const r = &core->registration;
    if (options->name != NULL && (r->name = strdup(options->name)) == NULL) {
        return false;
    }
    r->lease_ms = options->lease_ms;
    return offers_open(&core->offers, options->capabilities);
}

ph_core* ph_core_new(const ph_options* options, unsigned routers, uint64_t now) {
    return ph_core_new_as(options, NULL, routers, now);
}

ph_core* ph_core_new_as(const ph_options* options,
                        const ph_identity* identity,
                        unsigned routers,
                        uint64_t now) {
    return core_new(options, identity, NULL, routers, now);
}

ph_core* core_new(const ph_options* options,
                  const ph_identity* identity,
                  const ph_key* key,
                  unsigned routers,
                  uint64_t now) {
    static const ph_options kDefaults;
    static const ph_identity kNewKey;
    ph_core* const core = calloc(1, sizeof *core);
    if (core == NULL) {
        return NULL;
    }
    options = options != NULL ? options : &kDefaults;
    const unsigned mtu = options->mtu != 0 ? options->mtu : 1500;
    core->id = options->id;
    core->own = random_id(core);
    core->number = random_id(core);
    core->seed = random_id(core);
    core->incarnation = (uint32_t)(random_id(core) % UINT32_MAX) + 1;
    core->now = now;
    pace_open(&core->registration.pace);
    list_clear(&core->searches);
    list_clear(&core->stream_list);
    paths_open(&core->deliveries);
    arrivals_open(&core->arrivals);
    feeds_open(core);
    core->deliveries.datagram_bytes = mtu - IP_UDP;
    core->registration.routers = routers != 0 ? routers : 1;
    core->registration.conversation = random_id(core);
    if (mtu < MTU_MIN || mtu > MTU_MAX || !set_options(core, options) ||
        !identity_open(&core->identity, identity != NULL ? identity : &kNewKey, key, &core->id)) {
        ph_core_delete(core);
        return NULL;
    }
    registration_start(core, now);
    return core;
}

void ph_core_delete(ph_core* core) {
    core_ended(core);
    deliveries_close(core);
    arrivals_close(core);
    streams_close(core);
    ph_event event;
    while (ph_core_event(core, &event)) {
        ph_free(event.message);
    }
    free(core->registration.name);
    offers_close(&core->offers);
    free(core->out.bytes);
    identity_close(&core->identity);
    free(core);
}

void core_ended(ph_core* core) {
    core->ended = true;
    packs_due(core, NEVER, core->now); /* so that packed messages fail like the others */
    reports_flush(core, core->now);
    deliveries_end(core);
    feeds_end(core, core->now);
    queries_due(core, NEVER);
    offers_settled(core, PH_CLOSED);
}

ph_id ph_core_id(const ph_core* core) {
    return core->id;
}

unsigned ph_core_router(const ph_core* core) {
    return core->registration.router;
}

size_t ph_core_unreported(const ph_core* core) {
    return core->deliveries.bytes + core->deliveries.packed_bytes + core->feeds.queued +
           core->feeds.unsettled;
}

ph_error ph_core_failure(ph_core* core) {
    const ph_error failure = core->failure;
    core->failure = core->deliveries.lost_error = PH_OK;
    core->deliveries.lost = 0;
    return failure;
}

/* --- events --- */

bool core_event(ph_core* core, const ph_event* event) {
    struct queued* const queued = malloc(sizeof *queued);
    if (queued == NULL) {
        ph_free(event->message);
        return false;
    }
    *queued = (struct queued){.event = *event};
    if (core->first_event == NULL) {
        core->first_event = queued;
    } else {
        core->last_event->next = queued;
    }
    core->last_event = queued;
    return true;
}

bool ph_core_event(ph_core* core, ph_event* event) {
    struct queued* const queued = core->first_event;
    if (queued == NULL) {
        *event = (ph_event){.kind = PH_MESSAGE};
        while ((event->message = stored_take(&core->messages)) != NULL) {
            core->inbox_bytes -= inbox_room(event->message);
            if (ph_core_deadline(event->message) > core->now) {
                return true;
            }
            ph_free(event->message);
        }
        return false;
    }
    core->first_event = queued->next;
    *event = queued->event;
    free(queued);
    return true;
}

struct block* block_new(unsigned messages, size_t bytes) {
    struct block* const block =
        memory_take(sizeof *block + messages * sizeof *block->stored + bytes);
    if (block != NULL) {
        atomic_init(&block->messages, messages);
        block->tally = NULL;
        block->job = NULL;
        block->header_bytes = 0;
        block->missed = 0;
        block->capability[0] = 0;
    }
    return block;
}

uint8_t* block_data(struct block* block) {
    return (uint8_t*)(block->stored + atomic_load_explicit(&block->messages, memory_order_relaxed));
}

void block_name(struct block* block, const char* capability) {
    memcpy(block->capability, capability, strlen(capability) + 1);
}

ph_message* message_in(struct block* block,
                       unsigned index,
                       const struct frame* frame,
                       const uint8_t* data,
                       size_t bytes) {
    struct stored* const stored = &block->stored[index];
    stored->next = NULL;
    stored->block = block;
    if (index == 0) {
        trace_from_frame(&block->trace, frame);
    }
    stored->message = (ph_message){.from = frame->from,
                                   .to = frame->to,
                                   .conversation = frame->conversation,
                                   .number = frame->number,
                                   .performative = frame->performative,
                                   .bytes = bytes,
                                   .data = data};
    return &stored->message;
}

void ph_free(ph_message* message) {
    if (message != NULL) {
        struct block* const block = block_of(message);
        if (atomic_fetch_sub_explicit(&block->messages, 1, memory_order_acq_rel) == 1) {
            tally_release(block->tally);
            job_release(block->job);
            memory_return(block);
        }
    }
}

bool ph_wants_reply(const ph_message* message) {
    return message->performative == REQUEST;
}

const char* ph_capability(const ph_message* message) {
    return block_of(message)->capability;
}

ph_error message_error(const ph_address* to, size_t bytes) {
    const bool has_strategy =
        (to->addressing & 15) == TO_ANY && to->addressing >> 4 <= PH_LEAST_LOADED;
    if (to->addressing > TO_ALL && !has_strategy) {
        return PH_INVALID;
    }
    return bytes > MESSAGE_MAX ? PH_TOO_LARGE : PH_OK;
}

/* --- datagrams and time --- */

bool ph_core_input(ph_core* core, const void* datagram, size_t bytes, uint64_t now) {
    return ph_core_input_late(core, datagram, bytes, now, now);
}

static void take_message(ph_core* core, const struct frame* frame, uint64_t came_at, uint64_t now) {
    core->registration.pace.stirred = true;
    if (is_of_feed(frame) && (frame->flags & REPORT) != 0) {
        repairs_report(core, frame, came_at, now);
        return;
    }
    if (is_of_feed(frame) && subscriptions_frame(core, frame, now)) {
        return;
    }
    struct path* const peer = path_get(core, &frame->from);
    if (peer == NULL) {
        return;
    }
    peer->basic = (frame->flags & EXTENDED) == 0;
    peer->incarnation = peer->basic ? 0 : peer->incarnation;
    peer->gone = false;
    peer->unpacks |= !peer->basic || ((frame->flags & (PACKED | ACKNOWLEDGE | REPORT)) != 0 &&
                                      same_id(&frame->to, &core->id));
    size_t bytes = 0;
    if (frame->tlv_bytes != 0 && !peer->flow.has_led) {
        peer->flow.has_led = tlv_find(frame->tlvs, frame->tlv_bytes, TLV_LEAD, &bytes) != NULL;
    }
    if ((frame->flags & REPORT) != 0) {
        reports_frame(core, frame, peer, now);
    } else if (!datagrams_frame(core, frame)) {
        arrivals_frame(core, frame, came_at, now);
    }
}

bool ph_core_input_late(
    ph_core* core, const void* datagram, size_t bytes, uint64_t came_at, uint64_t now) {
    struct frame frame;
    core->now = now;
    if (!frame_read(&frame, datagram, bytes)) {
        return false;
    }
    if (frame.type != TYPE_MESSAGE) {
        if ((frame.type == TYPE_QUERY_REPLY || frame.type == TYPE_ERROR) &&
            query_answer(core, &frame, now)) {
            return true;
        }
        if (frame.type != TYPE_ACK && frame.type != TYPE_ERROR && frame.type != TYPE_COOKIE) {
            return frame.type == TYPE_QUERY_REPLY; /* its query has ended */
        }
        if (frame.type == TYPE_ERROR && frame.performative == PH_CONFLICT &&
            same_id(&frame.to, &core->id)) {
            registration_conflict(core, &frame, now);
        } else if (frame.conversation == core->registration.conversation) {
            registration_answer(core, &frame, now);
        } else if (frame.type == TYPE_ERROR) {
            repairs_error(core, &frame, now);
            errors_frame(core, &frame, now);
            datagrams_error(core, &frame, now);
            if (frame.performative == PH_UNAUTHORISED && (frame.flags & FINAL) == 0) {
                registration_check(core, now); /* perhaps the router has started anew */
            } else if ((frame.flags & UNSETTLED) != 0) {
                registration_doubt(core, now);
            }
        }
        return true;
    }
    take_message(core, &frame, came_at, now);
    return true;
}

uint64_t ph_core_due(ph_core* core, uint64_t now) {
    core->now = now;
    uint64_t next = packs_due(core, now, now);
    core->registration.pace.stirred |=
        !list_is_empty(&core->deliveries.open) || core->queries != NULL;
    next = earlier(next, registration_due(core, now));
    next = earlier(next, arrivals_due(core, now));
    queries_due(core, now); /* those that end may start probes, and deliveries may start queries */
    next = earlier(next, deliveries_due(core, now));
    searches_due(core, now);
    next = earlier(next, earlier(feeds_due(core, now), subscriptions_due(core, now)));
    return earlier(next, queries_due(core, now));
}

bool ph_may_have_arrived(ph_error error) {
    return error == PH_OK || error == PH_NO_ANSWER || error == PH_FAILED || error == PH_CLOSED ||
           error == PH_INTERRUPTED || error == PH_GONE || error == PH_PENDING ||
           error == PH_LIMITED_NO_ANSWER;
}

const char* ph_error_text(ph_error error) {
    static const char* const kCodes[] = {"no error",
                                         "unknown agent",
                                         "unknown capability",
                                         "no available provider",
                                         "hop limit",
                                         "lifetime",
                                         "malformed",
                                         "unauthorised",
                                         "rate limited",
                                         "draining",
                                         "overloaded",
                                         "too large",
                                         "bad version",
                                         "superseded",
                                         "conflict",
                                         "redirected",
                                         "forbidden"};
    static const char* const kOwn[] = {
        "no answer",
        "the other agent failed",
        "closed",
        "system error",
        "no memory",
        "invalid address, or one that cannot be acknowledged",
        "id in use",
        "the key file, the secret file or the id cannot be used",
        "interrupted by a signal",
        "the agent belongs to the parent process; open one after fork",
        "the destination has ended or restarted; the message may have arrived",
        "not delivered before the timeout",
        "the provider's client is too old for this",
        "the caller waits no longer",
        "nothing has come yet",
        "rate limited; the message may have arrived"};
    if ((unsigned)error < sizeof kCodes / sizeof *kCodes) {
        return kCodes[error];
    }
    const unsigned own = (unsigned)error - PH_NO_ANSWER;
    return own < sizeof kOwn / sizeof *kOwn ? kOwn[own] : "unknown error";
}
