/* SPDX-License-Identifier: BSD-3-Clause */
/* Starts the delivery of an answer, or of a part of one. */
#include "protocol/common/common.h"
#include "protocol/deliveries/deliveries.h"
#include "protocol/transport/transport.h"

ph_error answer_start(ph_core* core,
                      const struct key* request,
                      struct job* job,
                      struct delivery* answer) {
    if (answer == NULL) {
        return PH_NO_MEMORY;
    }
    const bool last = answer->role == AN_ANSWER;
    const size_t bytes = answer->bytes + answer->header_bytes;
    answer->conversation = request->conversation;
    answer->number = last ? request->number : next_ticket(core);
    answer->flags |= last ? 0 : PART;
    answer->job = job_hold(job);
    answer->trace = job != NULL ? job->trace : answer->trace;
    answer->priority = job != NULL ? job->priority : answer->priority;
    answer->sequence = job != NULL ? job->sequence : NULL;
    answer->deadline = job != NULL ? job->deadline : answer->deadline;
    if (answer->deadline == NEVER || answer->deadline == 0) {
        answer->patience = PATIENCE_MS * MS;
        answer->deadline = core->now + answer->patience;
    }
    if (!delivery_start(core, answer)) {
        return PH_NO_MEMORY;
    }
    answer_take(core, &answer->origin->sender, job, answer_weight(bytes));
    if (!last) {
        ++job->parts;
        job->part_bytes += bytes;
    }
    return PH_OK;
}
