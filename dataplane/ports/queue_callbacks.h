// SPDX-License-Identifier: BSD-3-Clause
// QueueCallbacks: functions that DPDK calls on lcores, within rte_eth_rx_burst() and
// rte_eth_tx_burst(). Add and destroy them only while no lcore uses the device, and before it is
// closed.
#pragma once

#include <cstdint>
#include <vector>

struct rte_eth_rxtx_callback;
struct rte_mbuf;

namespace posthaste::dataplane {

class QueueCallbacks {
  public:
    // As rte_rx_callback_fn and rte_tx_callback_fn.
    using OnReceive = std::uint16_t (*)(
        std::uint16_t, std::uint16_t, rte_mbuf**, std::uint16_t, std::uint16_t, void*);
    using OnTransmit =
        std::uint16_t (*)(std::uint16_t, std::uint16_t, rte_mbuf**, std::uint16_t, void*);

    QueueCallbacks() = default;

    ~QueueCallbacks() { clear(); }

    QueueCallbacks(const QueueCallbacks&) = delete;
    QueueCallbacks& operator=(const QueueCallbacks&) = delete;

    // Both return false if DPDK refuses the callback.
    [[nodiscard]] bool on_receive(std::uint16_t ethdev,
                                  std::uint16_t queue,
                                  OnReceive call,
                                  void* argument);
    [[nodiscard]] bool on_transmit(std::uint16_t ethdev,
                                   std::uint16_t queue,
                                   OnTransmit call,
                                   void* argument);
    void clear() noexcept;

  private:
    struct Added {
        const rte_eth_rxtx_callback* callback;
        std::uint16_t ethdev;
        std::uint16_t queue;
        bool receives;
    };

    [[nodiscard]] bool keep(const Added& added);

    std::vector<Added> added_;
};

}  // namespace posthaste::dataplane
