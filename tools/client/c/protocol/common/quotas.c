/* SPDX-License-Identifier: BSD-3-Clause */
/* Divides each resource limit (such as inbox space, handlers or reply bytes) among the tenants that
 * use it, and a tenant's quota among its senders. Any sender may use the first 15/16 of a limit.
 * The last sixteenth is reserved for senders below their quota, so the sender that holds the most
 * is the first to wait. */
#include <stdlib.h>

#include "protocol/common/common.h"

enum {
    RESERVE = 16,
    /* A sender may use 1/FLOOR of its quota even if the total exceeds the limit. Other senders may
     * have filled the limit with messages that this agent has already ACKed, and so cannot drop. */
    FLOOR = 64,
};

static void tenant_open(struct tenant* tenant) {
    for (unsigned account = 0; account < ACCOUNTS; ++account) {
        list_clear(&tenant->round_robin[account].members);
    }
}

void quotas_open(struct quotas* all) {
    tenant_open(&all->unknown);
    list_clear(&all->tenants);
    list_clear(&all->unasked);
}

void sender_open(struct quotas* all, struct sender* sender) {
    sender->tenant = &all->unknown;
    list_clear(&sender->awaiting_reply);
    list_clear(&sender->owed);
    list_clear(&sender->unacked);
    for (unsigned account = 0; account < ACCOUNTS; ++account) {
        list_clear(&sender->queue.jobs[account]);
    }
}

bool sender_is_idle(const struct sender* sender) {
    size_t held = sender->jobs;
    for (unsigned kind = 0; kind < RESOURCES; ++kind) {
        held |= sender->held[kind];
    }
    return held == 0;
}

void sender_close(struct sender* sender) {
    struct tenant* const tenant = sender->tenant;
    list_remove(&sender->unasked);
    list_remove(&sender->calling);
    if (is_listed(&tenant->link) && --tenant->senders == 0) {
        list_remove(&tenant->link);
        free(tenant);
    }
}

void quota_take(ph_core* core, struct sender* sender, unsigned kind, size_t amount) {
    struct quotas* const all = &core->quotas;
    struct sums* const tenant = &sender->tenant->sums;
    if (sender->held[kind] == 0 && amount != 0) {
        all->sums.holders[kind] += tenant->holders[kind]++ == 0 ? 1 : 0;
    }
    if (sender->tenant == &all->unknown && !is_listed(&sender->unasked)) {
        list_append(&all->unasked, &sender->unasked);
    }
    sender->held[kind] += amount;
    tenant->held[kind] += amount;
    all->sums.held[kind] += amount;
}

void quota_return(ph_core* core, struct sender* sender, unsigned kind, size_t amount) {
    struct sums* const all = &core->quotas.sums;
    struct sums* const tenant = &sender->tenant->sums;
    assert(sender->held[kind] >= amount);
    sender->held[kind] -= amount;
    tenant->held[kind] -= amount;
    all->held[kind] -= amount;
    if (sender->held[kind] == 0 && amount != 0) {
        all->holders[kind] -= --tenant->holders[kind] == 0 ? 1 : 0;
    }
}

bool quota_has_room(
    ph_core* core, const struct sender* sender, unsigned kind, size_t amount, size_t limit) {
    const struct sums* const all = &core->quotas.sums;
    const struct sums* const tenant = &sender->tenant->sums;
    const size_t held = sender->held[kind], total = all->held[kind], mark = limit - limit / RESERVE;
    core->quotas.contended |= held != total;
    if (total + amount <= mark) {
        return true;
    }
    const size_t tenants = all->holders[kind] + (tenant->held[kind] == 0 ? 1 : 0);
    const size_t quota = mark / tenants / (tenant->holders[kind] + (held == 0 ? 1 : 0));
    const size_t tenant_quota = (limit - limit / RESERVE / 2) / tenants;
    /* The total can exceed the limit if several fragmented messages were admitted together. A
     * bystander is still admitted up to twice the limit: a tenant that holds little or, with a
     * single tenant, a new sender while only one other sender holds anything. */
    const bool is_bystander = tenants > 1 ? tenant->held[kind] < limit / RESERVE / tenants
                                          : held == 0 && tenant->holders[kind] == 1;
    return ((is_bystander ? total / 2 : total) < limit && held < quota &&
            tenant->held[kind] < tenant_quota) ||
           held + amount <= max_u64(quota / FLOOR, 1);
}

bool quota_exceeds(const struct sender* one, const struct sender* other, unsigned kind, size_t by) {
    return one->tenant != other->tenant
               ? one->tenant->sums.held[kind] >= other->tenant->sums.held[kind] + by
               : one->held[kind] >= other->held[kind] + by;
}

/* Finds or creates the tenant with this name. NULL: no memory. */
static struct tenant* tenant_get(struct quotas* all, const char* name, size_t bytes) {
    for (struct link* at = all->tenants.next; at != &all->tenants; at = at->next) {
        struct tenant* const tenant = CONTAINER_OF(at, struct tenant, link);
        if (tenant->name[bytes] == 0 && (bytes == 0 || memcmp(tenant->name, name, bytes) == 0)) {
            return tenant;
        }
    }
    struct tenant* const tenant = calloc(1, sizeof *tenant);
    if (tenant != NULL) {
        tenant_open(tenant);
        write_bytes(tenant->name, name, bytes);
        list_append(&all->tenants, &tenant->link);
    }
    return tenant;
}

void sender_join(ph_core* core, struct sender* sender, const char* name, size_t bytes) {
    assert(bytes < PH_TENANT_BYTES && sender->tenant == &core->quotas.unknown);
    struct tenant* const tenant = tenant_get(&core->quotas, name, bytes);
    if (tenant == NULL) {
        return;
    }
    size_t held[RESOURCES];
    for (unsigned kind = 0; kind < RESOURCES; ++kind) {
        held[kind] = sender->held[kind];
        quota_return(core, sender, kind, held[kind]);
    }
    list_remove(&sender->unasked);
    sender->tenant = tenant;
    ++tenant->senders;
    for (unsigned kind = 0; kind < RESOURCES; ++kind) {
        quota_take(core, sender, kind, held[kind]);
    }
}
