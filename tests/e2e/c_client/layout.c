/* SPDX-License-Identifier: BSD-3-Clause */
/* Prints the sizes, offsets and constants that programs of the earlier release have compiled in. */
#include <posthaste.h>
#include <stdio.h>

#define VALUE(name) printf("%s %zu\n", #name, (size_t)(name))
#define MEMBER(type, member) \
    (VALUE(offsetof(type, member)), VALUE(sizeof(__typeof__(((type*)0)->member))))

int main(void) {
    VALUE(sizeof(ph_id)), VALUE(sizeof(ph_address)), VALUE(sizeof(ph_options));
    VALUE(sizeof(ph_identity)), VALUE(sizeof(ph_message)), VALUE(sizeof(ph_event));
    MEMBER(ph_address, id), MEMBER(ph_address, addressing), MEMBER(ph_address, capability);
    MEMBER(ph_options, id), MEMBER(ph_options, name), MEMBER(ph_options, capabilities);
    MEMBER(ph_options, lease_ms), MEMBER(ph_options, port), MEMBER(ph_options, mtu);
    MEMBER(ph_identity, key_file), MEMBER(ph_identity, secret_file);
    MEMBER(ph_identity, notify), MEMBER(ph_identity, context);
    MEMBER(ph_message, from), MEMBER(ph_message, to), MEMBER(ph_message, conversation);
    MEMBER(ph_message, number), MEMBER(ph_message, performative);
    MEMBER(ph_message, bytes), MEMBER(ph_message, data);
    MEMBER(ph_event, kind), MEMBER(ph_event, error), MEMBER(ph_event, ticket);
    MEMBER(ph_event, state), MEMBER(ph_event, message);
    VALUE(PH_OK), VALUE(PH_UNKNOWN_AGENT), VALUE(PH_UNKNOWN_CAPABILITY), VALUE(PH_NO_PROVIDER);
    VALUE(PH_UNAUTHORISED), VALUE(PH_TOO_LARGE), VALUE(PH_CONFLICT), VALUE(PH_NO_ANSWER);
    VALUE(PH_FAILED), VALUE(PH_CLOSED), VALUE(PH_SYSTEM), VALUE(PH_NO_MEMORY), VALUE(PH_INVALID);
    VALUE(PH_ID_IN_USE), VALUE(PH_IDENTITY), VALUE(PH_TRACEPARENT_BYTES);
    VALUE(PH_ONCE), VALUE(PH_ACKNOWLEDGE), VALUE(PH_MESSAGE), VALUE(PH_ANSWER), VALUE(PH_STATE);
    VALUE(PH_NEW), VALUE(PH_REGISTERED), VALUE(PH_LOST), VALUE(PH_REFUSED), VALUE(PH_TAKEN);
    VALUE(PH_ENDED);
    return 0;
}
