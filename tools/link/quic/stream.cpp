// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/quic/stream.h"

#include <algorithm>
#include <array>

#include "tools/daemon/log.h"
#include "tools/link/quic/ngtcp2_versions.h"

namespace posthaste::link {

namespace {

constexpr std::size_t kUnsentMax = 128 << 10;
// ngtcp2 announces room only when it exceeds half of the first window.
constexpr std::size_t kWindowStep = kStreamBytes / 4;

Stream& stream_of(void* data) {
    return *static_cast<Stream*>(data);
}

}  // namespace

Stream::Stream(StreamTable& table, std::int64_t id)
    : table_(&table),
      id_(id),
      changed_([this] {
          const std::shared_ptr<Stream> kept = shared_from_this();
          apply_abort();
          if (const Callback tell = on_change_) {
              tell();
          }
      }),
      window_(table.memory().share(), Clock::now()),
      review_([this] {
          window_.review(received_.size());
          plan_review();
      }),
      sending_max_(table.memory().share()) {}

void Stream::take(Bytes bytes, bool last) {
    table_->received_bytes_ += bytes.size();
    if (last) {
        table_->wake_();  // the peer keeps the stream until its end is acknowledged
    }
    if (stopped_ || end_) {
        return;
    }
    if (!window_.cover(received_.size() + bytes.size())) {
        complain(
            "reset a stream: too much data is queued for programs that are not reading; check "
            "those programs");
        abort_ = Code::no_memory;
        ended(Code::reset);
        return;
    }
    received_.append(bytes);
    complete_ = last;
    plan_review();
    changed_.schedule();
}

Duration Stream::round_trip() const {
    return std::max(Duration(ng::statistics(table_->conn_).min_rtt), kShortPath);
}

void Stream::plan_review() {
    if (window_.bytes() > kStreamBytes && !review_.is_running() && table_ != nullptr) {
        review_.in(1s + 8 * round_trip());
    }
}

void Stream::consume(std::size_t count) {
    received_.drop(count);
    if (table_ == nullptr || count == 0) {
        return;
    }
    const std::size_t more = window_.consume(count, round_trip(), Clock::now());
    ngtcp2_conn_extend_max_stream_offset(table_->conn_, id_, more);
    plan_review();
    unannounced_ += more;
    if (unannounced_ >= kWindowStep) {
        unannounced_ %= kWindowStep;
        table_->wake_();
    }
}

void Stream::stop(Code code) {
    received_.drop(received_.size());
    if (table_ != nullptr && !stopped_) {
        stopped_ = true;
        ng::stop_sending(table_->conn_, id_, static_cast<std::uint64_t>(code));
        table_->wake_();
    }
}

bool Stream::has_room() {
    const bool reads_ahead = sending_.size() - sent_ >= kUnsentMax;
    if (!reads_ahead && sending_.size() >= sending_max_.bytes()) {
        sending_max_.grow();
    }
    wants_room_ = reads_ahead || sending_.size() >= sending_max_.bytes();
    return !wants_room_ && !shut_ && !end_;
}

void Stream::commit(std::size_t count) {
    sending_.commit(count);
    if (table_ != nullptr) {
        table_->queue(*this);
    }
}

void Stream::write(Bytes bytes) {
    sending_.append(bytes);
    commit(0);
}

void Stream::finish(Code code) {
    if (code == Code::done) {
        finishing_ = true;
        commit(0);
    } else {
        after_delivery_ = code;
        changed_.schedule();
    }
}

bool Stream::is_in_outage() const {
    return table_ != nullptr && table_->outage_;
}

bool Stream::has_unsent() const {
    return !shut_ && (sent_ < sending_.size() || finishing_);
}

void Stream::acknowledge(std::size_t count) {
    sending_.drop(count);
    sent_ -= count;
    acknowledged_ += count;
    gaps_.acknowledged(count);
    if (sending_.empty() || sending_max_.exceeds_share()) {
        sending_max_.shrink_to(sending_.size());
    }
    if (wants_room_ || abort_ || sending_.empty()) {
        changed_.schedule();
    }
}

void Stream::abort(Code code) {
    on_change_ = nullptr;
    abort_ = code;
    apply_abort();
}

// ngtcp2 does not answer the reset of a stream that it has not seen. The stream would then stay
// here for ever. So the reset of our own stream waits until its first byte has arrived.
void Stream::apply_abort() {
    if (after_delivery_ && is_delivered() && !abort_) {
        abort_ = std::exchange(after_delivery_, std::nullopt);
    }
    if (!abort_ || table_ == nullptr ||
        (acknowledged_ == 0 && !shut_ && ngtcp2_conn_is_local_stream(table_->conn_, id_) != 0)) {
        return;
    }
    const Code code = *std::exchange(abort_, std::nullopt);
    stop(code);
    ng::reset_stream(table_->conn_, id_, static_cast<std::uint64_t>(code));
    shut_ = true;
    table_->wake_();
}

void Stream::ended(Code code) {
    end_ = end_.value_or(code);
    changed_.schedule();
}

void Stream::closed(Code code) {
    table_ = nullptr;
    shut_ = true;
    ended(code);
}

void StreamTable::set_callbacks(ngtcp2_callbacks& callbacks) {
    callbacks.stream_open = [](ngtcp2_conn*, std::int64_t id, void* table) {
        auto& self = *static_cast<StreamTable*>(table);
        self.opened_.push_back(self.add(id));
        return 0;
    };
    // Only the windows of streams limit the peer. So a slow stream holds up no other.
    callbacks.recv_stream_data = [](ngtcp2_conn* conn,
                                    std::uint32_t flags,
                                    std::int64_t,
                                    std::uint64_t,
                                    const std::uint8_t* data,
                                    std::size_t bytes,
                                    void*,
                                    void* stream) {
        stream_of(stream).take({data, bytes}, (flags & NGTCP2_STREAM_DATA_FLAG_FIN) != 0);
        ngtcp2_conn_extend_max_offset(conn, bytes);
        return 0;
    };
    callbacks.acked_stream_data_offset =
        [](ngtcp2_conn*, std::int64_t, std::uint64_t, std::uint64_t bytes, void*, void* stream) {
            stream_of(stream).acknowledge(bytes);
            return 0;
        };
    callbacks.extend_max_stream_data =
        [](ngtcp2_conn*, std::int64_t, std::uint64_t, void* table, void* stream) {
            if (stream != nullptr) {
                static_cast<StreamTable*>(table)->queue(stream_of(stream));
            }
            return 0;
        };
    // After stop(), the peer's reset is only the answer to that.
    callbacks.stream_reset =
        [](ngtcp2_conn*, std::int64_t, std::uint64_t, std::uint64_t code, void*, void* stream) {
            if (stream != nullptr && !stream_of(stream).stopped_) {
                stream_of(stream).complete_ |= command_status(Code{code}) != 0;  // see finish()
                stream_of(stream).ended(Code{code});
            }
            return 0;
        };
    callbacks.stream_close = [](ngtcp2_conn*,
                                std::uint32_t flags,
                                std::int64_t,
                                std::uint64_t code,
                                void* table,
                                void* stream) {
        const bool has_code = (flags & NGTCP2_STREAM_CLOSE_FLAG_APP_ERROR_CODE_SET) != 0;
        static_cast<StreamTable*>(table)->remove(stream_of(stream),
                                                 has_code ? Code{code} : Code::done);
        return 0;
    };
}

const std::shared_ptr<Stream>& StreamTable::add(std::int64_t id) {
    const std::shared_ptr<Stream>& stream = streams_[id] = std::make_shared<Stream>(*this, id);
    ngtcp2_conn_set_stream_user_data(conn_, id, stream.get());
    return stream;
}

void StreamTable::remove(Stream& stream, Code code) {
    const std::int64_t id = stream.id_;
    if (ngtcp2_conn_is_local_stream(conn_, id) == 0) {
        ngtcp2_conn_extend_max_streams_bidi(conn_, 1);
    }
    stream.closed(code);
    streams_.erase(id);
}

std::shared_ptr<Stream> StreamTable::open() {
    std::int64_t id = 0;
    return ngtcp2_conn_open_bidi_stream(conn_, &id, nullptr) == 0 ? add(id) : nullptr;
}

bool StreamTable::has_unheard_stream() const {
    return std::ranges::any_of(streams_, [](const auto& each) {
        return each.second->acknowledged_ == 0 && !each.second->is_delivered();
    });
}

void StreamTable::close_all(Code code) {
    for (const auto& [id, stream] : streams_) {
        stream->closed(code);
    }
    streams_.clear();
    sending_.clear();
    held_.clear();
    opened_.clear();
}

void StreamTable::queue(Stream& stream) {
    if (!stream.queued_ && stream.has_unsent()) {
        stream.queued_ = true;
        sending_.push_back(stream.shared_from_this());
        wake_();
    }
}

Stream* StreamTable::next_to_send() {
    for (; !sending_.empty(); sending_.pop_front()) {
        Stream& stream = *sending_.front();
        if (!stream.has_unsent()) {
            stream.queued_ = false;
        } else if (stream.gaps_.allows_frame(
                       [this] { return ng::statistics(conn_).bytes_in_flight; })) {
            return &stream;
        } else {
            held_.push_back(std::move(sending_.front()));
        }
    }
    return nullptr;
}

// The stream is the first in `sending_`.
ngtcp2_ssize StreamTable::write_stream(Stream& stream,
                                       std::span<std::uint8_t> packet,
                                       ngtcp2_tstamp now) {
    std::array<iovec, 2> parts{};
    std::array<ngtcp2_vec, 2> data{};
    std::size_t count = 0;
    std::size_t end = stream.sent_;
    for (const iovec& part : stream.sending_.describe(stream.sent_, parts)) {
        data[count++] = {static_cast<std::uint8_t*>(part.iov_base), part.iov_len};
        end += part.iov_len;
    }
    const bool last = stream.finishing_ && end == stream.sending_.size();
    const std::uint32_t flags =
        NGTCP2_WRITE_STREAM_FLAG_MORE | (last ? NGTCP2_WRITE_STREAM_FLAG_FIN : 0);
    ngtcp2_ssize taken = -1;
    const ngtcp2_ssize result = ngtcp2_conn_writev_stream(conn_,
                                                          nullptr,
                                                          nullptr,
                                                          packet.data(),
                                                          packet.size(),
                                                          &taken,
                                                          flags,
                                                          stream.id_,
                                                          data.data(),
                                                          count,
                                                          now);
    const bool blocked = result == NGTCP2_ERR_STREAM_DATA_BLOCKED;
    const bool refused =
        result == NGTCP2_ERR_STREAM_SHUT_WR || result == NGTCP2_ERR_STREAM_NOT_FOUND;
    if (taken < 0 && !blocked && !refused) {
        return result;
    }
    if (taken > 0) {
        stream.sent_ += static_cast<std::size_t>(taken);
        stream.gaps_.sent(static_cast<std::size_t>(taken));
    }
    stream.shut_ = refused || (last && taken >= 0 && stream.sent_ == end);
    if (refused || (stream.wants_room_ && stream.sending_.size() - stream.sent_ < kUnsentMax)) {
        stream.changed_.schedule();
    }
    stream.queued_ = !blocked;
    if (blocked) {
        sending_.pop_front();
    } else if (sending_.size() > 1) {
        sending_.push_back(std::move(sending_.front()));
        sending_.pop_front();
    }
    return blocked || refused ? NGTCP2_ERR_WRITE_MORE : result;
}

ngtcp2_ssize StreamTable::write_packet(std::span<std::uint8_t> packet, ngtcp2_tstamp now) {
    // A stream that the connection's window blocks would get no call when that opens.
    const bool has_window = ngtcp2_conn_get_max_data_left(conn_) >= packet.size();
    for (;;) {
        Stream* const stream = has_window ? next_to_send() : nullptr;
        const ngtcp2_ssize result =
            stream != nullptr
                ? write_stream(*stream, packet, now)
                : ngtcp2_conn_write_pkt(conn_, nullptr, nullptr, packet.data(), packet.size(), now);
        if (result != NGTCP2_ERR_WRITE_MORE) {
            return result;
        }
    }
}

}  // namespace posthaste::link
