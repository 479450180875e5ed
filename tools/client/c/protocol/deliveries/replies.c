/* SPDX-License-Identifier: BSD-3-Clause */
/* Starts the delivery of a reply, or of one of its parts. */
#include "protocol/common/common.h"
#include "protocol/deliveries/deliveries.h"
#include "protocol/transport/transport.h"

ph_error reply_delivery_start(ph_core* core,
                              const struct key* request,
                              struct job* job,
                              struct delivery* reply) {
    if (reply == NULL) {
        return PH_NO_MEMORY;
    }
    const bool last = reply->role == ROLE_REPLY;
    const size_t bytes = reply->bytes + reply->header_bytes;
    reply->conversation = request->conversation;
    reply->number = last ? request->number : next_ticket(core);
    reply->flags |= last ? 0 : PART;
    reply->job = job_hold(job);
    reply->trace = job != NULL ? job->trace : reply->trace;
    reply->priority = job != NULL ? job->priority : reply->priority;
    reply->sequence = job != NULL ? job->sequence : NULL;
    reply->deadline = job != NULL ? job->deadline : reply->deadline;
    if (reply->deadline == NEVER || reply->deadline == 0) {
        reply->idle_timeout = IDLE_TIMEOUT_MS * MS;
        reply->deadline = core->now + reply->idle_timeout;
    }
    if (!delivery_start(core, reply)) {
        return PH_NO_MEMORY;
    }
    reply_bytes_take(core, &reply->origin->sender, job, reply_weight(bytes));
    if (!last) {
        ++job->parts;
        job->part_bytes += bytes;
    }
    return PH_OK;
}
