// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/trace/recording.h"

#include <rte_cycles.h>
#include <rte_mbuf.h>

#include <algorithm>

namespace posthaste::dataplane {

FrameSegments FrameSegments::of(const rte_mbuf& frame) noexcept {
    return {{rte_pktmbuf_mtod(&frame, const std::uint8_t*), frame.data_len}, frame.next};
}

FrameRecord* Recording::add(unsigned writer,
                            const FrameSegments& frame,
                            const FrameRecord& record,
                            std::uint32_t now_ms) noexcept {
    if (!is_open()) {
        return nullptr;
    }
    Ring& ring = rings_[writer];
    if (ring.added - ring.popped.load(std::memory_order_acquire) == options_.slots ||
        (options_.rate != 0 && !ring.rate.take(now_ms))) {
        ring.lost.add(1);
        return nullptr;
    }
    if (left_.fetch_sub(1, std::memory_order_relaxed) <= 0) {
        return nullptr;  // another writer has just recorded the last frame allowed
    }
    const std::size_t slot = ring.added++ % options_.slots;
    FrameRecord& added = ring.records[slot] = record;
    added.tsc = rte_rdtsc();
    added.length = 0;
    auto room = std::span(ring.bytes).subspan(slot * options_.frame_bytes, options_.frame_bytes);
    for (FrameSegments rest = frame;; rest = FrameSegments::of(*rest.next)) {
        const std::size_t part = std::min(room.size(), rest.first.size());
        std::copy_n(rest.first.begin(), part, room.begin());
        room = room.subspan(part);
        added.length += static_cast<std::uint32_t>(rest.first.size());
        if (rest.next == nullptr) {
            return &added;
        }
    }
}

void Recording::add_if_matching(unsigned writer,
                                const FrameSegments& frame,
                                const FrameRecord& record,
                                std::uint32_t now_ms) noexcept {
    const FrameFilter& filter = options_.filter;
    if ((record.verdict != FrameVerdict::sent || options_.sent) &&
        filter.matches_port(record.port) && filter.matches_reason(record.reason) &&
        filter.matches_bytes(frame.first)) {
        add(writer, frame, record, now_ms);
    }
}

void Recording::commit(unsigned writer) noexcept {
    rings_[writer].committed.store(rings_[writer].added, std::memory_order_release);
}

std::optional<RecordedFrame> Recording::front() const noexcept {
    std::optional<RecordedFrame> oldest;
    for (unsigned writer = 0; writer < rings_.size(); ++writer) {
        const Ring& ring = rings_[writer];
        const std::uint64_t popped = ring.popped.load(std::memory_order_relaxed);
        if (popped == ring.committed.load(std::memory_order_acquire)) {
            continue;
        }
        const std::size_t slot = popped % options_.slots;
        const FrameRecord& record = ring.records[slot];
        if (!oldest || record.tsc < oldest->record->tsc) {
            const std::size_t kept = std::min(record.length, options_.frame_bytes);
            oldest = RecordedFrame{
                &record, std::span(ring.bytes).subspan(slot * options_.frame_bytes, kept), writer};
        }
    }
    return oldest;
}

void Recording::pop(const RecordedFrame& frame) noexcept {
    rings_[frame.writer].popped.fetch_add(1, std::memory_order_release);
}

std::uint64_t Recording::lost() const noexcept {
    std::uint64_t sum = 0;
    for (const Ring& ring : rings_) {
        sum += ring.lost.read();
    }
    return sum;
}

std::uint64_t age_of(const FrameRecord& record) noexcept {
    return std::max<std::uint64_t>(rte_rdtsc(), record.tsc) - record.tsc;
}

}  // namespace posthaste::dataplane
