/* SPDX-License-Identifier: BSD-3-Clause */
/* Starts the delivery of a reply, or of one of its parts. */
#include "protocol/common/common.h"
#include "protocol/deliveries/deliveries.h"
#include "protocol/transport/transport.h"

struct delivery* reply_new(ph_core* core,
                           const struct key* request,
                           struct job* job,
                           struct draft reply) {
    const ph_address to = ph_to_agent(request->from);
    reply.to = &to;
    reply.conversation = request->conversation;
    reply.number = reply.role == ROLE_REPLY ? request->number : next_ticket(core);
    reply.flags = reply.role == ROLE_REPLY ? 0 : PART;
    if (job != NULL) {
        reply.job = job;
        reply.trace = job->trace;
        reply.priority = job->priority;
        reply.sequence = job->sequence;
        reply.deadline = job->deadline;
    }
    if (reply.deadline == NEVER || reply.deadline == 0) {
        set_timeout(&reply, 0, core->now);
    }
    return delivery_new(&reply);
}

ph_error reply_delivery_start(ph_core* core, struct delivery* reply) {
    if (reply == NULL) {
        return PH_NO_MEMORY;
    }
    struct job* const job = reply->job;
    const size_t bytes = reply->bytes + reply->header_bytes;
    if (!delivery_start(core, reply)) {
        return PH_NO_MEMORY;
    }
    reply_bytes_take(core, &reply->origin->sender, job, reply_weight(bytes));
    if (reply->role == ROLE_REPLY_PART) {
        ++job->parts;
        job->part_bytes += bytes;
    }
    return PH_OK;
}
