// SPDX-License-Identifier: BSD-3-Clause
// KernelThread: keeps the kernel interfaces in the state that the control thread wants. It applies
// a change at once, and looks again every few seconds.
#pragma once

#include <condition_variable>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "controlplane/site_address/kernel_state.h"

namespace posthaste::controlplane {

class KernelThread {
  public:
    struct Interface {
        std::string name;  // empty: none
        int fd = -1;       // of its TUN device; it must stay open for longer than the thread runs
    };

    // All vectors have one element for each port. Call it on the control thread: the new thread
    // inherits CPU and signal mask.
    KernelThread(std::vector<Interface> interfaces, std::vector<KernelState> wanted);

    // Neither waits for the kernel.
    void want(std::vector<KernelState> wanted);
    // Why an interface does not have its state; empty: it has.
    [[nodiscard]] std::vector<std::string> failures() const;

  private:
    void run(const std::stop_token& stop);

    const std::vector<Interface> interfaces_;
    mutable std::mutex mutex_;
    std::condition_variable_any wake_;
    std::vector<KernelState> wanted_;    // under mutex_
    std::vector<std::string> failures_;  // under mutex_
    std::jthread thread_;  // last member: its thread ends before the others are destroyed
};

}  // namespace posthaste::controlplane
