// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/policy/inbox.h"

#include <rte_mbuf.h>
#include <rte_ring.h>

#include <array>
#include <cstdlib>
#include <cstring>

#include "dataplane/stages/receive.h"
#include "dataplane/stages/recipient_mark.h"
#include "routing/base/check.h"

namespace posthaste::dataplane {

namespace {

// A frame takes several elements of the ring. They are enqueued in one call, so they stay adjacent.
constexpr unsigned kElementBytes = 128;
constexpr unsigned kElements = 16'384;

unsigned elements_for(std::size_t bytes) noexcept {
    return static_cast<unsigned>((bytes + kElementBytes - 1) / kElementBytes);
}

}  // namespace

struct PolicyInbox::Head {
    routing::FrameFacts facts;
    Revisit revisit = Revisit::none;
};

// Scratch buffers. Left uninitialised, so that a router without policies never touches them.
struct PolicyInbox::Memory {  // NOLINT(*-member-init)
    using Frame = std::array<std::uint8_t, routing::WholeFrame::kMax>;

    Frame to_send;
    Frame next;
    std::array<Frame, 2> of_stages;
    std::array<std::uint16_t, 32'768> places;
};

PolicyInbox::PolicyInbox(void (*wake)(void*), void* worker)
    : wake_(wake), worker_(worker), memory_(std::make_unique_for_overwrite<Memory>()) {
    const std::size_t bytes = sizeof(rte_ring) + std::size_t{kElements} * kElementBytes;
    ring_ = static_cast<rte_ring*>(std::aligned_alloc(RTE_CACHE_LINE_SIZE, bytes));
    CHECK(ring_ != nullptr && rte_ring_init(ring_, "policy", kElements, RING_F_SC_DEQ) == 0);
}

PolicyInbox::~PolicyInbox() {
    std::free(ring_);
}

bool PolicyInbox::send(PolicyInbox& to,
                       const routing::WholeFrame& frame,
                       Revisit revisit) noexcept {
    const Head head{frame.facts, revisit};
    std::uint8_t* const bytes = memory_->to_send.data();
    std::memcpy(bytes, &head, sizeof head);
    std::memcpy(bytes + sizeof head, frame.data, frame.facts.bytes());
    const unsigned count = elements_for(sizeof head + frame.facts.bytes());
    if (rte_ring_mp_enqueue_bulk_elem(to.ring_, bytes, kElementBytes, count, nullptr) == 0) {
        return false;
    }
    to.wake_(to.worker_);
    return true;
}

bool PolicyInbox::has_room(std::size_t frames, std::size_t bytes) const noexcept {
    const std::uint32_t pushed = __atomic_load_n(&ring_->prod.tail, __ATOMIC_RELAXED);
    const std::size_t wanted = frames + elements_for(bytes + frames * sizeof(Head));
    return pushed - ring_->cons.tail + wanted <= ring_->capacity;
}

bool PolicyInbox::empty() const noexcept {
    return !has_next_ && __atomic_load_n(&ring_->prod.tail, __ATOMIC_RELAXED) == ring_->cons.tail;
}

bool PolicyInbox::read_next() noexcept {
    std::uint8_t* const bytes = memory_->next.data();
    if (!has_next_ && rte_ring_sc_dequeue_bulk_elem(ring_, bytes, kElementBytes, 1, nullptr) == 1) {
        Head head;
        std::memcpy(&head, bytes, sizeof head);
        const unsigned rest = elements_for(sizeof head + head.facts.bytes()) - 1;
        rte_ring_sc_dequeue_bulk_elem(ring_, bytes + kElementBytes, kElementBytes, rest, nullptr);
        has_next_ = true;
    }
    return has_next_;
}

bool PolicyInbox::fill(Burst& burst, rte_mempool* pool, std::uint32_t now_ms) noexcept {
    std::array<rte_mbuf*, kBurstMax> frames;
    unsigned count = 0;
    Head first;
    while (count < kBurstMax && read_next()) {
        Head head;
        std::memcpy(&head, memory_->next.data(), sizeof head);
        first = count == 0 ? head : first;
        if (head.facts.ingress != first.facts.ingress || head.revisit != first.revisit) {
            break;
        }
        frames[count] = mbuf_of({head.facts, memory_->next.data() + sizeof head}, pool);
        if (frames[count] == nullptr) {
            break;
        }
        ++count;
        has_next_ = false;
    }
    if (count > 0) {
        begin(burst, first.facts.ingress, now_ms);
        take(burst, std::span(frames).first(count));
        burst.origin = Origin::resubmitted;
        burst.revisit = first.revisit;
    }
    return count > 0;
}

std::uint8_t* PolicyInbox::frame_buffer(unsigned which) noexcept {
    return memory_->of_stages[which].data();
}

std::span<std::uint16_t> PolicyInbox::places() noexcept {
    return memory_->places;
}

rte_mbuf* mbuf_of(const routing::WholeFrame& frame, rte_mempool* pool) noexcept {
    rte_mbuf* first = nullptr;
    for (std::span rest = frame.all(); !rest.empty();) {
        rte_mbuf* const segment = pool == nullptr ? nullptr : rte_pktmbuf_alloc(pool);
        if (segment == nullptr) {
            rte_pktmbuf_free(first);
            return nullptr;
        }
        const auto part = static_cast<std::uint16_t>(
            std::min<std::size_t>(rest.size(), rte_pktmbuf_tailroom(segment)));
        std::memcpy(rte_pktmbuf_append(segment, part), rest.data(), part);
        rest = rest.subspan(part);
        if (first == nullptr) {
            first = segment;
        } else {
            static_cast<void>(rte_pktmbuf_chain(first, segment));  // far below the segment limit
        }
    }
    if (first != nullptr) {
        first->ol_flags =
            RTE_MBUF_F_RX_L4_CKSUM_GOOD | (frame.facts.has_new_destination ? kRedirectedMark : 0);
        mark_recipient(*first, frame.facts.recipient);
    }
    return first;
}

}  // namespace posthaste::dataplane
