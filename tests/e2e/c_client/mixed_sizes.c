/* SPDX-License-Identifier: BSD-3-Clause */
/* Sends bursts of acknowledged messages of MEAN bytes +-30%, checks them at the receiver, and
 * prints the payload bytes and the seconds taken. Each agent opens its sockets in a network
 * namespace.
 *
 * mixed_sizes SENDER_NETNS ROUTER RECEIVER_NETNS ROUTER BURSTS MESSAGES_PER_BURST MEAN
 *
 * The transfer starts when standard input ends. */
#undef NDEBUG
#include <assert.h>
#include <fcntl.h>
#include <posthaste.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { TIMEOUT_MS = 60000, BYTES_MAX = 16384 };

static const char* const kSink = "sink";
static int bursts, per_burst, mean;
static char data[BYTES_MAX];

static ph_agent* open_in(const char* netns, const char* router, const ph_options* options) {
    assert(setns(open(netns, O_RDONLY), CLONE_NEWNET) == 0);
    ph_agent* const agent = ph_open(router, options);
    assert(agent != NULL);
    return agent;
}

/* The content depends on the size, so that the receiver can check it. */
static const char* payload_of(size_t bytes) {
    return memset(data, (int)(bytes % 255 + 1), bytes);
}

static double seconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

/* Writes a byte to `progress` when it is ready, and after each burst. */
static void receive_bursts(ph_agent* agent, int progress) {
    assert(write(progress, "", 1) == 1);
    for (int i = 1; i <= bursts * per_burst; ++i) {
        ph_message* const message = ph_receive(agent, TIMEOUT_MS);
        assert(message != NULL);
        assert(memcmp(message->data, payload_of(message->bytes), message->bytes) == 0);
        ph_free(message);
        assert(i % per_burst != 0 || write(progress, "", 1) == 1);
    }
    ph_close(agent);
}

static void send_bursts(ph_agent* agent, int progress) {
    char byte;
    size_t total = 0;
    assert(read(progress, &byte, 1) == 1);
    assert(getchar() == EOF);
    const double start = seconds();
    for (int i = 1; i <= bursts * per_burst; ++i) {
        const size_t bytes = (size_t)(mean * 7 / 10 + rand() % (mean * 6 / 10 + 1));
        assert(ph_send(agent, ph_to(kSink), payload_of(bytes), bytes, PH_ACKNOWLEDGE) == PH_OK);
        total += bytes;
        if (i % per_burst == 0) {
            assert(ph_flush(agent, TIMEOUT_MS) == PH_OK && read(progress, &byte, 1) == 1);
        }
    }
    printf("%zu %f\n", total, seconds() - start);
    ph_close(agent);
}

int main(int count, char** words) {
    int progress[2], status;
    assert(count == 8 && pipe(progress) == 0);
    bursts = atoi(words[5]);
    per_burst = atoi(words[6]);
    mean = atoi(words[7]);
    if (fork() == 0) {
        const char* offers[] = {kSink, NULL};
        receive_bursts(open_in(words[3], words[4], &(ph_options){.capabilities = offers}),
                       progress[1]);
        return 0;
    }
    close(progress[1]);
    send_bursts(open_in(words[1], words[2], NULL), progress[0]);
    return wait(&status) < 0 || status != 0;
}
