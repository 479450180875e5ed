// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/wake_event.h"

#include <sys/eventfd.h>
#include <unistd.h>

namespace posthaste::dataplane {

WakeEvent::WakeEvent() noexcept : fd_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

WakeEvent::~WakeEvent() {
    close(fd_);
}

void WakeEvent::signal() noexcept {
    eventfd_write(fd_, 1);
}

void WakeEvent::clear() noexcept {
    eventfd_t count = 0;
    eventfd_read(fd_, &count);
}

}  // namespace posthaste::dataplane
