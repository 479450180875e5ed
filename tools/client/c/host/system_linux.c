/* SPDX-License-Identifier: BSD-3-Clause */
/* The fast way for Linux. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include "host/system.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/udp.h>
#include <string.h>
#include <unistd.h>

_Static_assert(sizeof(struct system_message) == sizeof(struct mmsghdr) &&
                   offsetof(struct system_message, bytes) == offsetof(struct mmsghdr, msg_len),
               "the kernel takes a system_message as an mmsghdr");

/* A kernel without GRO refuses that option, and delivers each datagram by itself. */
int system_socket(int family, int buffer_bytes) {
    const int fd = socket(family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), yes = 1;
    if (fd >= 0) {
        setsockopt(fd, SOL_SOCKET, SO_TIMESTAMP, &yes, sizeof yes);
        setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &buffer_bytes, sizeof buffer_bytes);
        setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &buffer_bytes, sizeof buffer_bytes);
        setsockopt(fd, SOL_UDP, UDP_GRO, &yes, sizeof yes);
    }
    return fd;
}

bool system_replace_socket(int fd, int other) {
    return dup3(other, fd, O_CLOEXEC) >= 0;
}

int system_receive(int fd, struct system_message* messages, unsigned count) {
    return recvmmsg(fd, (struct mmsghdr*)messages, count, MSG_DONTWAIT, NULL);
}

int system_send(int fd, struct system_message* messages, unsigned count) {
    return sendmmsg(fd, (struct mmsghdr*)messages, count, 0);
}

void system_mark_train(struct msghdr* header, struct train_control* control, size_t each) {
    const uint16_t length = (uint16_t)each;
    struct cmsghdr* const first = memset(control, 0, sizeof *control);
    first->cmsg_len = CMSG_LEN(sizeof length);
    first->cmsg_level = SOL_UDP;
    first->cmsg_type = UDP_SEGMENT;
    memcpy(CMSG_DATA(first), &length, sizeof length);
    header->msg_control = control;
    header->msg_controllen = CMSG_SPACE(sizeof length);
}

size_t system_train_length(const struct cmsghdr* control) {
    int each = 0;
    if (control->cmsg_level == SOL_UDP && control->cmsg_type == UDP_GRO) {
        memcpy(&each, CMSG_DATA(control), sizeof each);
    }
    return each > 0 ? (size_t)each : 0;
}
