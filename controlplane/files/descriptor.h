// SPDX-License-Identifier: BSD-3-Clause
// Descriptor: owns a file descriptor and closes it. A negative number stands for none, so the
// result of open() or socket() can be passed unchecked; errno then still tells why it failed.
#pragma once

#include <unistd.h>

#include <utility>

namespace posthaste::controlplane {

class Descriptor {
  public:
    Descriptor() = default;

    explicit Descriptor(int fd) noexcept : fd_(fd) {}

    ~Descriptor() { reset(); }

    Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}

    Descriptor& operator=(Descriptor&& other) noexcept {
        if (this != &other) {
            reset();
            fd_ = std::exchange(other.fd_, -1);
        }
        return *this;
    }

    [[nodiscard]] int get() const noexcept { return fd_; }

    [[nodiscard]] bool is_open() const noexcept { return fd_ >= 0; }

    // The caller must close it.
    [[nodiscard]] int release() noexcept { return std::exchange(fd_, -1); }

    // Closes it now, if it is open.
    void reset() noexcept {
        if (fd_ >= 0) {
            ::close(fd_);
            fd_ = -1;
        }
    }

  private:
    int fd_ = -1;
};

}  // namespace posthaste::controlplane
