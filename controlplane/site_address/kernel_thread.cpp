// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/site_address/kernel_thread.h"

#include <net/if.h>
#include <pthread.h>

#include <chrono>
#include <cstddef>
#include <utility>

#include "controlplane/site_address/tun.h"

namespace posthaste::controlplane {

namespace {

constexpr std::chrono::seconds kKernelLookInterval{2};

// `index`: that of the interface at the last call. Returns what has failed.
std::string keep_interface(Netlink& kernel,
                           const KernelThread::Interface& interface,
                           unsigned& index,
                           const KernelState& wanted) {
    if (if_nametoindex(interface.name.c_str()) == 0) {
        if (const auto made = attach_tun(interface.fd, interface.name, false); !made) {
            return "it was deleted or renamed, and cannot be recreated: " + made.error();
        }
    }
    if (const unsigned now = if_nametoindex(interface.name.c_str());
        std::exchange(index, now) != now) {
        forbid_link_local(kernel, index);
    }
    const auto applied = apply_state(kernel, index, wanted);
    return applied ? std::string() : applied.error();
}

}  // namespace

KernelThread::KernelThread(std::vector<Interface> interfaces, std::vector<KernelState> wanted)
    : interfaces_(std::move(interfaces)),
      wanted_(std::move(wanted)),
      failures_(interfaces_.size()),
      thread_([this](const std::stop_token& stop) { run(stop); }) {}

void KernelThread::want(std::vector<KernelState> wanted) {
    const std::lock_guard lock(mutex_);
    wanted_ = std::move(wanted);
    wake_.notify_one();
}

std::vector<std::string> KernelThread::failures() const {
    const std::lock_guard lock(mutex_);
    return failures_;
}

void KernelThread::run(const std::stop_token& stop) {
    pthread_setname_np(pthread_self(), "kernel");
    Netlink kernel;
    std::vector<unsigned> indexes(interfaces_.size());
    std::unique_lock lock(mutex_);
    while (!stop.stop_requested()) {
        const std::vector<KernelState> wanted = wanted_;
        lock.unlock();
        std::vector<std::string> failures(interfaces_.size());
        for (std::size_t i = 0; i < interfaces_.size(); ++i) {
            if (!interfaces_[i].name.empty()) {
                failures[i] = keep_interface(kernel, interfaces_[i], indexes[i], wanted[i]);
            }
        }
        lock.lock();
        failures_ = std::move(failures);
        wake_.wait_for(lock, stop, kKernelLookInterval, [&] { return wanted_ != wanted; });
    }
}

}  // namespace posthaste::controlplane
