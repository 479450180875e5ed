// SPDX-License-Identifier: BSD-3-Clause
// Transmit rings of af_packet ports, and recovery from frames that the kernel refuses to send.
//
// The kernel sends the frames of a ring in order. If an interface refuses one, the kernel tries the
// same frame at each later call and sends nothing behind it (tpacket_snd() in
// net/packet/af_packet.c). A veth refuses frames that are longer than the MTU of its other end,
// since Linux 6.6 (veth_xmit() in drivers/net/veth.c). So one large message to a container with a
// small MTU would block all transmission on the port.
//
// DPDK's driver starts a transmission with sendto(), so the .cpp file replaces that function in
// this process. The replacement truncates a frame that is refused repeatedly, and sends the frames
// behind it. The receiver discards the truncated frame. Port::mtu() then reports a lower MTU, so
// that workers refuse messages of that size.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <span>

struct tpacket2_hdr;

namespace posthaste::dataplane {

class TransmitRing {
  public:
    // `frames`: the first of `count` slots of `slot_bytes` each.
    TransmitRing(std::uint8_t* frames, std::uint32_t slot_bytes, std::uint32_t count) noexcept
        : frames_(frames), slot_bytes_(slot_bytes), count_(count) {}

    // Returns the frame that the kernel sends next; null if none is pending.
    [[nodiscard]] tpacket2_hdr* next() const noexcept;
    // Truncates the frame, so that any interface accepts it. Returns false and does nothing if the
    // frame is already too short to exceed any MTU.
    [[nodiscard]] bool shorten(tpacket2_hdr& frame) noexcept;

    // Original length of the shortest frame that shorten() has truncated since the last call; 0:
    // none.
    [[nodiscard]] std::uint32_t take_refused() noexcept {
        return refused_.exchange(0, std::memory_order_relaxed);
    }

  private:
    [[nodiscard]] tpacket2_hdr* at(std::uint32_t slot) const noexcept;

    std::uint8_t* frames_;
    std::uint32_t slot_bytes_;
    std::uint32_t count_;
    std::atomic<std::uint32_t> refused_{0};
};

// Registers a packet socket's transmit ring, so that refused frames in it get truncated. Returns
// null if `fd` is too high for the table. Call forget_transmit_ring() before the driver closes the
// socket, while no lcore sends.
[[nodiscard]] std::unique_ptr<TransmitRing> watch_transmit_ring(int fd,
                                                                std::span<std::uint8_t> slots,
                                                                std::uint32_t slot_bytes);
void forget_transmit_ring(int fd) noexcept;

}  // namespace posthaste::dataplane
