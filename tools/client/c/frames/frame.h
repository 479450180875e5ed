/* SPDX-License-Identifier: BSD-3-Clause */
/* Wire constants, and helpers that read and write frames; see routing/wire-format.md. Times are in
 * microseconds unless their name says otherwise. */
#pragma once

#include <string.h>

/* Keeps posthaste.h from renaming ph_open() to ph_open_interruptible(): the library has both. */
#define PH_NO_INTERRUPTS
#include <posthaste.h>

#define MS UINT64_C(1000)
#define NEVER UINT64_MAX

enum {
    HEADER = 64,
    MESSAGE_MAX = 10 << 20,
    DATAGRAM_SMALL = 1232, /* UDP payload bytes that fit any IPv6 network */
    DATAGRAM_MIN = 548,    /* UDP payload bytes that fit any IPv4 network */
    MTU_MIN = 1280,
    MTU_MAX = 9216,
    FIRST_FRAGMENTS = 32, /* fragments that may be sent before the first ACK */
    /* How many fragments a sender may run ahead of the first one that the receiver lacks. A bitmap
     * with that many bits fits into an ACK. */
    FRAGMENTS_AHEAD = 8000,
    HEADERS_MAX = 16384,
};

enum { TYPE_MESSAGE = 1, TYPE_REGISTER = 16, TYPE_HEARTBEAT, TYPE_DEREGISTER, TYPE_QUERY };

enum { TYPE_QUERY_REPLY = 20, TYPE_ACK, TYPE_ERROR, TYPE_HELLO, TYPE_COOKIE };

enum { TYPE_STATS_REPORT = 29 };

enum { TO_AGENT, TO_ANY, TO_PUBSUB, TO_NOWHERE };

/* Bit of ph_address.addressing, set by ph_wait_for(): wait for a provider. Never on the wire. */
enum { WAITS = 0x40 };

/* The addressing bits that ph_with_priority() sets; never on the wire. */
enum { PRIORITY_SHIFT = 2, PRIORITY_BITS = 3 << PRIORITY_SHIFT };

/* For batches of messages to a capability. The first message is sent alone with TLV_LEAD, and the
 * router selects its provider. The batches then go to that provider with addressing TO_PROVIDER. */
enum { TO_PROVIDER = 0x80, TLV_LEAD = 60 };

enum { WANT_ERROR = 1, TRACE = 2, FRAGMENT = 16, PACKED = 32, ACKNOWLEDGE = 64, REPORT = 128 };

enum { EXTENDED = 256, REPEATED = 512, PROBE = 1024, HEADERS = 2048, PART = 32768 };

enum { ATTEMPT_SHIFT = 12, ATTEMPT_MAX = 7, ATTEMPT_BITS = ATTEMPT_MAX << ATTEMPT_SHIFT };

/* Flags of a register, heartbeat or stats report. OFFERS_SHARING: the agent supports several frames
 * in one datagram. ACCEPTS_PADDING: the router may pad datagrams beyond the usual limit. */
enum { OFFERS_SHARING = 512, ACCEPTS_PADDING = 2048 };

/* Flag of a register: the router must refuse it if another agent has the sender's UDP port. */
enum { NEW_SOCKET = 32768 };

/* The flags that every ACK frame has. PACKED and ACCEPTS_TRACED_BATCHES announce that its sender
 * accepts batches for its capabilities, and batches with a trace context. Clients of release 1.5.0
 * send such batches only after these flags. */
enum { ACCEPTS_TRACED_BATCHES = 16384 };

enum { ACK_FLAGS = REPORT | EXTENDED | PACKED | ACCEPTS_TRACED_BATCHES };

/* Values of frame->marks: the low four bits of header byte 6, beside the priority. */
enum {
    FOLLOWS = 1, /* the sender obeys a redirect that a router's policy has issued */
    /* In a reply: the provider could start another request at once. In a request: the caller
     * expects the provider to start it at once. */
    FREE_SLOT = 2,
    SHARED = 4, /* the frame is the first in a datagram that may have more frames or padding */
    /* In a request: the caller retransmits the request if the reply is lost. In a reply: the
     * provider retains the reply for that case. */
    ASKS_AGAIN = 8,
};

/* Flags of a router's errors and query replies.
 * UNREACHABLE: the destination is registered, but cannot be reached at present.
 * UNSETTLED: the router's tables may not have converged yet.
 * ID_TAKEN: another sender has registered the id.
 * FINAL: a policy or an access rule has refused the message. */
enum { UNREACHABLE = 512, UNSETTLED = 1024, ID_TAKEN = 2048, FINAL = 32768 };

/* Flag of a query reply: the provider list is complete, although the flag UNSETTLED says that the
 * router's tables may not have converged. */
enum { COMPLETE = 32768 };

/* Why a router may not know all providers of a name: the value of TLV_CAUSE in an error, and the
 * performative of a partial list. TABLE_FULL and RESTARTED last; the others pass in seconds. */
enum { TLV_CAUSE = 62, LAGGING = 3, TABLE_FULL, FAILING_OVER, RESTARTED, CAUSE_UNKNOWN = 255 };

/* Error codes that have no name in posthaste.h. */
#define MALFORMED ((ph_error)6)
#define RATE_LIMITED ((ph_error)8)
#define DRAINING ((ph_error)9)
#define OVERLOADED ((ph_error)10)
#define SUPERSEDED ((ph_error)13)
#define REDIRECT ((ph_error)15)

/* The codes from PH_NO_ANSWER on are the library's own, so no frame may carry them. */
static inline ph_error error_from_wire(uint8_t code) {
    return code < PH_NO_ANSWER ? (ph_error)code : MALFORMED;
}

/* The state of a message in an ACK entry; see "End-to-end ACKs" in routing/agent-protocol.md. */
enum { TAKEN = 1, HELD, PARTIAL, REFUSED, NOT_SEEN, READY, RETURNED };

/* The message id field of an ACK frame reports the provider's queue. It holds the id of the oldest
 * queued request from the ACK's recipient, NONE_QUEUED if none has waited long enough to be
 * reported, or QUEUE_NOT_TOLD if the ACK says nothing about the queue. */
enum { QUEUE_NOT_TOLD, NONE_QUEUED };

/* Flags of an ACK frame. IS_DRAINING: the provider is draining. HANDS_OVER: it passes its
 * conversations to other providers. */
enum { IS_DRAINING = 512, HANDS_OVER = 4096 };

/* An entry of an ACK frame has ACK_ENTRY_BYTES, and then details. For an accepted ordered message,
 * the details are RUN_BYTES long: the sequence id and the next sequence number. The entry's ACK
 * delay is in units of DELAY_UNIT microseconds. */
enum { ACK_ENTRY_BYTES = 22, RUN_BYTES = 8, DELAY_UNIT = 10 };

/* A probe with a payload of PROBE_BYTES asks a receiver about an earlier message, or cancels it.
 * The payload is the byte ASK or CANCEL, then that message's id. */
enum { ASK = 1, CANCEL, PROBE_BYTES = 9 };

/* Conversation id of the ping that a draining provider sends to its recent callers before it
 * deregisters. Other pings have 0. */
enum { CLOSING_PING = 1 };

/* Flags of a query for providers. ALL_STATES includes the unavailable ones. POSSIBLE_CHOICES lists
 * only those that the sticky strategy may have chosen for the conversation. With
 * ACCEPTS_PARTIAL, a router that may not know all providers lists those that it knows. BY_ID
 * asks for pages in id order, so that a change between two pages hides no other provider. */
enum { ALL_STATES = 1, ONLY_UNAVAILABLE = 4, POSSIBLE_CHOICES = 16 };

enum { ACCEPTS_PARTIAL = 32, BY_ID = 64 };

/* Performatives: the kind of a message, with the codes of the agent standard FIPA00069. */
enum { FAILURE = 0x07, INFORM = 0x08, PROXY = 0x0e, REQUEST = 0x13 };

enum { TLV_NAME = 1, TLV_FRAGMENT = 2, TLV_TRACE = 3, TLV_TAG = 4, TLV_ERROR = 5, TLV_ADDS = 42 };

/* The largest UDP payload in bytes; in the error too-large, and in the `ack` frame of a
 * register. */
enum { TLV_LIMIT = 9 };

enum { TLV_DRAINED = 58 }; /* in an `ack` frame: an operator has drained the agent */

/* TLVs in the errors of a router's policies. TLV_REJECTED: which records of a batch were dropped or
 * redirected. TLV_BEGIN_AGAIN, in the error overloaded: restart the fragmented message.
 * TLV_STANDING: the age of the policies in ms. */
enum { TLV_REJECTED = 12, TLV_BEGIN_AGAIN, TLV_STANDING };

/* The wait in ms before a retry; in the errors rate-limited and overloaded. */
enum { TLV_RETRY = 51 };

/* The age of a process in ms: in a `register`, in the error for a taken id, and in an ACK frame. */
enum { TLV_AGE = 52 };

/* In a REPEATED frame: the incarnation of the one process that may accept it nevertheless. */
enum { TLV_FOR_PROCESS = 78 };

enum { TLV_ORDER = 7, TLV_PART = 8, ORDER_BYTES = 12, PART_BYTES = 12, FRAGMENT_BYTES = 4 };

/* Maximum bytes of TLVs in a header: enough for the longest capability name, a trace context,
 * TLV_ORDER and TLV_FRAGMENT. */
enum { TLVS_MAX = 160 };

enum { NAME_MAX_BYTES = 100, PATTERN_MAX_BYTES = 200 };

/* Whether a router that sent this error code may accept the same frame a little later. The errors
 * are lifetime (5), unauthorised (7), rate-limited (8), draining (9) and overloaded (10). */
static inline bool is_transient(unsigned code) {
    return code == 5 || (code >= 7 && code <= 10);
}

static inline bool is_reply(uint8_t performative) {
    return performative == INFORM || performative == FAILURE;
}

/* Rounds the length of a header's TLVs up, since a header's length is a multiple of 16 bytes. */
static inline size_t padded(size_t tlv_bytes) {
    return (tlv_bytes + 15) / 16 * 16;
}

/* Returns now + wait, or NEVER if that would overflow. */
static inline uint64_t add_saturating(uint64_t now, uint64_t wait) {
    return wait < NEVER - now ? now + wait : NEVER;
}

static inline uint64_t min_u64(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

static inline uint64_t max_u64(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

/* Whether sequence number `first` comes before `second`, allowing for wrap-around (RFC 1982). */
static inline bool precedes(uint32_t first, uint32_t second) {
    return (uint32_t)(second - first - 1) < UINT32_MAX / 2;
}

static inline ph_address without_options(ph_address to) {
    to.addressing &= (uint8_t) ~(WAITS | PRIORITY_BITS);
    return to;
}

static inline unsigned addressing_in(const ph_address* to) {
    return to->addressing & ~(unsigned)PRIORITY_BITS;
}

/* Returns the address's priority as a ph_message_priority value, not as its two-bit code. */
static inline uint8_t priority_in(const ph_address* to) {
    static const uint8_t kByBits[] = {
        PH_MESSAGE_NORMAL, PH_MESSAGE_LOW, PH_MESSAGE_HIGH, PH_MESSAGE_CRITICAL};
    return kByBits[(to->addressing & PRIORITY_BITS) >> PRIORITY_SHIFT];
}

/* The two-bit code of a ph_message_priority in an address; 0 if it is normal or unknown. */
static inline unsigned priority_bits(unsigned priority) {
    return priority == PH_MESSAGE_LOW        ? 1
           : priority == PH_MESSAGE_HIGH     ? 2
           : priority == PH_MESSAGE_CRITICAL ? 3
                                             : 0;
}

static inline uint8_t higher_priority(uint8_t a, uint8_t b) {
    return a > b ? a : b;
}

/* Whether the address names both an agent and one of its capabilities. */
static inline bool is_for_offer(const ph_address* to) {
    return addressing_in(to) == TO_AGENT && to->capability[0] != 0;
}

/* A decoded frame. After frame_read(), `tlvs` and `data` point into the datagram. */
struct frame {
    ph_id to;
    ph_id from;
    uint64_t conversation;
    uint64_t number;
    uint32_t lifetime_ms;
    uint16_t flags;
    uint8_t type;
    uint8_t performative;
    uint8_t addressing;
    uint8_t priority; /* a ph_message_priority; 0 means normal */
    uint8_t marks;    /* FOLLOWS, FREE_SLOT and the other low bits of header byte 6 */
    const uint8_t* tlvs;
    size_t tlv_bytes;
    const uint8_t* data;
    size_t bytes;
};

static inline uint8_t frame_priority(const struct frame* frame) {
    return frame->priority != 0 ? frame->priority : (uint8_t)PH_MESSAGE_NORMAL;
}

static inline unsigned attempt_of(const struct frame* frame) {
    return frame->flags >> ATTEMPT_SHIFT & ATTEMPT_MAX;
}

/* --- frame.c --- */
/* The well-known id that addresses whichever router the agent is attached to. */
ph_id router_id(void);
bool frame_read(struct frame* frame, const uint8_t* datagram, size_t bytes);
/* Finds a TLV; returns its value, or NULL. */
const uint8_t* tlv_find(const uint8_t* tlvs, size_t bytes, uint8_t type, size_t* length);
/* The value of a TLV in the header or in the payload. Returns NULL if the TLV is missing, or if its
 * length is not `length`. */
const uint8_t* header_tlv(const struct frame* frame, uint8_t type, size_t length);
const uint8_t* payload_tlv(const struct frame* frame, uint8_t type, size_t length);
/* Whether the payload has a TLV of this type, with any length. */
bool has_tlv(const struct frame* frame, uint8_t type);
/* Writes the address's capability name as a TLV. Returns the TLV's length; 0 without a name. */
size_t write_name(const ph_address* to, uint8_t* tlvs);

static inline uint16_t read16(const uint8_t* at) {
    return (uint16_t)(at[0] << 8 | at[1]);
}

static inline uint32_t read32(const uint8_t* at) {
    return (uint32_t)read16(at) << 16 | read16(at + 2);
}

static inline uint64_t read64(const uint8_t* at) {
    uint64_t value;
    memcpy(&value, at, sizeof value);
    return __builtin_bswap64(value);
}

/* The header length plus the payload length that a frame states. Nothing is validated. */
static inline size_t datagram_length(const uint8_t* datagram) {
    return (size_t)(datagram[2] & 15) * 16 + read16(datagram + 10);
}

static inline uint8_t* write16(uint8_t* at, uint16_t value) {
    at[0] = (uint8_t)(value >> 8);
    at[1] = (uint8_t)value;
    return at + 2;
}

static inline uint8_t* write32(uint8_t* at, uint32_t value) {
    return write16(write16(at, (uint16_t)(value >> 16)), (uint16_t)value);
}

static inline uint8_t* write64(uint8_t* at, uint64_t value) {
    value = __builtin_bswap64(value);
    memcpy(at, &value, sizeof value);
    return at + 8;
}

/* Writes a header of `header` bytes: the fixed fields, and zeros in place of the TLVs. */
static inline void write_header(const struct frame* frame,
                                const ph_id* from,
                                size_t header,
                                uint8_t* at) {
    memset(at, 0, header);
    write16(at, 0x5048);
    at[2] = (uint8_t)(1 << 4 | header / 16);
    at[3] = frame->type;
    at[4] = frame->performative;
    at[5] = frame->addressing;
    at[6] = (uint8_t)(frame_priority(frame) << 4 | frame->marks);
    at[7] = 8; /* hop limit */
    write16(at + 8, frame->flags);
    write16(at + 10, (uint16_t)frame->bytes);
    write32(at + 12, frame->lifetime_ms);
    memcpy(at + 16, &frame->to, sizeof frame->to);
    memcpy(at + 32, from, sizeof *from);
    write64(at + 48, frame->conversation);
    write64(at + 56, frame->number);
}

/* Like memcpy(), but returns the end of the copy. `data` may be NULL if `bytes` is 0. */
static inline uint8_t* write_bytes(void* at, const void* data, size_t bytes) {
    return bytes != 0 ? (uint8_t*)memcpy(at, data, bytes) + bytes : at;
}

/* Writes the type and the length of a TLV; returns where its value goes. */
static inline uint8_t* begin_tlv(uint8_t* at, uint8_t type, size_t length) {
    at[0] = type;
    at[1] = (uint8_t)length;
    return at + 2;
}

/* Writes TLV_FRAGMENT with the fragment's index and the fragment count. Returns the TLV's end. */
static inline uint8_t* write_position(uint8_t* at, size_t index, size_t count) {
    at = begin_tlv(at, TLV_FRAGMENT, FRAGMENT_BYTES);
    return write16(write16(at, (uint16_t)index), (uint16_t)count);
}

/* The length of a text, but at most `limit`. */
static inline size_t text_length(const char* text, size_t limit) {
    size_t length = 0;
    while (length < limit && text[length] != 0) {
        ++length;
    }
    return length;
}

static inline bool same_id(const ph_id* a, const ph_id* b) {
    return memcmp(a, b, sizeof *a) == 0;
}

static inline uint64_t hash_id(const ph_id* id, uint64_t seed) {
    return ((read64(id->bytes) ^ seed) * UINT64_C(0x9e3779b97f4a7c15) ^ read64(id->bytes + 8)) *
           UINT64_C(0xd6e8feb86659fd93);
}

/* --- trace.c --- */
struct trace {
    bool present;
    uint8_t value[29]; /* the value of TLV_TRACE */
};

/* Parses a W3C traceparent. Returns false if it is malformed. NULL and "" mean no trace context. */
bool trace_from_text(struct trace* trace, const char* text);
/* Writes a W3C traceparent. Without a trace context, it writes "" and returns false. */
bool trace_to_text(const struct trace* trace, char text[PH_TRACEPARENT_BYTES]);
void trace_from_frame(struct trace* trace, const struct frame* frame);
uint32_t trace_digest(const struct trace* trace);

static inline bool same_trace(const struct trace* a, const struct trace* b) {
    return a->present == b->present &&
           (!a->present || memcmp(a->value, b->value, sizeof a->value) == 0);
}

static inline size_t trace_tlv_bytes(const struct trace* trace) {
    return trace->present ? 2 + sizeof trace->value : 0;
}

/* Writes the TLV; returns its length. */
static inline size_t write_trace(const struct trace* trace, uint8_t* tlvs) {
    if (trace->present) {
        memcpy(begin_tlv(tlvs, TLV_TRACE, sizeof trace->value), trace->value, sizeof trace->value);
    }
    return trace_tlv_bytes(trace);
}

/* Returns the frame flag TRACE if the trace context has the W3C flag "sampled", or else 0. */
static inline uint16_t trace_flag(const struct trace* trace) {
    return trace->present && (trace->value[sizeof trace->value - 1] & 1) != 0 ? TRACE : 0;
}

/* --- address.c --- */
/* A capability or a pattern that the agent registers. */
struct offer {
    ph_id id; /* the capability's id; nil for a pattern */
    bool pattern;
    /* At least one is set. An offer that only subscribes gets nothing but publications. */
    bool serves, subscribes;
    char name[PATTERN_MAX_BYTES + 1];
    uint16_t priority, weight;
    uint64_t accepted_at; /* when a router first accepted the offer; 0: not yet */
};

bool is_name(const char* name, size_t length);
/* Parses NAME[@PRIORITY][*WEIGHT] or a pattern. Returns false if the text is malformed. */
bool offer_from_text(struct offer* offer, const char* text);
/* The same, but also parses a subscription: +NAME or +PATTERN. */
bool offer_or_subscription_from_text(struct offer* offer, const char* text);

/* --- pattern.c --- */
/* Whether a name matches a pattern with the wildcards *, **, ? and [ ]. */
bool pattern_matches(const char* pattern, const char* name);

/* --- headers.c --- */
bool headers_are_valid(const ph_header* headers);
/* The bytes that application headers add to a payload, including the 2-byte field for their total
 * length; 0 without headers. */
size_t headers_bytes(const ph_header* headers);
void write_headers(const ph_header* headers, uint8_t* to);
/* Removes the application headers from the end of the message's data, and stores their length in
 * `header_bytes`. Returns false if they are malformed. */
bool split_headers(ph_message* message, size_t* header_bytes);

/* --- errors.c --- */
/* Reads a payload TLV in milliseconds, and stores it in microseconds. False if it is missing. */
bool time_in(const struct frame* frame, uint8_t type, uint64_t* time);
/* The datagram size limit in bytes that a too-large error states; DATAGRAM_SMALL if it has none. */
unsigned error_limit(const struct frame* frame);
/* The cause that an error or a partial list states; 0 if the frame is neither. */
uint8_t incomplete_cause(const struct frame* frame);
/* Explains a cause to people. */
const char* incomplete_text(uint8_t cause);
