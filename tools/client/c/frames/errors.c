/* SPDX-License-Identifier: BSD-3-Clause */
/* The meaning of error codes, and TLVs in a router's responses. */
#include "frames/frame.h"

bool time_in(const struct frame* frame, uint8_t type, uint64_t* time) {
    const uint8_t* const value = payload_tlv(frame, type, 4);
    *time = value != NULL ? read32(value) * MS : 0;
    return value != NULL;
}

unsigned error_limit(const struct frame* frame) {
    const uint8_t* const value = payload_tlv(frame, TLV_LIMIT, 2);
    return value != NULL ? read16(value) : DATAGRAM_SMALL;
}

uint8_t incomplete_cause(const struct frame* frame) {
    const uint8_t* const value = frame->type == TYPE_ERROR ? payload_tlv(frame, TLV_CAUSE, 1)
                                 : (frame->flags & UNREACHABLE) != 0 ? &frame->performative
                                                                     : NULL;
    return value == NULL ? 0 : *value != 0 ? *value : CAUSE_UNKNOWN;
}

const char* incomplete_text(uint8_t cause) {
    static const char* const kCauses[] = {
        "",
        "the router is starting, and may not know all providers yet",
        "another router does not respond, and may have providers",
        "the router lags behind the registrations at other routers",
        ("a table of the router is full, and may lack providers; "
         "`posthastectl check` names the limit to raise"),
        "providers have lost their router, and may not have registered again yet",
        "the router has restarted, and does not know its earlier providers"};
    return cause < sizeof kCauses / sizeof *kCauses ? kCauses[cause] : ph_error_text(PH_INCOMPLETE);
}

bool ph_may_have_arrived(ph_error error) {
    return error == PH_OK || error == PH_NO_ANSWER || error == PH_FAILED || error == PH_CLOSED ||
           error == PH_INTERRUPTED || error == PH_GONE || error == PH_PENDING ||
           error == PH_LIMITED_NO_ANSWER || error == PH_REVOKED || error == PH_INCOMPLETE_SEARCH;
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
        "out of memory",
        "invalid address, or one that cannot be acknowledged",
        "id in use",
        "the key file, the secret file or the id cannot be used",
        "interrupted by a signal",
        "the agent belongs to the parent process; open one after fork",
        "the destination has exited or restarted; the message may have arrived",
        "not delivered before the timeout",
        "not supported",
        "cancelled by the caller",
        "no message available yet",
        "rate limited; the message may have arrived",
        "forbidden, after the request had arrived",
        "the connection to the gate is refused",
        "the router may not know all providers",
        "the router may not know all providers; the message may have arrived"};
    if ((unsigned)error < sizeof kCodes / sizeof *kCodes) {
        return kCodes[error];
    }
    const unsigned own = (unsigned)error - PH_NO_ANSWER;
    return own < sizeof kOwn / sizeof *kOwn ? kOwn[own] : "unknown error";
}
