/* SPDX-License-Identifier: BSD-3-Clause */
/* The application's calls that change its offers, drain the agent, or set its load. */
#include "protocol/calls/calls.h"
#include "protocol/registration/registration.h"

static ph_error prepare_change(ph_core* core) {
    if (core->ended || core->registration.asked == TYPE_DEREGISTER) {
        return PH_CLOSED;
    }
    core->offers.changes.has_tickets |= core->for_binding;
    return changes_prepare(&core->offers) ? PH_OK : PH_NO_MEMORY;
}

/* Records a change of the offers, which registration_due() will send. */
static ph_error queue_change(ph_core* core, const struct offer_change* change, uint64_t now) {
    core->now = now;
    changes_add(&core->offers.changes, change);
    return PH_OK;
}

ph_error ph_core_offer(ph_core* core, const char* capability, uint64_t now) {
    struct offer offer;
    const ph_error error =
        offer_or_subscription_from_text(&offer, capability) ? prepare_change(core) : PH_INVALID;
    if (error != PH_OK) {
        return error;
    }
    return offers_put(&core->offers, &offer)
               ? queue_change(core, &(struct offer_change){CHANGE_OFFER, offer}, now)
               : PH_NO_MEMORY;
}

static ph_error withdraw(ph_core* core, const char* capability, bool for_good, uint64_t now) {
    struct offers* const offers = &core->offers;
    struct offer offer;
    const ph_error error =
        offer_or_subscription_from_text(&offer, capability) ? prepare_change(core) : PH_INVALID;
    if (error != PH_OK) {
        return error;
    }
    struct offer* const held = offers_find(&offers->wanted, offer.name);
    if (held == NULL || !(offer.serves ? held->serves : held->subscribes)) {
        return PH_UNKNOWN_CAPABILITY;
    }
    if (held->serves && held->subscribes) {
        *(offer.serves ? &held->serves : &held->subscribes) = false;
        return queue_change(core, &(struct offer_change){CHANGE_OFFER, *held}, now);
    }
    if (!offers_withdraw(offers, &offer)) {
        return PH_NO_MEMORY;
    }
    if (for_good) {
        changes_forget_offer(core, offer.name);
    }
    return queue_change(core, &(struct offer_change){CHANGE_WITHDRAW, offer}, now);
}

ph_error ph_core_withdraw(ph_core* core, const char* capability, uint64_t now) {
    return withdraw(core, capability, false, now);
}

ph_error core_withdraw_for_good(ph_core* core, const char* capability, uint64_t now) {
    return withdraw(core, capability, true, now);
}

ph_error ph_core_drain(ph_core* core, uint64_t now) {
    const ph_error error = prepare_change(core);
    if (error != PH_OK) {
        return error;
    }
    core->offers.draining = core->backlog.needs_check = true;
    return queue_change(core, &(struct offer_change){.kind = CHANGE_FINAL}, now);
}

ph_error ph_core_hand_over(ph_core* core, uint64_t now) {
    const ph_error error = ph_core_drain(core, now);
    if (error == PH_OK && !core->handover.is_active) {
        core->handover.is_active = true;
        core->handover.begun_at = now;
    }
    return error;
}

ph_error ph_core_set_load(ph_core* core, unsigned per_mille, uint32_t queued) {
    if (per_mille > LOAD_MAX) {
        return PH_INVALID;
    }
    core->registration.schedule.had_work |=
        per_mille != core->offers.load || queued != core->offers.queued;
    core->offers.load_set = true;
    core->offers.load = (uint16_t)per_mille;
    core->offers.queued = queued;
    return PH_OK;
}
