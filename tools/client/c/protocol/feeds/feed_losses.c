/* SPDX-License-Identifier: BSD-3-Clause */
/* Tells a publisher that routers have kept its messages from subscribers. */
#include "protocol/common/common.h"
#include "protocol/feeds/feeds.h"
#include "protocol/transport/transport.h"

static const uint64_t kTellAgain = 60000 * MS; /* between notices about the losses of one feed */

void losses_tell_binding(ph_core* core, const struct feed* feed, ph_error error) {
    ph_message* const name = message_of_text(feed->to.capability, NULL, 0);
    core_event(core, &(ph_event){.kind = EVENT_UNSENT, .error = error, .message = name});
}

/* Fails the next flush, and tells a program that never flushes. `text` follows the feed's name. */
static void report_loss(ph_core* core, struct feed* feed, ph_error error, const char* text) {
    core->feeds.failure = core->feeds.failure != PH_OK ? core->feeds.failure : error;
    deliveries_lost(core, 1, error);
    if (core->now < feed->tells_at) {
        return;
    }
    feed->tells_at = core->now + kTellAgain;
    if (core->for_binding) {
        losses_tell_binding(core, feed, error);
    } else {
        identity_warn(&core->identity, error, "%s %s", feed->to.capability, text);
    }
}

void losses_left_out(ph_core* core, struct feed* feed, uint64_t number) {
    if (number >= feed->left_out_below) {
        feed->left_out_below = number + 1;
        report_loss(core,
                    feed,
                    PH_TOO_LARGE,
                    "has more subscribers than a router's fan-out limit; see posthastectl check");
    }
}

void losses_rejected(ph_core* core, struct feed* feed, enum rejection rejection) {
    const char* const text = "has only subscribers that reject this tenant; see their accept_from";
    if (rejection == REJECTED_FOREIGN_NAME && feed->rejected_frames < feed->listed_frames) {
        report_loss(core, feed, PH_FORBIDDEN, text);
    } else if (feed->rejected_frames == 0) {
        identity_warn(&core->identity, PH_FORBIDDEN, "%s %s", feed->to.capability, text);
    }
    feed->rejected_frames = max_u64(feed->listed_frames, 1);
    feed->had_subscribers = true; /* an idle feed stays, so that it is logged only once */
}
