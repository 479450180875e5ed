/* SPDX-License-Identifier: BSD-3-Clause */
/* The background thread checks all sockets together once per kRound (a "round"), so idle agents
 * cost little. In a "visit", the thread reads one connection's socket and runs its timers. An agent
 * with recent traffic is also visited between rounds, so that its timers are accurate to 1 ms. The
 * thread keeps a socket in its poll() set only after finding datagrams that the application left
 * unread, so it seldom takes a datagram that the application is waiting for. */
#include "host/background.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>

/* READS_MAX: most socket reads each time the background thread services a connection. FEW_CALLS:
 * see connection_called(). */
enum { READS_MAX = 8, FEW_CALLS = 256 };

static const uint64_t kRound = 50 * MS;
static const uint64_t kTick = 1 * MS; /* shortest timer: poll() counts in milliseconds */
/* This long after traffic, the background thread checks for datagrams that the application has left
 * unread. */
static const uint64_t kCheckInterval = 4 * MS;
/* After output was delayed for batching, the background thread services the connection every kTick
 * for this long. Further calls that delay output then need not wake the thread. */
static const uint64_t kTicksFor = 5 * MS;
/* If the application calls the library within this many microseconds of its previous call, the
 * resulting datagrams may be delayed for batching. */
static const uint64_t kCallsFollow = 50;
/* Longest delay of outgoing datagrams, in microseconds, while the application keeps calling. Also
 * the interval between socket reads in connection_catch_up(). */
static const uint64_t kHeldBackMax = 500;

/* State of the background thread. Lock order: process.lock, then a connection's lock. */
static struct {
    pthread_mutex_t lock;
    struct wakeup news; /* set when `unattended` gains a connection, or `all` becomes empty */
    struct link all, unattended;
    bool has_lost_one;  /* a connection has closed since the thread began to poll */
    struct wakeup wake; /* wakes the background thread; open while that thread runs */
    _Atomic uint64_t wake_at;
} process = {.lock = PTHREAD_MUTEX_INITIALIZER,
             .news = {-1, -1},
             .all = {&process.all, &process.all},
             .unattended = {&process.unattended, &process.unattended},
             .wake = {-1, -1}};

static void wake_thread(void) {
    atomic_store(&process.wake_at, 0);
    wakeup_set(&process.wake);
}

static int poll_ms(uint64_t until, uint64_t now) {
    return (int)((min_u64(until - min_u64(until, now), 1000 * MS) + MS - 1) / MS);
}

/* --- one connection, with its lock --- */

static bool has_events(const struct connection* connection, bool messages_count) {
    const ph_core* const core = connection->core;
    return core->events.first != NULL || (messages_count && connection->has_news);
}

/* Sets `visit_at`, when the background thread next services this connection. Wakes the thread if it
 * would sleep past that time. */
static void plan_visit(struct connection* connection, uint64_t now) {
    const ph_core* const core = connection->core;
    const bool sleeps = connection->sleepers != 0;
    const bool is_busy = now < connection->traffic_at + kRound || core->registration.asked != 0 ||
                         connection->due_at < core->registration.next_at || core->out.blocked;
    const bool keeps_time = sleeps ? connection->due_at < connection->sleeps_until : is_busy;
    uint64_t at = keeps_time ? connection->due_at : NEVER;
    if (now < connection->held_at + kTicksFor || (core->out.blocked && !sleeps)) {
        at = min_u64(at, now + kTick);
    } else if (now < connection->traffic_at + kCheckInterval) {
        at = min_u64(at, now + kCheckInterval);
    }
    if (!sleeps && has_events(connection, connection->wakes_for_messages)) {
        at = min_u64(at, connection->was_told ? connection->told_at + kRound : now + kTick);
    }
    atomic_store_explicit(
        &connection->watched, is_busy && connection->neglected && !sleeps, memory_order_relaxed);
    atomic_store_explicit(&connection->round_at, connection->due_at, memory_order_relaxed);
    atomic_store(&connection->visit_at, at);
    if (!connection->closed && add_saturating(at, kTick) < atomic_load(&process.wake_at)) {
        wake_thread();
    }
}

static void apply_counters(struct connection* connection) {
    const uint64_t receivers = connection->counters.receivers;
    if (receivers != connection->receivers) {
        connection->receivers = receivers;
        connection->core->slots.count = (size_t)receivers;
    }
    for (unsigned account = 0; account < ACCOUNTS; ++account) {
        if (connection->counters.lent[account] == 0) {
            inbox_settle(connection->core, account);
        }
    }
}

void connection_note_messages(struct connection* connection) {
    for (unsigned account = 0; account < ACCOUNTS; ++account) {
        const bool waits = inbox_has_next(connection->core, account);
        connection->has_news |= waits && connection->counters.waiting[account] == 0;
        atomic_store_explicit(&connection->counters.waiting[account], waits, memory_order_relaxed);
    }
}

/* Reads the socket once, and updates `*now`. Returns whether anything was received. */
static bool read_datagrams(struct connection* connection, uint64_t* now) {
    struct transport* const transport = &connection->transport;
    const uint64_t before = transport->datagrams;
    const bool expects_router_ack = connection->core->registration.asked != 0;
    apply_counters(connection);
    *now = transport_read(transport);
    if (transport->datagrams - before > (expects_router_ack ? 1 : 0)) {
        connection->traffic_at = *now;
    }
    return transport->datagrams != before;
}

static void work(struct connection* connection, bool has_read, uint64_t now) {
    ph_core* const core = connection->core;
    const bool may_free_room = has_read || now >= connection->due_at || core->out.blocked;
    apply_counters(connection);
    connection->due_at = transport_work(&connection->transport, now);
    connection->worked_at = now;
    connection_note_messages(connection);
    connection->holds_back = batches_are_waiting(core);
    if (connection->wants_room && may_free_room && !core->out.blocked) {
        connection->wants_room = !core_event(core, &(ph_event){.kind = EVENT_ROOM});
    }
}

void connection_called(struct connection* connection, bool is_awaited, uint64_t now) {
    connection->calls = now < connection->traffic_at + kTicksFor ? connection->calls + 1 : 0;
    /* Delay an unacknowledged send (`is_awaited` is false) only after FEW_CALLS calls in a row: an
     * application may exit right after sending a few messages. */
    const bool follows =
        now < connection->called_at + kCallsFollow && (is_awaited || connection->calls > FEW_CALLS);
    connection->called_at = connection->traffic_at = now;
    if (connection->closed) {
        return;
    }
    if (follows && now < connection->worked_at + kHeldBackMax) {
        connection->holds_back = true;
        connection->due_at = min_u64(connection->due_at, now + kHeldBackMax);
    } else {
        /* During a rapid series of calls, read the socket here too, unless another thread waits on
         * it. An application that only sends then processes its ACKs in its own thread. */
        const bool reads = follows && connection->sleepers == 0;
        connection->read_at = reads ? now : connection->read_at;
        const bool has_read = reads && read_datagrams(connection, &now);
        work(connection, has_read, now);
        connection->called_at = now_us();
    }
    connection->held_at = connection->holds_back ? now : connection->held_at;
    if (connection->counters.held == 0 &&
        (connection->holds_back || has_events(connection, connection->wakes_for_messages))) {
        connection->counters.held = 1;
    }
    if (atomic_load_explicit(&connection->visit_at, memory_order_relaxed) > now + kTick) {
        plan_visit(connection, now);
    }
}

static void send_held_back(struct connection* connection, bool has_read, uint64_t now) {
    batches_due(connection->core, NEVER, now);
    work(connection, has_read, now);
}

void connection_flush(struct connection* connection, uint64_t now) {
    connection->called_at = 0;
    if (!connection->closed) {
        send_held_back(connection, false, now);
        plan_visit(connection, now);
    }
}

void connection_attend(struct connection* connection, bool reads) {
    uint64_t now = now_us();
    connection->counters.held = connection->called_at = 0;
    connection->told_at = now;
    connection->was_told = false;
    if (connection->closed || !(reads || connection->holds_back)) {
        return;
    }
    /* Send the delayed output before reading, since the application may await replies to it. */
    if (connection->holds_back) {
        send_held_back(connection, false, now);
    }
    if (reads) {
        connection->read_at = now;
        connection->neglected = false;
        const bool has_read = read_datagrams(connection, &now);
        work(connection, has_read, now);
    }
}

void connection_catch_up(struct connection* connection, uint64_t now) {
    if (connection->closed || connection->sleepers != 0 ||
        now < connection->read_at + kHeldBackMax) {
        return;
    }
    connection->read_at = now;
    const bool has_read = read_datagrams(connection, &now);
    work(connection, has_read, now);
    plan_visit(connection, now);
}

void connection_attended(struct connection* connection) {
    connection->has_news = false;
    plan_visit(connection, connection->told_at);
}

/* Releases the lock, and polls the socket until `until` or the next timer. Returns the result of
 * poll(). */
static int sleep_on_socket(struct connection* connection, uint64_t until, uint64_t now) {
    const bool blocked = connection->transport.awaits_room;
    struct pollfd socket = {.fd = transport_fd(&connection->transport),
                            .events = blocked ? POLLIN | POLLOUT : POLLIN};
    connection->sleeps_until = until = min_u64(until, connection->due_at);
    connection->neglected = false;
    ++connection->sleepers;
    plan_visit(connection, now);
    pthread_mutex_unlock(&connection->lock);
    const int ready = poll(&socket, 1, poll_ms(until, now));
    pthread_mutex_lock(&connection->lock);
    --connection->sleepers;
    return ready;
}

bool connection_wait(struct connection* connection, uint64_t timeout) {
    pthread_mutex_lock(&connection->lock);
    uint64_t now = now_us();
    const uint64_t until = add_saturating(now, timeout);
    connection->called_at = 0;
    if (connection->holds_back && !connection->closed) {
        send_held_back(connection, false, now);
    }
    for (bool goes_on = true; goes_on && !connection->closed && !has_events(connection, true);) {
        const int ready = sleep_on_socket(connection, until, now);
        now = connection->read_at = now_us();
        if (!connection->closed) {
            const bool has_read = ready != 0 && read_datagrams(connection, &now);
            work(connection, has_read, now);
        }
        goes_on = ready >= 0 && now < until;
    }
    plan_visit(connection, now);
    const bool is_over = connection->closed || has_events(connection, true);
    pthread_mutex_unlock(&connection->lock);
    return is_over;
}

/* --- the thread, with the lock of the process --- */

static void visit(struct connection* connection) {
    uint64_t now = now_us();
    if (pthread_mutex_trylock(&connection->lock) != 0) {
        atomic_store(&connection->visit_at, now + kTick);
        atomic_store(&connection->watched, false);
        return;
    }
    const bool sleeps = connection->sleepers != 0;
    const bool reads = !sleeps && now >= connection->read_at + kTick;
    bool has_read = false;
    for (unsigned i = 0; reads && i < READS_MAX && read_datagrams(connection, &now); ++i) {
        has_read = connection->neglected = true;
        work(connection, true, now);
        if (connection->transport.drained) {
            break;
        }
    }
    if (!has_read && (now >= connection->due_at || connection->core->out.blocked)) {
        work(connection, false, now);
    }
    if (!sleeps && has_events(connection, connection->wakes_for_messages) &&
        now >= connection->told_at + (connection->was_told ? kRound : kTick)) {
        connection->told_at = now;
        connection->was_told = true;
        list_append(&process.unattended, &connection->unattended);
        wakeup_set(&process.news);
    }
    connection->neglected &= reads;
    plan_visit(connection, now);
    pthread_mutex_unlock(&connection->lock);
}

/* The background thread's descriptors for poll(), and the connection of each. In the list that the
 * thread sleeps on, the first descriptor is process.wake. */
struct watch_list {
    struct pollfd* each;
    struct connection** connection;
    size_t count, size;
};

/* Adds a descriptor to the list. If out of memory, skips the descriptor, which only delays the
 * reading of that socket. */
static void watch(struct watch_list* list, int fd, struct connection* connection) {
    if (list->count == list->size) {
        const size_t size = 2 * list->size + 8;
        struct pollfd* const each = realloc(list->each, size * sizeof *each);
        list->each = each != NULL ? each : list->each;
        struct connection** const owners = realloc(list->connection, size * sizeof(void*));
        list->connection = owners != NULL ? owners : list->connection;
        if (each == NULL || owners == NULL) {
            return;
        }
        list->size = size;
    }
    list->each[list->count] = (struct pollfd){.fd = fd, .events = POLLIN};
    list->connection[list->count++] = connection;
}

static void visit_readable(const struct watch_list* list) {
    for (size_t i = 0; i < list->count; ++i) {
        if (list->each[i].revents != 0 && list->connection[i] != NULL) {
            visit(list->connection[i]);
        }
    }
}

static void make_round(struct watch_list* list, uint64_t now) {
    list->count = 0;
    for (struct link* at = process.all.next; at != &process.all; at = at->next) {
        struct connection* const connection = CONTAINER_OF(at, struct connection, in_process);
        if (now >= atomic_load_explicit(&connection->round_at, memory_order_relaxed)) {
            visit(connection);
        } else {
            watch(list, transport_fd(&connection->transport), connection);
        }
    }
    if (poll(list->each, (nfds_t)list->count, 0) > 0) {
        visit_readable(list);
    }
}

/* Services each connection whose `visit_at` has passed, and fills `list` with the descriptors to
 * poll. Returns the earliest `visit_at` of all connections. */
static uint64_t visit_due(struct watch_list* list, uint64_t now) {
    uint64_t next = NEVER;
    list->count = 0;
    watch(list, process.wake.fd, NULL);
    for (struct link* at = process.all.next; at != &process.all; at = at->next) {
        struct connection* const connection = CONTAINER_OF(at, struct connection, in_process);
        if (now >= atomic_load(&connection->visit_at)) {
            visit(connection);
        }
        next = min_u64(next, atomic_load(&connection->visit_at));
        if (atomic_load_explicit(&connection->watched, memory_order_relaxed)) {
            watch(list, transport_fd(&connection->transport), connection);
        }
    }
    return next;
}

/* Returns the earliest `visit_at` of all connections. Other threads do not signal a change of
 * `visit_at` while the background thread is awake, so that thread calls this just before it
 * sleeps. */
static uint64_t first_visit(void) {
    uint64_t first = NEVER;
    for (struct link* at = process.all.next; at != &process.all; at = at->next) {
        first =
            min_u64(first, atomic_load(&CONTAINER_OF(at, struct connection, in_process)->visit_at));
    }
    return first;
}

static void close_wakeup(void) {
    wakeup_close(&process.wake);
    atomic_store(&process.wake_at, 0);
}

static void* serve_all(void* unused) {
    struct watch_list list = {0};
    uint64_t round_at = 0;
    pthread_mutex_lock(&process.lock);
    while (!list_is_empty(&process.all)) {
        const uint64_t now = now_us();
        if (now >= round_at) {
            make_round(&list, now);
            round_at = now + kRound;
        }
        uint64_t wake_at = min_u64(round_at, visit_due(&list, now));
        atomic_store(&process.wake_at, wake_at);
        wake_at = min_u64(wake_at, first_visit());
        process.has_lost_one = false;
        pthread_mutex_unlock(&process.lock);
        const int ready = poll(list.each, (nfds_t)list.count, poll_ms(wake_at, now_us()));
        atomic_store(&process.wake_at, 0); /* 0: the thread is awake and needs no wakeup */
        if (ready > 0 && list.each[0].revents != 0) {
            wakeup_clear(&process.wake);
        }
        pthread_mutex_lock(&process.lock);
        if (ready > 0 && !process.has_lost_one) {
            visit_readable(&list);
        }
    }
    close_wakeup();
    pthread_mutex_unlock(&process.lock);
    free(list.each);
    free(list.connection);
    return unused;
}

/* --- the connections of the process --- */

static void lock_process(void) {
    pthread_mutex_lock(&process.lock);
}

static void unlock_process(void) {
    pthread_mutex_unlock(&process.lock);
}

/* Forgets all connections in the child of a fork(), which has no background thread. The fork
 * handler in transport.c closes their sockets. */
static void disown_all(void) {
    list_clear(&process.all);
    list_clear(&process.unattended);
    wakeup_close(&process.news); /* the thread that waits on `news` exists only in the parent */
    close_wakeup();
    unlock_process();
}

static void watch_forks(void) {
    pthread_atfork(lock_process, unlock_process, disown_all);
}

/* Starts the background thread. Returns 0 or an errno value. */
static int start_serving(void) {
    if (!wakeup_open(&process.wake)) {
        return errno;
    }
    pthread_t thread;
    const int error = start_thread(&thread, serve_all, NULL);
    if (error != 0) {
        close_wakeup();
        return error;
    }
    return pthread_detach(thread);
}

bool connection_open(struct connection* connection,
                     ph_core* core,
                     const char* routers,
                     uint16_t port) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_mutex_init(&connection->lock, NULL);
    connection->closed = true;
    int error = transport_open(&connection->transport, core, routers, port, false) ? 0 : errno;
    /* Register these fork handlers after those of transport_open(). Prepare handlers run in reverse
     * order, so fork() then takes process.lock before lock_lists(). */
    pthread_once(&once, watch_forks);
    connection->core = core;
    lock_process();
    if (error == 0 && (process.wake.fd >= 0 || (error = start_serving()) == 0)) {
        connection->closed = false;
        list_append(&process.all, &connection->in_process);
        connection_flush(connection, now_us());
    } else {
        transport_close(&connection->transport);
    }
    unlock_process();
    errno = error;
    return error == 0;
}

void connection_close(struct connection* connection) {
    lock_process();
    pthread_mutex_lock(&connection->lock);
    if (!connection->closed) {
        connection->closed = process.has_lost_one = true;
        list_remove(&connection->in_process);
        list_remove(&connection->unattended);
        transport_close(&connection->transport);
        if (list_is_empty(&process.all)) {
            wake_thread();
            wakeup_set(&process.news);
        }
    }
    pthread_mutex_unlock(&connection->lock);
    unlock_process();
}

void connection_delete(struct connection* connection) {
    connection_close(connection);
    ph_core_delete(connection->core);
    pthread_mutex_destroy(&connection->lock);
}

int connection_watch_unattended(bool watches) {
    lock_process();
    wakeup_close(&process.news);
    if (watches && wakeup_open(&process.news)) {
        wakeup_set(&process.news); /* process.unattended may already list a connection */
    }
    const int descriptor = process.news.fd;
    unlock_process();
    return descriptor;
}

uint64_t connection_next_unattended(void) {
    lock_process();
    if (list_is_empty(&process.unattended)) {
        wakeup_clear(&process.news);
    }
    const struct link* const first = list_take(&process.unattended);
    const uint64_t token =
        first != NULL ? CONTAINER_OF(first, struct connection, unattended)->token : 0;
    unlock_process();
    return token;
}
