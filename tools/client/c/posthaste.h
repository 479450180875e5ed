/* SPDX-License-Identifier: BSD-3-Clause */
/* Agents for the Posthaste message router.
 *
 *     ph_agent *agent = ph_open("192.0.2.1", NULL);
 *     ph_message *answer;
 *     if (ph_request(agent, ph_to("greet/hello"), "Ada", 3, 2000, &answer) == PH_OK) {
 *         printf("%.*s\n", (int)answer->bytes, (const char *)answer->data);
 *         ph_free(answer);
 *     }
 *     ph_close(agent);
 *
 * This header declares the whole API. ph_agent has a socket and a thread, and may be used by
 * several threads. ph_core, below, is the protocol alone, for applications with their own sockets
 * and event loop. ph_sockets adds the sockets to a ph_core; only name lookups use a thread.
 *
 * Signals. The library's threads block all signals. If a handler without SA_RESTART runs in a
 * thread that waits in a call, the call returns PH_INTERRUPTED or NULL, and errno is EINTR. With
 * SA_RESTART the call resumes, even if it has a timeout. ph_end() and ph_close() always resume.
 *
 * Fork. An agent belongs to the process that opened it. In a child, calls return PH_FORKED at once,
 * and ph_receive() returns NULL with ESHUTDOWN. ph_close() there does not affect the parent. A
 * child may open agents of its own. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif
#pragma GCC visibility push(default)

/* The version of the loaded library, as MAJOR.MINOR.PATCH. */
const char* ph_version(void);

/* 1 to 16 are the error codes of the wire format. */
typedef enum ph_error {
    PH_OK = 0,
    PH_UNKNOWN_AGENT = 1,
    PH_UNKNOWN_CAPABILITY = 2,
    PH_NO_PROVIDER = 3,
    PH_UNAUTHORISED = 7, /* a content policy dropped this message; others are unaffected */
    PH_RATE_LIMITED = 8, /* rate-limited until the timeout; no application received it */
    PH_TOO_LARGE = 11,
    PH_CONFLICT = 14,   /* another process claims this id, or the router has one at this port */
    PH_FORBIDDEN = 16,  /* the receiver's tenant does not accept this agent's tenant */
    PH_NO_ANSWER = 100, /* no response before the timeout; the message may have arrived */
    PH_FAILED = 101,    /* the other agent replied with an error; the reply has its text */
    PH_CLOSED = 102,    /* the agent is closed, or another process has registered its id */
    PH_SYSTEM = 103,    /* a system call failed: see errno */
    PH_NO_MEMORY = 104,
    PH_INVALID = 105,       /* no address, or one that does not support this operation */
    PH_ID_IN_USE = 106,     /* a live agent with another key holds this id */
    PH_IDENTITY = 107,      /* the key file, the secret file or the id cannot be used */
    PH_INTERRUPTED = 108,   /* a signal interrupted the call; a request may have arrived */
    PH_FORKED = 109,        /* the agent was opened before fork(), by the parent */
    PH_GONE = 110,          /* the destination exited or restarted; the message may have arrived */
    PH_NOT_DELIVERED = 111, /* timed out, and no application has received the message */
    PH_UNSUPPORTED = 112,   /* reserved; no call returns it */
    PH_CANCELLED = 113,     /* the caller has stopped waiting for the reply */
    PH_PENDING = 114,       /* the next part of a reply has not arrived yet */
    PH_LIMITED_NO_ANSWER = 115, /* rate-limited until timeout; the message may have arrived */
    PH_REVOKED = 116,           /* a changed access rule has ended a request that had arrived */
    PH_GATE_REFUSED = 117,      /* no connection to a WebSocket gate, e.g. a bad certificate */
    PH_INCOMPLETE = 118,        /* the router may not know all providers; nothing was delivered */
    PH_INCOMPLETE_SEARCH = 119  /* the same, but one of them may have the message */
} ph_error;

/* Returns false if no application has received the message, so that a retry is safe. */
bool ph_may_have_arrived(ph_error error);
const char* ph_error_text(ph_error error); /* the error's name, in English */

typedef struct ph_id {
    uint8_t bytes[16];
} ph_id;

/* Where a message goes: to one agent by its id, or to providers of a capability. */
typedef struct ph_address {
    ph_id id;
    uint8_t addressing;
    char capability[101];
} ph_address;

/* Addresses an agent by its UUID, or a capability by its name. If the text is neither, calls with
 * the address return PH_INVALID. */
ph_address ph_to(const char* agent_or_capability);
ph_address ph_to_agent(ph_id agent);
/* Pub/sub: addresses all subscribers and providers of a name. See ph_publish(), or send with
 * PH_ONCE.
 *
 * Each provider is a subscriber. A publisher's messages to one capability arrive once and in order,
 * and lost messages are retransmitted. A slow or paused subscriber catches up from the publisher's
 * 16 MiB history. When the history is full, the publisher blocks. After 2 s it stops waiting for a
 * subscriber that is silent or delays the others, and that subscriber may miss messages.
 * ph_missed() counts these messages and those that a policy drops, but not those published before
 * the agent subscribed. */
ph_address ph_to_all(const char* capability);

/* How routers choose among the providers of a capability. */
typedef enum ph_strategy {
    PH_STICKY,      /* one provider per conversation; the default */
    PH_PRIORITY,    /* the provider with the highest priority */
    PH_WEIGHTED,    /* at random, in proportion to the weights */
    PH_LEAST_LOADED /* the less loaded of two random providers */
} ph_strategy;

/* Addresses one provider of a capability. With ph_to_any(), routers choose the provider;
 * ph_to_provider() names it by its id. */
ph_address ph_to_any(const char* capability, ph_strategy strategy);
ph_address ph_to_provider(ph_id provider, const char* capability);

/* Returns `to`, changed so that requests and acknowledged messages wait for the destination to
 * start. If it stays absent, they fail only at their timeout, which is 30 s for a message. */
ph_address ph_wait_for(ph_address to);

/* An overloaded router drops messages of a lower priority first. This is unrelated to the priority
 * of a provider, which the strategy PH_PRIORITY uses. */
typedef enum ph_message_priority {
    PH_MESSAGE_LOW = 1,
    PH_MESSAGE_NORMAL = 5, /* the default */
    PH_MESSAGE_HIGH = 8,
    PH_MESSAGE_CRITICAL = 10
} ph_message_priority;

/* Returns `to` with a priority for its messages and requests. Replies inherit the priority. A
 * priority does not change the order of messages. If `priority` is not a named value of
 * ph_message_priority, calls with the address return PH_INVALID. */
ph_address ph_with_priority(ph_address to, ph_message_priority priority);

/* A list of headers ends with one whose name is NULL. Names and values may total 16 KiB. */
typedef struct ph_header {
    const char* name;
    const char* value;
} ph_header;

/* The name of the header that holds a failure's code, such as "closed". See ph_fail_with(). */
#define PH_CODE_HEADER "code"
/* A failure reply has this header if no application has started the request: the provider has
 * closed, has no handler, or has removed the request from its queue. */
#define PH_UNBEGUN_HEADER "unbegun"

/* When to retry a request at another provider, although the first one may have started it. With any
 * value, a request that has certainly not started may move to another provider. */
typedef enum ph_repeat {
    /* Never. The call ends with PH_GONE or PH_INCOMPLETE_SEARCH: the request may have run. */
    PH_REPEAT_DEFAULT,
    /* Never, even with providers that lack duplicate detection, redirecting policies or duplicated
     * frames. A probe selects the provider first, which costs a round trip. */
    PH_NEVER,
    PH_IF_SILENT,            /* like PH_IF_GONE, and also if the provider is silent for 2 s */
    PH_IF_GONE,              /* if the provider has exited or restarted */
    PH_REPEAT_RANGE = 0xffff /* not an option; reserves the values of ph_repeat_up_to() */
} ph_repeat;

/* PH_IF_GONE and PH_IF_SILENT retry at up to two further providers; the call then ends with
 * PH_GONE. This function returns `when` with another limit: `providers` further providers, at most
 * 254. PH_REPEAT_DEFAULT then means PH_IF_GONE. */
ph_repeat ph_repeat_up_to(ph_repeat when, unsigned providers);

/* Options of one request or message. */
typedef struct ph_context {
    /* The messages of a conversation go to one provider, in order. With 0, each request and each
     * message to a capability is a conversation of its own. ph_conversation() maps a name to a
     * number. */
    uint64_t conversation;
    const char* traceparent;  /* see ph_request_traced() */
    const ph_header* headers; /* may be NULL; a pub/sub message has none */
    ph_repeat repeat;         /* when to retry; only for requests */
} ph_context;

typedef struct ph_provider {
    ph_id id;
    uint16_t priority;
    uint16_t weight;
    uint16_t load;    /* the load that the provider reports, 0 to 1000 */
    char router[234]; /* its router's name; empty: the same as this agent's */
} ph_provider;

typedef struct ph_options {
    ph_id id;         /* all zero: the id of the key file, or else a new one */
    const char* name; /* the agent's name, shown to operators */
    /* The offers, ending with NULL. Each is NAME, NAME@PRIORITY, NAME*WEIGHT or both, with numbers
     * up to 1000; or a pattern of names with the wildcards *, **, ? and [ ]. +NAME or +PATTERN is a
     * subscription: see ph_subscribe(). */
    const char* const* capabilities;
    uint32_t lease_ms; /* registration lease, renewed by heartbeats; 0: the router's default */
    uint16_t port;     /* the routers' UDP port; 0: 4747 */
    uint16_t mtu;      /* the network's MTU, 1280 to 9216; 0: discovered, up to 9000 */
    bool spread; /* order the list of routers by a hash of the host name, not as it is written */
} ph_options;

/* How an agent proves who it is. Each member may be NULL. The files must grant no access to "other"
 * users, and need OpenSSL's libcrypto 3. If libcrypto is missing, an agent that names no files runs
 * without a key. */
typedef struct ph_identity {
    /* An Ed25519 key in PEM format; created if it is missing. NULL: a new key in memory. */
    const char* key_file;
    /* The tenant's secret. It is read for each registration; if that fails after the start, the
     * previous secret is used. */
    const char* secret_file;
    /* Callback for diagnostics. It gets the cause of PH_IDENTITY, the router's reason when it
     * refuses or ends the registration, why there is no connection to a gate (PH_GATE_REFUSED, or
     * PH_NO_ANSWER if that may pass), which messages have failed or stay unread, that ph_leave()
     * has left requests unserved, that queued requests keep missing their deadlines, that the agent
     * waits for its UDP port or that a closed agent stays registered at a busy router (PH_FAILED),
     * why a call has failed with PH_INCOMPLETE or a publisher gets no complete subscriber list, and
     * PH_CONFLICT at most once a second. Any thread may call it. It must return soon, and must
     * not use the agent. A ph_agent makes one call at a time, with no library lock held.
     * ph_open_as(), ph_end(), ph_finish(), ph_close() and a refused change of offers wait for
     * pending calls. The reason for a final state arrives before the state. Beyond 64 pending
     * calls, the oldest are dropped. */
    void (*notify)(void* context, ph_error what, const char* text);
    void* context;
} ph_identity;

typedef struct ph_message {
    ph_id from;
    ph_id to; /* this agent, or the capability */
    uint64_t conversation;
    uint64_t number;
    uint8_t performative;
    size_t bytes;
    const uint8_t* data;
} ph_message;

void ph_free(ph_message* message);
bool ph_wants_reply(const ph_message* message);
/* The name of the capability that a received message was sent to, even if the agent offers that
 * name through a pattern. Empty: the message was sent to the agent's id. Valid until ph_free(). */
const char* ph_capability(const ph_message* message);
/* Whether a received message was published, and not sent to this agent alone. */
bool ph_is_publication(const ph_message* message);
/* For a pub/sub message: how many messages of the same sender to this capability were missed right
 * before this one. */
uint64_t ph_missed(const ph_message* message);
/* The priority with which a received message has arrived, after any priority cap of its tenant. */
ph_message_priority ph_priority_of(const ph_message* message);

/* The value of a received message's header, valid until ph_free(). NULL: there is no such
 * header. */
const char* ph_header_value(const ph_message* message, const char* name);
/* Iterates over a message's headers. Begin with a header whose name is NULL. False: there are no
 * more. */
bool ph_next_header(const ph_message* message, ph_header* header);

enum { PH_TRACEPARENT_BYTES = 56 };

/* Writes the W3C trace context of a received message to `text`. False: the message has none, and
 * `text` is empty. */
bool ph_traceparent(const ph_message* message, char text[PH_TRACEPARENT_BYTES]);

/* How a one-way message is delivered. ph_flush() and ph_finish() report the failures of the first
 * two kinds, which are the acknowledged messages. */
typedef enum ph_flags {
    /* At most once: retransmits the message until the receiver acknowledges it. If it may have
     * arrived, it goes to no other process. ph_identity.notify is also told of failures. */
    PH_ONCE = 0,
    /* Like PH_ONCE, but if the receiver exits or restarts before its ACK has arrived, another
     * process gets the message too. */
    PH_ACKNOWLEDGE = 1,
    /* A bare datagram, which may be lost without notice; for receivers that send no ACKs. A message
     * with headers, or one that exceeds a frame, is still sent like PH_ONCE. */
    PH_UNACKNOWLEDGED = 2
} ph_flags;

typedef enum ph_state {
    PH_NEW,
    PH_REGISTERED,
    PH_LOST,    /* no router responds or accepts the agent; it keeps trying */
    PH_REFUSED, /* final: all routers refused at the start, or another key has the id */
    PH_TAKEN,   /* another process has registered the id */
    PH_ENDED
} ph_state;

/* --- an agent with a socket and a thread --- */
typedef struct ph_agent ph_agent;

/* Opens an agent and registers it. `routers`: any number of HOST, HOST:PORT or [IPv6]:PORT, with
 * commas; the first that responds is used. All addresses of each name are tried, IPv4 and IPv6, in
 * an order that depends on this host's name. `options` may be NULL. NULL: failed; errno is
 * ETIMEDOUT if all routers were silent or busy for 10 s (longer with more than 8 addresses), EACCES
 * if they refused, EADDRINUSE if the id or the only UDP port is in use, EINVAL if no name has
 * resolved in that time (ph_identity.notify names them) or an option is invalid.
 *
 * An item may also be a gate: wss://HOST:PORT/PATH#ca=FILE&cert=FILE&key=FILE, where only the host
 * is needed. `ca` holds the CA certificates that verify the gate; the default is SSL_CERT_FILE, or
 * else the system trust store. `cert` and `key` are the client certificate and its private key, for
 * mTLS. Percent-encode %, &, commas and spaces in file names. The library honors HTTPS_PROXY and
 * NO_PROXY. Gates need Linux; libssl and libwslay are loaded on first use. ws:// uses neither TLS
 * nor a proxy. A certificate error counts as a refusal, and ph_identity.notify gets the cause. */
ph_agent* ph_open(const char* routers, const ph_options* options);
/* Like ph_open(), with an identity, which may be NULL. errno is EINVAL if a file cannot be used. */
ph_agent* ph_open_as(const char* routers, const ph_options* options, const ph_identity* identity);
/* The library symbols ph_open and ph_open_as open agents whose calls never return PH_INTERRUPTED,
 * which suits languages that link them without this header. The header maps both names to the two
 * functions below, unless PH_NO_INTERRUPTS is defined. */
ph_agent* ph_open_interruptible(const char* routers, const ph_options* options);
ph_agent* ph_open_as_interruptible(const char* routers,
                                   const ph_options* options,
                                   const ph_identity* identity);
#ifndef PH_NO_INTERRUPTS
#define ph_open ph_open_interruptible
#define ph_open_as ph_open_as_interruptible
#endif
/* Callback for a message or reply that its receiver has not acknowledged. PH_NO_ANSWER: it may have
 * arrived. PH_CLOSED: it was not sent. The arguments are valid during the call. */
typedef void ph_undelivered(
    void* context, const ph_address* to, const void* data, size_t bytes, ph_error error);
/* Stops accepting messages, delivers those in flight, and deregisters. Requests that the
 * application has not received go to another provider, or fail if they name no capability. Other
 * messages stay for ph_receive(). Calls in other threads return: ph_receive() with NULL, the others
 * with PH_CLOSED. A timeout of -1 waits until each message has arrived or failed. Returns PH_OK if
 * all acknowledged messages and replies since the last ph_flush() have arrived, else the first
 * error. `undelivered` may be NULL; the calling thread calls it for each message that fails during
 * this call. A signal ends the wait like the timeout. ph_close() must follow. */
ph_error ph_finish(ph_agent* agent, int timeout_ms, ph_undelivered* undelivered, void* context);
/* Like ph_finish(), without a result. Waits as long as messages make progress, and gives up after 3
 * s without any. If messages are lost, it tells ph_identity.notify, or else standard error. */
void ph_end(ph_agent* agent);
/* Calls ph_end() and deletes the agent. No other thread may use it any more; if some do, call
 * ph_end() and wait for them first. If ph_agent_unread() is not 0, those messages are dropped, and
 * ph_identity.notify (PH_CLOSED) or else standard error gets their number. ph_leave() serves
 * them. */
void ph_close(ph_agent* agent);
/* Handles one message, which the library frees afterwards. */
typedef void ph_serve(void* context, ph_agent* agent, const ph_message* message);
/* Shuts down gracefully: drains, refuses further messages, calls `serve` for each message that is
 * already queued, waits until the replies have arrived, and deletes the agent like ph_close().
 * PH_NO_ANSWER: the timeout has passed; requests that were left are treated as by ph_finish().
 * Other errors are those of ph_finish(). The agent is deleted in any case. Queued requests keep
 * moving to other providers meanwhile, and after ph_hand_over() so do conversations. `serve` gets
 * one message at a time, regardless of ph_set_slots(). */
ph_error ph_leave(ph_agent* agent, int timeout_ms, ph_serve* serve, void* context);
ph_id ph_agent_id(const ph_agent* agent);
/* Maps a name to a conversation number for ph_context. The mapping is specific to this agent, and
 * no peer can guess the number. */
uint64_t ph_conversation(const ph_agent* agent, const char* name);

/* Sends a request and waits for the reply, which the caller must free with ph_free(). */
ph_error ph_request(ph_agent* agent,
                    ph_address to,
                    const void* data,
                    size_t bytes,
                    int timeout_ms,
                    ph_message** answer);
/* Sends a message of up to 10 MiB that expects no reply. Waits while 4 MiB are in flight to this
 * destination, or 64 MiB in total. PH_OK means only that the library has accepted the message. If
 * it fails later, ph_flush() or ph_finish() returns the error. With PH_ONCE, ph_identity.notify or
 * else standard error is told too, at most once a second. */
ph_error ph_send(ph_agent* agent, ph_address to, const void* data, size_t bytes, ph_flags flags);
/* Publishes to all subscribers of a topic: ph_send() to ph_to_all(topic), with PH_ONCE. */
ph_error ph_publish(ph_agent* agent, const char* topic, const void* data, size_t bytes);
/* Like ph_request() and ph_send(), with a W3C trace context, "00-TRACE-PARENT-FLAGS"; NULL or
 * empty: none. If it is sampled, `posthastectl trace` follows the message over all routers.
 * PH_INVALID: malformed. */
ph_error ph_request_traced(ph_agent* agent,
                           ph_address to,
                           const void* data,
                           size_t bytes,
                           const char* traceparent,
                           int timeout_ms,
                           ph_message** answer);
ph_error ph_send_traced(ph_agent* agent,
                        ph_address to,
                        const void* data,
                        size_t bytes,
                        const char* traceparent,
                        ph_flags flags);
/* Like ph_request() and ph_send(), with a context, which may be NULL. Without a context,
 * PH_NOT_DELIVERED is returned only if a router is unreachable; other timeouts are PH_NO_ANSWER. */
ph_error ph_request_in(ph_agent* agent,
                       ph_address to,
                       const void* data,
                       size_t bytes,
                       const ph_context* context,
                       int timeout_ms,
                       ph_message** answer);
ph_error ph_send_in(ph_agent* agent,
                    ph_address to,
                    const void* data,
                    size_t bytes,
                    const ph_context* context,
                    ph_flags flags);
/* Requests a streamed reply. The provider waits while the caller does not take the parts. The
 * timeout covers all parts. A request is not retried after its first part. Like ph_send(), the call
 * waits while too many bytes are in flight. */
typedef struct ph_stream ph_stream;
ph_error ph_request_stream(ph_agent* agent,
                           ph_address to,
                           const void* data,
                           size_t bytes,
                           const ph_context* context,
                           int timeout_ms,
                           ph_stream** stream);
/* Waits for the next part, which the caller must free. PH_OK with a NULL part: the reply is
 * complete. After PH_FAILED the part has the error text. After PH_INTERRUPTED, the call may be
 * repeated. */
ph_error ph_next_part(ph_stream* stream, ph_message** part);
/* Like ph_next_part(), with a time limit. PH_PENDING: the part has not arrived; the stream stays
 * open. */
ph_error ph_next_part_within(ph_stream* stream, int timeout_ms, ph_message** part);
/* Deletes the stream, and cancels its request if that is still open. Call it before ph_close(). */
void ph_close_stream(ph_stream* stream);
/* The number of parts that ph_next_part() has returned with PH_OK. */
size_t ph_stream_parts(const ph_stream* stream);

typedef enum ph_progress {
    PH_PROGRESS_UNKNOWN, /* not a timeout, or the provider has not reported the progress */
    PH_PROGRESS_QUEUED,
    PH_PROGRESS_RUNNING
} ph_progress;

/* How far the request had got when this thread's last failed ph_request*() or ph_next_part*() call
 * timed out or returned PH_PENDING. Like errno, it is unchanged by a successful call. It is the
 * provider's latest report, so only ph_may_have_arrived() tells whether a retry is safe. */
ph_progress ph_last_progress(void);
/* The capability of this thread's last failed ph_request*() or ph_next_part*() call. Empty: the
 * request was for an agent's id. The thread's next failed call overwrites the text. */
const char* ph_last_capability(void);
/* For this thread's last failed ph_request*() or ph_next_part*() call: the agent that failed the
 * request, or else the last agent that the request is known to have been sent to. All zero:
 * unknown, because no provider of the capability has responded. */
ph_id ph_last_provider(void);

typedef struct ph_gathered {
    ph_id provider;
    ph_error error;
    ph_message* answer; /* as from ph_request() */
} ph_gathered;

/* Sends a request to each provider that ph_providers() lists. Returns the reply or error of each
 * provider, at the latest when the timeout expires. */
ph_error ph_gather(ph_agent* agent,
                   const char* capability,
                   const void* data,
                   size_t bytes,
                   const ph_context* context,
                   int timeout_ms,
                   ph_gathered** results,
                   size_t* count);
/* Like ph_gather(), with a message priority. */
ph_error ph_gather_with_priority(ph_agent* agent,
                                 const char* capability,
                                 const void* data,
                                 size_t bytes,
                                 const ph_context* context,
                                 ph_message_priority priority,
                                 int timeout_ms,
                                 ph_gathered** results,
                                 size_t* count);
void ph_free_gathered(ph_gathered* results, size_t count); /* also frees the replies */
/* Waits until acknowledged messages and pub/sub messages have arrived. Returns the first error
 * since the previous call. Like ph_finish(), it returns PH_NO_ANSWER if a live subscriber has not
 * confirmed a pub/sub message, PH_TOO_LARGE if a router has skipped subscribers, and PH_FORBIDDEN
 * if every subscriber rejects this agent's tenant, which may not offer the topic itself. */
ph_error ph_flush(ph_agent* agent, int timeout_ms);
/* Returns the next message, which the caller must free. A timeout of -1 waits forever. NULL: errno
 * is ETIMEDOUT if none arrived in time, EINTR after a signal, or ESHUTDOWN if the agent is closed
 * or another host has its id. Up to 64 MiB of messages wait; after that, the senders with the most
 * queued must retry later. Senders are served round-robin. Requests whose callers have stopped
 * waiting are skipped. */
ph_message* ph_receive(ph_agent* agent, int timeout_ms);
/* Sets how many requests the application handles at once. A request occupies a slot from
 * ph_receive() until the reply, or until it is freed and its caller has stopped waiting. While all
 * slots are occupied, all messages wait, and callers move their queued requests to providers with
 * free slots. 0, the default: there is no limit, and each waiting ph_receive() call counts as a
 * free slot. An application that waits on ph_fd() therefore needs this call to get moved
 * requests. */
ph_error ph_set_slots(ph_agent* agent, unsigned slots);
/* Rejects each request that has waited this long for ph_receive(): it fails with the code
 * "overloaded" and PH_UNBEGUN_HEADER. Other messages stay. 0 or -1: no limit, the default. An
 * application that waits on ph_fd() without ph_set_slots() always gets its last queued message. */
ph_error ph_set_queue_timeout(ph_agent* agent, int timeout_ms);
/* How many one-way messages and publications the agent has acknowledged to their senders, and
 * ph_receive() has not returned yet. After ph_end() or ph_finish(), no more are added. */
size_t ph_agent_unread(ph_agent* agent);
/* How many pub/sub messages the agent has missed, including gaps that ph_missed() cannot report yet
 * because no later message has arrived. */
uint64_t ph_agent_missed(ph_agent* agent);
/* How often the agent has been unreachable for so long that publishers may have presumed it dead.
 * After each such outage it may lack pub/sub messages that ph_agent_missed() does not count. The
 * count after ph_end() or ph_finish() includes an outage that was still in progress. */
uint64_t ph_agent_outages(ph_agent* agent);
/* Replies to a request. ph_reply_with() adds headers, which may be NULL. */
ph_error ph_reply(ph_agent* agent, const ph_message* request, const void* data, size_t bytes);
ph_error ph_reply_with(ph_agent* agent,
                       const ph_message* request,
                       const void* data,
                       size_t bytes,
                       const ph_header* headers);
/* Sends a part of the reply; ph_reply() or ph_fail() ends the reply. Waits while the caller is
 * behind in reading. PH_CANCELLED: the caller has stopped waiting, or has stopped reading while
 * other callers needed this thread or the buffer space. A caller that has not asked for parts gets
 * them joined with the reply, and without their headers. `request` must be from the library, and
 * not freed. */
ph_error ph_reply_part(ph_agent* agent,
                       const ph_message* request,
                       const void* data,
                       size_t bytes,
                       const ph_header* headers);
/* How much longer the caller of a request from ph_receive() will wait for the reply. 0: the caller
 * has given up, and a reply is dropped. -1: the time is not known. */
int ph_remaining_ms(const ph_message* request);
/* Replies to a request with an error text. ph_fail_with() adds a code for the caller's application,
 * which finds it in the header PH_CODE_HEADER. */
ph_error ph_fail(ph_agent* agent, const ph_message* request, const char* reason);
ph_error ph_fail_with(ph_agent* agent,
                      const ph_message* request,
                      const char* reason,
                      const char* code);
/* A file descriptor that is readable while messages wait. Returns -1 in a child of fork(), or after
 * a failure: see errno. With edge-triggered polling, call ph_receive(agent, 0) until it returns
 * NULL. After ph_set_slots() or ph_hand_over(), a request may leave the queue after it has made the
 * descriptor readable, so always receive with a timeout of 0. */
int ph_fd(const ph_agent* agent);

/* Adds an offer, written as in ph_options, or changes its priority and weight. Waits until the
 * router has applied it; other routers of a cluster learn of it later. If the router refuses, the
 * agent keeps the offers that it had. After PH_NO_ANSWER or PH_INTERRUPTED the change is still made
 * when a router responds. The call also keeps waiting while routers refuse to register the
 * agent. */
ph_error ph_offer(ph_agent* agent, const char* capability, int timeout_ms);
/* Withdraws one offer, by its name or pattern, and waits like ph_offer(). Messages that have
 * arrived are kept; later ones go to other providers. PH_UNKNOWN_CAPABILITY: the agent has no such
 * offer. */
ph_error ph_withdraw(ph_agent* agent, const char* capability, int timeout_ms);
/* Subscribes to a topic, which is a name or a pattern, and waits like ph_offer(). ph_receive() then
 * returns its publications. The agent gets no other message for the topic, and is not listed as its
 * provider, unless it also offers that name. Access rules and quotas count a subscription as an
 * offer. */
ph_error ph_subscribe(ph_agent* agent, const char* topic, int timeout_ms);
/* Like ph_withdraw(), for a subscription. An offer of the same name stays. */
ph_error ph_unsubscribe(ph_agent* agent, const char* topic, int timeout_ms);
/* Stops accepting new conversations. Waits until the router has acknowledged this, and messages in
 * flight have arrived or failed. Open conversations continue: receive their messages and reply,
 * then close. */
ph_error ph_drain(ph_agent* agent, int timeout_ms);
/* Drains, and also hands conversations over: their requests that the application has not received,
 * and later ones, move to another provider in order. They stay queued while there is no other
 * provider. Waits up to 0.5 s longer than ph_drain(), for callers to take their queued requests.
 * Call ph_leave() next. Prefer this to ph_drain() unless the application keeps the state of a
 * conversation in its own memory. */
ph_error ph_hand_over(ph_agent* agent, int timeout_ms);
/* Sets the load (0 to 1000) and the queue length that heartbeats report, for PH_LEAST_LOADED.
 * Before the first call, both are the number of requests that have arrived and are not freed. */
ph_error ph_set_load(ph_agent* agent, unsigned per_mille, uint32_t queued);
/* Lists the providers that may get messages for a name now. Release the array with free(). Waits
 * while the router may not know them all, and fails with PH_INCOMPLETE if that lasts. */
ph_error ph_providers(ph_agent* agent,
                      const char* capability,
                      int timeout_ms,
                      ph_provider** providers,
                      size_t* count);

#define PH_TENANT_BYTES 256

/* Writes the name of an agent's tenant, with a NUL; "" if it has none. The router knows the tenant
 * from the token of the registration, so no sender can influence the result. Each call is a round
 * trip to the router. PH_UNKNOWN_AGENT: that agent is not registered now. */
ph_error ph_tenant_of(ph_agent* agent, ph_id of, int timeout_ms, char name[PH_TENANT_BYTES]);

/* Returns the agent's current state; PH_ENDED in a child of fork(). */
ph_state ph_agent_state(ph_agent* agent);
typedef void ph_state_changed(void* context, ph_state state, ph_error cause);
/* Starts a thread that calls `changed` with the current state, and then with each change. The
 * callback may use the agent, but must not call ph_close(), which waits for the callback. If the
 * callback falls behind by 16 changes, the oldest are left out. PH_INVALID: the agent already has a
 * state callback. */
ph_error ph_on_state(ph_agent* agent, ph_state_changed* changed, void* context);

/* --- the protocol without sockets: datagrams and the time go in, datagrams come out --- */
typedef struct ph_core ph_core;

typedef enum ph_event_kind { PH_MESSAGE, PH_ANSWER, PH_STATE, PH_CHANGED, PH_PARTS } ph_event_kind;

typedef struct ph_event {
    ph_event_kind kind;
    ph_error error;      /* the result in PH_ANSWER, PH_STATE and PH_CHANGED */
    uint64_t ticket;     /* PH_ANSWER, PH_PARTS: from ph_core_request() or ph_core_stream() */
    ph_state state;      /* PH_STATE: the new state */
    ph_message* message; /* PH_MESSAGE, PH_ANSWER; the caller frees it */
} ph_event;

/* Creates a core. Times are in microseconds of any clock that does not jump. `routers` is the
 * number of routers that the agent can use. NULL: no memory, or an option is wrong. */
ph_core* ph_core_new(const ph_options* options, unsigned routers, uint64_t now);
/* Like ph_core_new(), with an identity, which may be NULL. ph_core_input() may block on file I/O,
 * because it rereads the secret file for each registration. */
ph_core* ph_core_new_as(const ph_options* options,
                        const ph_identity* identity,
                        unsigned routers,
                        uint64_t now);
void ph_core_delete(ph_core* core);
ph_id ph_core_id(const ph_core* core);
/* See ph_conversation(). */
uint64_t ph_core_conversation(const ph_core* core, const char* name);
/* Processes a received datagram. Returns false if it is not a frame for an agent. */
bool ph_core_input(ph_core* core, const void* datagram, size_t bytes, uint64_t now);
/* Like ph_core_input(), for a datagram that has waited in the socket since `came_at`, so that a
 * request's deadline is correct. */
bool ph_core_input_late(
    ph_core* core, const void* datagram, size_t bytes, uint64_t came_at, uint64_t now);
/* Like ph_core_input_late(), for applications with several routers or sockets. `source` is any
 * number that identifies the pair of local port and router, and is not reused for another pair; the
 * functions above pass 0. The core accepts messages to capabilities only from a source that has
 * acknowledged its registration, since others may be for the port's previous owner. */
bool ph_core_input_from(ph_core* core,
                        const void* datagram,
                        size_t bytes,
                        uint64_t source,
                        uint64_t came_at,
                        uint64_t now);
/* Counts how often a router has refused the local UDP port because it has another agent there. When
 * the number changes, replace the socket for ph_core_router() before sending the core's output.
 * Otherwise the agent waits until the other registration ends. Cores cannot share a socket. */
unsigned ph_core_socket(const ph_core* core);
/* Runs the timers that are due, and returns the time of the next one. Call it at that time, and
 * after each use of the other ph_core functions. */
uint64_t ph_core_due(ph_core* core, uint64_t now);
/* Gets the next datagram to send, valid until another function is called, and the index of its
 * router. Returns its length, or 0 if there is none. While the agent changes routers, messages go
 * to the old router until the new one has acknowledged; accept input from both routers. */
size_t ph_core_output_to(ph_core* core, const uint8_t** datagram, unsigned* router);
/* Like ph_core_output_to(), for applications that use one router at a time: all datagrams go to
 * ph_core_router(). */
size_t ph_core_output(ph_core* core, const uint8_t** datagram);
/* The router, by its index, at which the agent is registered or tries to register. */
unsigned ph_core_router(const ph_core* core);
/* Takes the next event. Returns false if there is none. */
bool ph_core_event(ph_core* core, ph_event* event);
/* Sends a request. The reply is a PH_ANSWER event, whose error is PH_NO_ANSWER after `timeout`
 * microseconds. Returns a ticket, the number that identifies the request in its event. 0: too
 * large, no address, or no memory. */
uint64_t ph_core_request(ph_core* core,
                         const ph_address* to,
                         const void* data,
                         size_t bytes,
                         uint64_t timeout,
                         uint64_t now);
/* Cancels a request, a stream or a gather call, and tells its providers. */
void ph_core_forget(ph_core* core, uint64_t ticket, uint64_t now);
ph_error ph_core_reply(ph_core* core,
                       const ph_message* request,
                       const void* data,
                       size_t bytes,
                       bool failed,
                       uint64_t now);
ph_error ph_core_send(ph_core* core,
                      const ph_address* to,
                      const void* data,
                      size_t bytes,
                      ph_flags flags,
                      uint64_t now);
/* See ph_request_traced() and ph_request_in(). */
uint64_t ph_core_request_traced(ph_core* core,
                                const ph_address* to,
                                const void* data,
                                size_t bytes,
                                const char* traceparent,
                                uint64_t timeout,
                                uint64_t now);
ph_error ph_core_send_traced(ph_core* core,
                             const ph_address* to,
                             const void* data,
                             size_t bytes,
                             const char* traceparent,
                             ph_flags flags,
                             uint64_t now);
uint64_t ph_core_request_in(ph_core* core,
                            const ph_address* to,
                            const void* data,
                            size_t bytes,
                            const ph_context* context,
                            uint64_t timeout,
                            uint64_t now);
ph_error ph_core_send_in(ph_core* core,
                         const ph_address* to,
                         const void* data,
                         size_t bytes,
                         const ph_context* context,
                         ph_flags flags,
                         uint64_t now);
/* See ph_request_stream(). After the event PH_PARTS, call ph_core_next_part() until it returns
 * PH_PENDING or the end. */
uint64_t ph_core_stream(ph_core* core,
                        const ph_address* to,
                        const void* data,
                        size_t bytes,
                        const ph_context* context,
                        uint64_t timeout,
                        uint64_t now);
ph_error ph_core_next_part(ph_core* core, uint64_t ticket, ph_message** part, uint64_t now);
/* Like ph_last_capability() and ph_last_provider(), for the last error that ph_core_next_part() has
 * returned, or that ph_core_event() has returned in the PH_ANSWER of a request. */
const char* ph_core_last_capability(const ph_core* core);
ph_id ph_core_last_provider(const ph_core* core);
/* See ph_gather(). Returns a ticket. After its event PH_ANSWER with PH_OK, call
 * ph_core_next_gathered() until it returns false. */
uint64_t ph_core_gather(ph_core* core,
                        const char* capability,
                        const void* data,
                        size_t bytes,
                        const ph_context* context,
                        uint64_t timeout,
                        uint64_t now);
uint64_t ph_core_gather_with_priority(ph_core* core,
                                      const char* capability,
                                      const void* data,
                                      size_t bytes,
                                      const ph_context* context,
                                      ph_message_priority priority,
                                      uint64_t timeout,
                                      uint64_t now);
bool ph_core_next_gathered(ph_core* core, uint64_t ticket, ph_gathered* result);
/* See ph_fail_with(). */
ph_error ph_core_fail(
    ph_core* core, const ph_message* request, const char* reason, const char* code, uint64_t now);
/* See ph_reply_with() and ph_reply_part(). Send the next part when ph_core_has_room(). */
ph_error ph_core_reply_with(ph_core* core,
                            const ph_message* request,
                            const void* data,
                            size_t bytes,
                            const ph_header* headers,
                            uint64_t now);
ph_error ph_core_reply_part(ph_core* core,
                            const ph_message* request,
                            const void* data,
                            size_t bytes,
                            const ph_header* headers,
                            uint64_t now);
bool ph_core_has_room(const ph_core* core, const ph_message* request);
/* The time, on the core's clock, until which the caller of a request waits for the reply. 0: the
 * caller has given up. UINT64_MAX: the time is not known. */
uint64_t ph_core_deadline(const ph_message* request);
/* See ph_offer(), ph_withdraw() and ph_drain(). After PH_OK, the event PH_CHANGED has the router's
 * response to all changes since the previous PH_CHANGED. */
ph_error ph_core_offer(ph_core* core, const char* capability, uint64_t now);
ph_error ph_core_withdraw(ph_core* core, const char* capability, uint64_t now);
ph_error ph_core_drain(ph_core* core, uint64_t now);
/* See ph_hand_over(). The event PH_CHANGED follows as for ph_core_drain(). */
ph_error ph_core_hand_over(ph_core* core, uint64_t now);
/* See ph_set_slots(). A reply frees a handler slot, so call ph_core_event() again after
 * replying. */
void ph_core_set_slots(ph_core* core, unsigned slots);
/* See ph_set_queue_timeout(). In microseconds; 0: no limit. */
void ph_core_set_queue_timeout(ph_core* core, uint64_t timeout);
ph_error ph_core_set_load(ph_core* core, unsigned per_mille, uint32_t queued);
/* Returns a ticket like ph_core_request(). The data of the reply are an array of ph_provider. */
uint64_t ph_core_providers(ph_core* core, const char* capability, uint64_t timeout, uint64_t now);
/* The same, but does not wait for a complete list: a partial one comes with PH_INCOMPLETE. */
uint64_t ph_core_known_providers(ph_core* core, const char* name, uint64_t timeout, uint64_t now);
/* See ph_tenant_of(). Returns a ticket like ph_core_request(). The data of the reply are the
 * tenant's name, without a NUL. */
uint64_t ph_core_tenant_of(ph_core* core, ph_id of, uint64_t timeout, uint64_t now);
/* See ph_agent_missed(). */
uint64_t ph_core_missed(const ph_core* core);
/* See ph_agent_outages(). */
uint64_t ph_core_outages(const ph_core* core);
/* Bytes of acknowledged messages, requests and replies that still await their ACK, plus bytes of
 * pub/sub messages not sent yet. It is also nonzero while a subscriber has yet to confirm pub/sub
 * messages. The ACK of a quick reply may take a second. */
size_t ph_core_unreported(const ph_core* core);
/* How many one-way messages the core has acknowledged to their senders, and ph_core_event() has not
 * returned yet. */
size_t ph_core_unread(const ph_core* core);
/* Returns the first error of an acknowledged message (see ph_flags) or a pub/sub message
 * since the last call. PH_OK: there was none. */
ph_error ph_core_failure(ph_core* core);
/* Deregisters. The event PH_ENDED follows. */
void ph_core_end(ph_core* core, uint64_t now);
/* Stops accepting messages, and deregisters when those in flight have arrived, or after the
 * timeout. If the wait exceeds 1 s, the agent's own pending requests end, and the agent drains as
 * with ph_core_drain(). */
void ph_core_finish(ph_core* core, uint64_t timeout, uint64_t now);

/* --- keys, with which an application proves its id to other agents --- */
enum { PH_KEY_BYTES = 32 };

/* An Ed25519 key in the encoding of RFC 8032. */
typedef struct ph_key {
    uint8_t private_key[PH_KEY_BYTES];
    uint8_t public_key[PH_KEY_BYTES];
} ph_key;

/* Reads the identity's key file, and creates it if it is missing. Without a file, makes a new key.
 * False: failed, and `notify` has received the cause. */
bool ph_key_open(const ph_identity* identity, ph_key* key);
/* The id that only the holder of this key can register. */
ph_id ph_key_id(const uint8_t public_key[PH_KEY_BYTES]);

/* --- a core without files and libcrypto, for hosts such as WebAssembly --- */
enum {
    PH_DIGEST_BYTES = 32,
    PH_SIGNATURE_BYTES = 64,
    PH_TAG_KEY_BYTES = 16,
    PH_TAG_BYTES = 8,
    PH_SECRET_MAX = 256
};

/* The cryptographic functions that a core calls. Each writes its result to `to`. A return value of
 * false means that it has failed. A core without a key uses only `random`. */
typedef struct ph_crypto {
    /* Writes up to 256 unpredictable bytes. */
    bool (*random)(void* context, void* to, size_t bytes);
    /* sha256 and hmac_sha256 write PH_DIGEST_BYTES. */
    bool (*sha256)(void* context, const void* data, size_t bytes, uint8_t* to);
    bool (*hmac_sha256)(void* context,
                        const void* key,
                        size_t key_bytes,
                        const void* data,
                        size_t bytes,
                        uint8_t* to);
    /* Ed25519 (RFC 8032); writes PH_SIGNATURE_BYTES. */
    bool (*sign)(void* context, const ph_key* key, const void* data, size_t bytes, uint8_t* to);
    /* The function X25519 of RFC 7748. Both arguments and the result have PH_KEY_BYTES. */
    bool (*x25519)(void* context, const uint8_t* scalar, const uint8_t* point, uint8_t* to);
    /* SipHash-2-4 with a key of PH_TAG_KEY_BYTES; writes PH_TAG_BYTES. `to` points into `data`. The
     * core may call this function for each datagram. */
    void (*siphash)(void* context, const uint8_t* key, const void* data, size_t bytes, uint8_t* to);
    void* context;
} ph_crypto;

/* What a core needs from outside. All members but `crypto` may be NULL. The functions must not use
 * the core. */
typedef struct ph_host {
    ph_crypto crypto;
    /* The agent's key. Without one, the agent cannot prove its identity, and routers that require
     * proof refuse it. */
    const ph_key* key;
    /* Writes the tenant's secret and returns its length. It is called at the start, and for each
     * registration. 0: failed; after the start, the previous secret is then used. If this callback
     * is set, `key` must be set too. */
    size_t (*secret)(void* context, char secret[PH_SECRET_MAX]);
    void (*notify)(void* context, ph_error what, const char* text); /* see ph_identity */
    /* Called once: by ph_core_delete(), or when ph_core_new_with() fails. */
    void (*release)(void* context);
    void* context;
} ph_host;

/* Like ph_core_new(), with the key and callbacks of `host`. Copies `host` and its key. If the id in
 * `options` is all zero, the agent gets the id of the key, or without a key a new id. */
ph_core* ph_core_new_with(const ph_options* options,
                          const ph_host* host,
                          unsigned routers,
                          uint64_t now);

/* --- sockets without a thread; one thread at a time may use them --- */
/* A ph_core with the sockets of a ph_agent, for applications with an event loop of their own. */
typedef struct ph_sockets ph_sockets;

/* Like ph_open_as(), but it does not wait: the core's event PH_STATE has the result. The state is
 * PH_REFUSED with PH_INVALID if no item is a valid address. It stays PH_NEW while no name resolves,
 * and ph_identity.notify gets PH_INVALID once for each name. `key` may be NULL; else it is used
 * instead of the key file, and the agent has its id. NULL: failed, see errno. */
ph_sockets* ph_sockets_open(const char* routers,
                            const ph_options* options,
                            const ph_identity* identity,
                            const ph_key* key);
/* Deletes the core too. To deregister, call ph_core_end() first and await PH_ENDED. */
void ph_sockets_close(ph_sockets* sockets);
/* Returns the core, whose times are those of CLOCK_MONOTONIC. Leave its input, output and
 * ph_core_due() to ph_sockets_read() and ph_sockets_work(). */
ph_core* ph_sockets_core(ph_sockets* sockets);
/* When this descriptor is readable, call ph_sockets_read() and then ph_sockets_work(). On Linux,
 * polling may be edge-triggered: a read that leaves input behind raises a new event. */
int ph_sockets_fd(const ph_sockets* sockets);
/* Passes received datagrams to the core. Never waits. */
void ph_sockets_read(ph_sockets* sockets);
/* Runs the timers that are due, and sends the core's output. Call it after each use of the core,
 * and at the time that it returns. Then take the core's events. Never waits. */
uint64_t ph_sockets_work(ph_sockets* sockets);

/* --- datagrams, for applications with a transport of their own, such as posthaste-link --- */
/* A single frame, which the library never batches, fragments or retransmits. */
typedef struct ph_datagram {
    ph_id peer; /* the destination when sending, the sender when receiving */
    uint64_t conversation;
    /* True if the datagram is from the agent that did not start the conversation. Access rules let
     * it pass like a reply, so a receiver must not mistake it for a caller's datagram. */
    bool answers;
    const uint8_t* data;
    size_t bytes;
} ph_datagram;

typedef enum ph_refusal_kind {
    PH_REFUSAL_OTHER,
    PH_REFUSAL_GONE,  /* the destination has exited, or has never existed */
    PH_REFUSAL_AWAY,  /* a router is unreachable or has just started; the route may return */
    PH_REFUSAL_BARRED /* refused by an access rule or a content policy */
} ph_refusal_kind;

/* A router's error for a frame that is never retransmitted. */
typedef struct ph_refusal {
    uint64_t conversation;
    ph_error error;
    ph_refusal_kind kind;
    size_t bytes_max; /* with PH_TOO_LARGE: the longest datagram that would have passed; else 0 */
} ph_refusal;

/* Callbacks that the core calls while it processes input. They may send datagrams. */
typedef struct ph_datagram_receiver {
    void (*datagram)(void* context, const ph_datagram* datagram);
    /* Gets a router's error for a sent frame, even if the application does not know the frame's
     * conversation. */
    void (*refusal)(void* context, const ph_refusal* refusal);
    void* context;
} ph_datagram_receiver;

/* Sets the callbacks for datagrams. Without them, datagrams with `answers` set are dropped, and
 * others arrive as messages. */
void ph_core_receive_datagrams(ph_core* core, const ph_datagram_receiver* receiver);
/* Sends one frame, without retransmission. PH_TOO_LARGE: it exceeds the MTU of ph_options. The path
 * to the destination may have a lower limit: see ph_core_datagram_bytes(). */
ph_error ph_core_send_datagram(ph_core* core, const ph_datagram* datagram, uint64_t now);
/* The length of the longest datagram that is known to pass the path to an agent. While long
 * datagrams are sent, the core probes the path MTU, so the value may rise and fall. */
size_t ph_core_datagram_bytes(ph_core* core, ph_id to);
/* Returns the time until which the application should hold back datagrams, because a rate limit
 * applies or the socket is full. */
uint64_t ph_core_datagrams_wait_until(const ph_core* core, uint64_t now);

#pragma GCC visibility pop
#ifdef __cplusplus
}
#endif
