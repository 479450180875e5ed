/* SPDX-License-Identifier: BSD-3-Clause */
#include "tests/sim/simulator/programs/plain_sends.h"

#include "tools/client/c/protocol/calls/calls.h"
#include "tools/client/c/protocol/common/common.h"

void __real_plain_failed(ph_core* core, const struct delivery* delivery, ph_error error);

void __wrap_plain_failed(ph_core* core, const struct delivery* delivery, ph_error error) {
    core->for_binding = true;
    __real_plain_failed(core, delivery, error);
    core->for_binding = false;
}

ph_error send_with_timeout(ph_core* core,
                           const ph_address* to,
                           const void* data,
                           size_t bytes,
                           const ph_context* context,
                           ph_flags flags,
                           uint64_t timeout,
                           uint64_t now) {
    const struct call call = call_of(context, timeout);
    struct outgoing message = outgoing_of(to, data, bytes, flags);
    return send_start(core, &message, &call, now);
}

bool is_loss(const ph_event* event) {
    return event->kind == EVENT_LOST;
}
