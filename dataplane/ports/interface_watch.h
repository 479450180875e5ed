// SPDX-License-Identifier: BSD-3-Clause
// InterfaceWatch: tracks a kernel network interface by name.
//
// One background thread reads the interfaces when the kernel reports a change, because a query
// blocks while another process changes interfaces. state() only reads memory.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

namespace posthaste::dataplane {

struct InterfaceState {
    std::uint32_t mtu = 0;
    // Generation number: increases whenever a different kernel interface (ifindex) gets the watched
    // name, as after deletion and recreation.
    std::uint32_t life = 0;
    bool exists = false;
    bool link = false;  // the interface is up and has carrier

    bool operator==(const InterfaceState&) const = default;
};

class InterfaceWatch {
  public:
    // Queries the interface once, which may block in the kernel.
    explicit InterfaceWatch(const std::string& interface);
    // Not inline: this folder is compiled without RTTI, so its shared_ptrs must be destroyed here.
    ~InterfaceWatch();
    InterfaceWatch(InterfaceWatch&& other) noexcept;
    InterfaceWatch& operator=(InterfaceWatch&& other) noexcept;

    [[nodiscard]] InterfaceState state() const noexcept;

  private:
    // An InterfaceState packed into 64 bits. The background thread writes it.
    std::shared_ptr<std::atomic<std::uint64_t>> packed_;
};

}  // namespace posthaste::dataplane
