// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/transmit_rings.h"

#include <linux/if_packet.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>

namespace posthaste::dataplane {

namespace {

// Length to which a refused frame is truncated. Any interface accepts it.
constexpr std::uint32_t kShortBytes = 60;
// Shorter frames are never truncated: they fit IPv4's minimum MTU, 576 plus the Ethernet header.
constexpr std::uint32_t kRefusedMin = 590;
// Retries of a refused frame before it is truncated, in case the receiver's queue was only full.
constexpr int kRefusalsMax = 3;

// The rings registered by watch_transmit_ring(), indexed by socket file descriptor. A socket with a
// higher descriptor cannot be registered.
std::array<std::atomic<TransmitRing*>, 4'096> rings;

long start_transmission(int fd, int flags) noexcept {
    return syscall(SYS_sendto, fd, nullptr, 0, flags, nullptr, 0);
}

TransmitRing* ring_of(int fd) noexcept {
    const auto index = static_cast<unsigned>(fd);
    return index < rings.size() ? rings[index].load(std::memory_order_acquire) : nullptr;
}

// Resumes the transmission of a ring after the kernel has refused a frame, and truncates a frame
// that keeps being refused. Returns like sendto(). Runs on the lcore that sends.
long send_rest(int fd, int flags) noexcept {
    TransmitRing* const ring = ring_of(fd);
    const tpacket2_hdr* last = nullptr;
    int refusals = 0;  // consecutive refusals of the same frame
    while (tpacket2_hdr* const frame = ring == nullptr ? nullptr : ring->next()) {
        refusals = frame == last ? refusals + 1 : 1;
        last = frame;
        if (refusals > kRefusalsMax) {
            if (!ring->shorten(*frame)) {
                break;
            }
            refusals = 0;
        }
        if (const long sent = start_transmission(fd, flags); sent >= 0) {
            return sent;
        }
    }
    return -1;
}

}  // namespace

tpacket2_hdr* TransmitRing::at(std::uint32_t slot) const noexcept {
    return reinterpret_cast<tpacket2_hdr*>(frames_ + std::size_t{slot} * slot_bytes_);
}

// The kernel's next frame is the pending frame whose predecessor in the ring is not pending.
tpacket2_hdr* TransmitRing::next() const noexcept {
    bool before = at(count_ - 1)->tp_status == TP_STATUS_SEND_REQUEST;
    for (std::uint32_t slot = 0; slot < count_; ++slot) {
        const bool waits = at(slot)->tp_status == TP_STATUS_SEND_REQUEST;
        if (waits && !before) {
            return at(slot);
        }
        before = waits;
    }
    return nullptr;
}

bool TransmitRing::shorten(tpacket2_hdr& frame) noexcept {
    if (frame.tp_len < kRefusedMin) {
        return false;
    }
    const std::uint32_t known = refused_.load(std::memory_order_relaxed);
    if (known == 0 || frame.tp_len < known) {
        refused_.store(frame.tp_len, std::memory_order_relaxed);
    }
    frame.tp_len = kShortBytes;
    return true;
}

std::unique_ptr<TransmitRing> watch_transmit_ring(int fd,
                                                  std::span<std::uint8_t> slots,
                                                  std::uint32_t slot_bytes) {
    if (static_cast<unsigned>(fd) >= rings.size()) {
        return nullptr;
    }
    auto ring = std::make_unique<TransmitRing>(
        slots.data(), slot_bytes, static_cast<std::uint32_t>(slots.size() / slot_bytes));
    rings[static_cast<unsigned>(fd)].store(ring.get(), std::memory_order_release);
    return ring;
}

void forget_transmit_ring(int fd) noexcept {
    if (static_cast<unsigned>(fd) < rings.size()) {
        rings[static_cast<unsigned>(fd)].store(nullptr, std::memory_order_release);
    }
}

}  // namespace posthaste::dataplane

// Replaces the C library's sendto(). A call without data starts the transmission of a ring.
extern "C" ssize_t sendto(
    int fd, const void* data, size_t bytes, int flags, const sockaddr* to, socklen_t to_bytes) {
    long sent = syscall(SYS_sendto, fd, data, bytes, flags, to, to_bytes);
    if (sent < 0 && errno == ENOBUFS && data == nullptr) {
        sent = posthaste::dataplane::send_rest(fd, flags);
        errno = ENOBUFS;
    }
    return sent;
}
