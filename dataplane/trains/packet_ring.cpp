// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/trains/packet_ring.h"

#include <linux/if_packet.h>
#include <linux/sock_diag.h>
#include <rte_ether.h>
#include <rte_mbuf.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "dataplane/trains/queue_room.h"

namespace posthaste::dataplane {

std::uint16_t PacketRing::receive(std::span<rte_mbuf*> frames) noexcept {
    std::uint16_t count = 0;
    std::uint64_t total = 0;
    while (count < frames.size()) {
        tpacket2_hdr* const slot = train_.has_segments() ? nullptr : filled_slot(0);
        const bool waits = slot != nullptr || train_.has_segments();
        rte_mbuf* frame = waits ? rte_pktmbuf_alloc(options_.pool) : nullptr;
        if (frame == nullptr) {
            break;
        }
        const std::span out(rte_pktmbuf_mtod(frame, std::uint8_t*), rte_pktmbuf_tailroom(frame));
        const std::uint32_t bytes = slot != nullptr ? take_slot(*slot, out) : take_segment(out);
        if (bytes == 0) [[unlikely]] {
            rte_pktmbuf_free(frame);
            break;
        }
        frame->pkt_len = bytes;
        frame->data_len = static_cast<std::uint16_t>(bytes);
        frame->port = options_.ethdev;
        frame->ol_flags |= flags_;
        if (vlan_tag_) {  // the kernel has stripped the VLAN tag; put it back
            frame->vlan_tci = *vlan_tag_;
            static_cast<void>(rte_vlan_insert(&frame));
        }
        total += frame->pkt_len;
        frames[count++] = frame;
    }
    if (count > 0) {
        counters_.frames.add(count);
        counters_.bytes.add(total);
    }
    return count;
}

tpacket2_hdr* PacketRing::filled_slot(std::size_t ahead) const noexcept {
    auto* const slot =
        reinterpret_cast<tpacket2_hdr*>(&options_.slots[index_of(ahead) * options_.slot_bytes]);
    const bool filled = (__atomic_load_n(&slot->tp_status, __ATOMIC_ACQUIRE) & TP_STATUS_USER) != 0;
    return filled ? slot : nullptr;
}

std::uint32_t PacketRing::take_slot(tpacket2_hdr& slot, std::span<std::uint8_t> out) noexcept {
    const std::uint32_t status = slot.tp_status;
    const std::span head(reinterpret_cast<const std::uint8_t*>(&slot) + slot.tp_mac,
                         slot.tp_snaplen);
    vlan_tag_ =
        (status & TP_STATUS_VLAN_VALID) != 0 ? std::optional(slot.tp_vlan_tci) : std::nullopt;
    // Splitting a GSO batch gives its segments new checksums, which could hide corruption. So split
    // only a frame that the kernel has built itself or whose checksum it has verified.
    if ((status & (TP_STATUS_CSUMNOTREADY | TP_STATUS_CSUM_VALID)) != 0) {
        train_ = Train::of(head, slot.tp_len);
    }
    std::uint32_t bytes = 0;
    if (train_.has_segments()) {
        load_train(slot, head);
        bytes = take_segment(out);
    } else {
        flags_ = 0;
        bytes = static_cast<std::uint32_t>(std::min(head.size(), out.size()));
        std::memcpy(out.data(), head.data(), bytes);
        if ((status & TP_STATUS_COPY) != 0) [[unlikely]] {
            // The frame was too long for its ring slot. Discard the full copy that is queued on the
            // socket; the `parse` stage drops the truncated frame.
            take_copy({}, slot.tp_len);
        }
    }
    read_ = filled_slot(1) == nullptr ? Read{} : Read{read_.slots + 1, read_.bytes + slot.tp_len};
    __atomic_store_n(&slot.tp_status, TP_STATUS_KERNEL, __ATOMIC_RELEASE);
    next_ = index_of(1);
    return bytes;
}

std::uint32_t PacketRing::take_segment(std::span<std::uint8_t> out) noexcept {
    return train_.has_segments() ? train_.cut(train_bytes_.data(), out) : 0;
}

void PacketRing::load_train(const tpacket2_hdr& slot, std::span<const std::uint8_t> head) noexcept {
    flags_ = has_room() ? kQueueHasRoom : 0;
    if ((slot.tp_status & TP_STATUS_COPY) == 0 || !take_copy(train_bytes_, slot.tp_len)) {
        const std::size_t bytes = std::min(head.size(), train_bytes_.size());
        std::memcpy(train_bytes_.data(), head.data(), bytes);
        counters_.missed.add(train_.limit_to(static_cast<std::uint32_t>(bytes)));
    }
}

bool PacketRing::take_copy(std::span<std::uint8_t> out, std::uint32_t frame_bytes) const noexcept {
    const auto take = [&] {
        return recv(options_.socket, out.data(), out.size(), MSG_DONTWAIT | MSG_TRUNC);
    };
    ssize_t bytes = take();
    while (bytes < 0 && errno == ENETDOWN) {  // reported once each time the interface goes down
        bytes = take();
    }
    return bytes == static_cast<ssize_t>(frame_bytes);
}

// False if the ring or the socket's buffer is overloaded: still over half full, although half of
// its capacity has been read since the ring was last empty.
bool PacketRing::has_room() const noexcept {
    if (filled_slot(1) == nullptr) {
        return true;
    }
    std::array<std::uint32_t, SK_MEMINFO_VARS> memory{};
    socklen_t size = sizeof memory;
    return (read_.slots <= count_ / 2 || filled_slot(count_ / 2) == nullptr) &&
           getsockopt(options_.socket, SOL_SOCKET, SO_MEMINFO, memory.data(), &size) == 0 &&
           !stays_half_full(memory[SK_MEMINFO_RMEM_ALLOC], read_.bytes, memory[SK_MEMINFO_RCVBUF]);
}

}  // namespace posthaste::dataplane
