// SPDX-License-Identifier: BSD-3-Clause
// Stream: one QUIC stream with its buffers, and StreamTable: the streams of a connection.
//
// A stream has no callbacks but one, which says that something has changed. Its user then looks.
#pragma once

#include <ngtcp2/ngtcp2.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "tools/daemon/events.h"
#include "tools/link/base/byte_queue.h"
#include "tools/link/base/protocol.h"
#include "tools/link/quic/gap_limit.h"
#include "tools/link/quic/memory.h"
#include "tools/link/quic/window.h"

namespace posthaste::link {

// Below this round trip, a stream waits for processes and not for the network.
inline constexpr Duration kShortPath = 2ms;

class StreamTable;

class Stream : public std::enable_shared_from_this<Stream> {
  public:
    Stream(StreamTable& table, std::int64_t id);

    // Called from the event loop, never from within ngtcp2.
    void on_change(Callback callback) { on_change_ = std::move(callback); }

    // --- from the peer ---
    [[nodiscard]] const ByteQueue& received() const { return received_; }

    // Drops bytes of received(), and lets the peer send more.
    void consume(std::size_t count);

    // No bytes will follow those of received(), and none is missing.
    [[nodiscard]] bool is_complete() const { return complete_; }

    // Asks the peer to send no more.
    void stop(Code code);

    // --- to the peer ---
    // Whether the stream takes more bytes now.
    [[nodiscard]] bool has_room();

    // As in ByteQueue.
    [[nodiscard]] std::span<std::uint8_t> space() { return sending_.space(); }

    void commit(std::size_t count);
    void write(Bytes bytes);
    // No more bytes follow. The code of a failed command follows them as a reset.
    void finish(Code code = Code::done);

    // The peer has all bytes that were written.
    [[nodiscard]] bool is_delivered() const { return sending_.empty(); }

    [[nodiscard]] std::uint64_t delivered_bytes() const { return acknowledged_; }

    // --- both directions ---
    // Resets what has not ended. Each stream must end by this, or by finish() and its peer.
    void abort(Code code);

    // The peer does not answer, so nothing moves.
    [[nodiscard]] bool is_in_outage() const;

    // Nothing more comes or leaves. The code is `done` if both sides have finished.
    [[nodiscard]] const std::optional<Code>& end() const { return end_; }

  private:
    friend class StreamTable;

    [[nodiscard]] bool has_unsent() const;
    void take(Bytes bytes, bool last);
    [[nodiscard]] Duration round_trip() const;
    void plan_review();
    void acknowledge(std::size_t count);
    void ended(Code code);
    void closed(Code code);
    void apply_abort();

    StreamTable* table_;  // null once ngtcp2 has forgotten the stream
    std::int64_t id_;
    Callback on_change_;
    Task changed_;
    std::optional<Code> end_;
    std::optional<Code> abort_;           // that has not been sent
    std::optional<Code> after_delivery_;  // then it becomes `abort_`

    ByteQueue received_;
    Window window_;
    Timer review_;  // runs while the window has grown
    std::size_t unannounced_ = 0;
    bool complete_ = false;
    bool stopped_ = false;

    ByteQueue sending_;  // what is not acknowledged
    Allowance sending_max_;
    GapLimit gaps_;
    std::size_t sent_ = 0;  // of `sending_`
    std::uint64_t acknowledged_ = 0;
    bool finishing_ = false;
    bool shut_ = false;    // the end has been sent, or nothing more may be
    bool queued_ = false;  // for its turn to send
    bool wants_room_ = false;
};

class StreamTable {
  public:
    // `wake` asks for a call of write_packet().
    explicit StreamTable(Callback wake) : wake_(std::move(wake)) {}

    ~StreamTable() { close_all(Code::reset); }

    void attach(ngtcp2_conn* conn) { conn_ = conn; }

    void set_outage(bool outage) { outage_ = outage; }

    [[nodiscard]] QuicMemory& memory() { return memory_; }

    // Sets ngtcp2's callbacks for streams. Their user data must be a StreamTable.
    static void set_callbacks(ngtcp2_callbacks& callbacks);

    // Null: the peer allows no more.
    [[nodiscard]] std::shared_ptr<Stream> open();

    // Those that the peer has opened since the last call.
    [[nodiscard]] std::vector<std::shared_ptr<Stream>> take_opened() {
        return std::exchange(opened_, {});
    }

    [[nodiscard]] std::size_t size() const { return streams_.size(); }

    // Of all streams, as far as they have come without a gap.
    [[nodiscard]] std::uint64_t received_bytes() const { return received_bytes_; }

    [[nodiscard]] bool has_unsent() { return next_to_send() != nullptr; }

    // Whether a stream has sent bytes of which the peer may have got none.
    [[nodiscard]] bool has_unheard_stream() const;

    // Fills a packet; the streams take turns. Returns its length, 0, or an error of ngtcp2.
    [[nodiscard]] ngtcp2_ssize write_packet(std::span<std::uint8_t> packet, ngtcp2_tstamp now);

    // A packet has come. Streams that their GapLimit has held try again.
    void release_held() {
        for (; !held_.empty(); held_.pop_back()) {
            sending_.push_back(std::move(held_.back()));
        }
    }

    // The connection has ended.
    void close_all(Code code);

  private:
    friend class Stream;

    const std::shared_ptr<Stream>& add(std::int64_t id);
    void remove(Stream& stream, Code code);
    void queue(Stream& stream);
    [[nodiscard]] Stream* next_to_send();
    [[nodiscard]] ngtcp2_ssize write_stream(Stream& stream,
                                            std::span<std::uint8_t> packet,
                                            ngtcp2_tstamp now);

    QuicMemory memory_;
    ngtcp2_conn* conn_ = nullptr;
    Callback wake_;
    bool outage_ = false;
    std::uint64_t received_bytes_ = 0;
    std::unordered_map<std::int64_t, std::shared_ptr<Stream>> streams_;
    std::deque<std::shared_ptr<Stream>> sending_;
    std::vector<std::shared_ptr<Stream>> held_;  // they still count as queued
    std::vector<std::shared_ptr<Stream>> opened_;
};

}  // namespace posthaste::link
