/* SPDX-License-Identifier: BSD-3-Clause */
/* What differs between operating systems. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

/* --- UDP sockets --- */

/* A datagram or a train. */
struct system_message {
    struct msghdr header;
    unsigned bytes; /* that were received */
};

/* Control data with the length of a train's datagrams. */
struct train_control {
    _Alignas(struct cmsghdr) uint8_t room[CMSG_SPACE(sizeof(int))];
};

/* It does not block, is closed by exec(), and takes trains if it can. -1: see errno. */
int system_socket(int family, int buffer_bytes);
/* Makes `fd` a descriptor of the socket `other`. */
bool system_replace_socket(int fd, int other);
/* Both return how many messages they have passed, at least 1. Else -1: see errno. */
int system_receive(int fd, struct system_message* messages, unsigned count);
int system_send(int fd, struct system_message* messages, unsigned count);
/* Makes a message a train of datagrams of this length. */
void system_mark_train(struct msghdr* header, struct train_control* control, size_t each);
/* The length of the datagrams of a received train. 0: the control data are about something else. */
size_t system_train_length(const struct cmsghdr* control);
