/* SPDX-License-Identifier: BSD-3-Clause */
/* Reads and writes signals: the control messages with which callers and providers move queued
 * requests. A signal is a header TLV, so content policies do not take it for application data. */
#include "protocol/common/common.h"
#include "protocol/pool/pool.h"
#include "protocol/transport/transport.h"

enum { TLV_SIGNAL = 61, SIGNAL_BYTES = 21 };

bool signal_read(const struct frame* frame, struct signal* signal) {
    const uint8_t* const at =
        frame->tlv_bytes != 0 ? header_tlv(frame, TLV_SIGNAL, SIGNAL_BYTES) : NULL;
    if (at != NULL) {
        *signal = (struct signal){at[0], read64(at + 1), read64(at + 9), read32(at + 17)};
    }
    return at != NULL;
}

static size_t write_signal(const struct signal* signal, uint8_t* tlv) {
    uint8_t* const at = begin_tlv(tlv, TLV_SIGNAL, SIGNAL_BYTES);
    at[0] = signal->kind;
    write32(write64(write64(at + 1, signal->conversation), signal->number), signal->value);
    return 2 + SIGNAL_BYTES;
}

void signal_probe(ph_core* core,
                  const struct delivery* request,
                  const ph_id* agent,
                  const struct signal* signal) {
    uint8_t tlvs[TLVS_MAX];
    const size_t name_bytes = write_name(&request->to, tlvs);
    const struct frame frame = {.to = agent != NULL ? *agent : request->to.id,
                                .conversation = signal->conversation,
                                .number = random_id(core),
                                .flags = ACKNOWLEDGE | EXTENDED | PROBE,
                                .type = TYPE_MESSAGE,
                                .performative = INFORM,
                                .addressing = agent != NULL ? TO_AGENT : request->to.addressing,
                                .priority = request->priority,
                                .tlvs = tlvs,
                                .tlv_bytes = name_bytes + write_signal(signal, tlvs + name_bytes)};
    output_frame(core, &frame);
}

void signal_respond(ph_core* core,
                    struct sender* caller,
                    uint8_t priority,
                    const struct signal* signal) {
    uint8_t tlv[2 + SIGNAL_BYTES];
    struct frame frame = ack_frame_for(core, path_of(caller), priority);
    frame.tlvs = tlv;
    frame.tlv_bytes = write_signal(signal, tlv);
    output_frame(core, &frame);
}
