// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/quic/connection.h"

#include <algorithm>
#include <array>
#include "tools/daemon/log.h"

namespace posthaste::link {

namespace {

constexpr Duration kRepeat = 250ms;   // between two tries of a path that is silent
constexpr Duration kSlowRepeat = 1s;  // after kLongSilence
constexpr Duration kOutage = 500ms;   // of silence, besides three round trips
constexpr Duration kGoneMax = 2s;
constexpr Duration kLongSilence = 10s;  // it ends a handshake
constexpr Duration kClosing = 3s;
constexpr Duration kClosingInSilence = 3600s;  // the peer may return with its streams
constexpr std::size_t kBurstBytes = 60'000;    // with their headers they make one train

bool is_short(const ng::Statistics& path) {
    return path.min_rtt < static_cast<ngtcp2_duration>(kShortPath / 1ns);
}

}  // namespace

Connection::Connection(const ConnectionContext& context,
                       const Id& peer,
                       std::uint64_t conversation,
                       Callback expired)
    : context_(context),
      peer_(peer),
      conversation_(conversation),
      session_(std::make_unique<Session>(
          context.credentials, conversation, [this] { send_.schedule(); })),
      send_([this] { send(); }, Turn::packets),
      due_([this] { send_.schedule(); }),
      silence_([this] { check_silence(); }),
      expiry_(std::move(expired)) {
    liveness_.waiting(Clock::now());
    silence_.every(kRepeat);
}

bool Connection::dial() {
    send_.schedule();
    return session_->dial(clock_.read(Clock::now()));
}

bool Connection::accept(const ngtcp2_pkt_hd& first, std::size_t streams_max) {
    side_ = Side::provider;
    return session_->accept(first, streams_max, clock_.read(Clock::now()));
}

void Connection::take_packet(Bytes packet, bool came_in_pieces) {
    const Time now = Clock::now();
    may_be_narrow_ |= came_in_pieces;
    // A copy says that the peer hears nothing.
    if (ending_ || std::exchange(last_received_, tag_of(packet)) == tag_of(packet)) {
        repeat_last_packet(now);
        return;
    }
    const std::uint64_t received = session_->received_bytes();
    if (const int error = session_->read_packet(packet, clock_.read(now)); error != 0) {
        fail(error);
        return;
    }
    plan_acknowledgement(session_->received_bytes() != received, now);
    if (!listed_as_) {
        check_handshake();
    }
    // Before that, short packets may pass on a path that is too narrow for the handshake.
    if (is_ready()) {
        note_heard(now);
        for (std::shared_ptr<Stream>& stream : session_->take_opened()) {
            context_.user.stream_opened(*this, std::move(stream));
        }
    }
}

void Connection::note_heard(Time now) {
    if (clock_.is_stopped()) {
        clock_.resume(now);
        repeat_last_packet(now);  // its acknowledgement shows at once what was lost
    }
    session_->set_outage(false);
    if (std::exchange(has_told_of_silence_, false)) {
        complain(listed_as_->to_text() + " answers again");
    }
    liveness_.heard(now);
}

// A packet behind a gap gives no data, so a loss is reported at once (RFC 9000, 13.2.1).
void Connection::plan_acknowledgement(bool gave_data, Time now) {
    const ng::Statistics path = ng::statistics(session_->conn());
    const bool may_wait =
        gave_data && is_short(path) && path.bytes_in_flight == 0 && !session_->has_unsent();
    if (const Time due = may_wait ? ack_delay_.received(now) : now; due <= now) {
        send_.schedule();
    } else if (std::exchange(ack_due_, due) != due) {
        due_.in(due - now);
    }
}

Duration Connection::round_trip() const {
    return Duration(ng::statistics(session_->conn()).smoothed_rtt);
}

bool Connection::is_path_short() const {
    return is_short(ng::statistics(session_->conn()));
}

// A provider checks before it confirms the handshake, and a caller opens no stream before that.
void Connection::check_handshake() {
    const bool calls = side_ == Side::caller;
    if (!(calls ? session_->is_confirmed() : session_->is_complete())) {
        return;
    }
    const std::optional<Id> proven = session_->proven_id(peer_);
    if (!proven) {
        lose(Ending::by_wrong_key());
        return;
    }
    listed_as_ = proven;
    context_.user.proven(*this);
}

void Connection::take_refusal(const ph_refusal& refusal) {
    if (ending_) {
        return;
    }
    liveness_.refused(refusal, Clock::now());
    if (refusal.error == PH_TOO_LARGE && !listed_as_ && !std::exchange(may_be_narrow_, true)) {
        send_last_packet(Clock::now());
    }
    if (refusal.error == PH_FORBIDDEN ||
        (listed_as_ ? liveness_.dead_for() : liveness_.gone_for()) >= kGoneMax) {
        lose(Ending::by_refusal(refusal));
    }
}

void Connection::send() {
    if (ending_ || clock_.is_stopped()) {
        return;
    }
    ngtcp2_conn* const conn = session_->conn();
    const Time now = Clock::now();
    if (const Time until = context_.agent.datagrams_wait_until(now); until > now) {
        due_.in(until - now);
        return;
    }
    const Time quic_now = clock_.read(now);
    if (ngtcp2_conn_get_expiry(conn) <= stamp_of(quic_now)) {
        if (const int error = ngtcp2_conn_handle_expiry(conn, stamp_of(quic_now)); error != 0) {
            fail(error);
            return;
        }
    }
    ack_delay_.acknowledged();
    const bool has_more = send_packets(now);
    if (ending_) {
        return;
    }
    // Timers have steps of 1 ms. On a short path they would only delay what the window allows.
    const bool paced = !is_path_short();
    if (paced) {
        ngtcp2_conn_update_pkt_tx_time(conn, stamp_of(quic_now));
    }
    const ngtcp2_tstamp due =
        std::min(ngtcp2_conn_get_expiry(conn), stamp_of(quic_now + QuicClock::kStepMax));
    due_.in(has_more && !paced ? 0s : Time(Duration(due)) - quic_now);
    if (ng::statistics(conn).bytes_in_flight != 0) {
        liveness_.waiting(now);
        if (!silence_.is_running()) {
            silence_.every(kRepeat);
        }
        // A packet that leaves in silence asks for an acknowledgement. It is repeated from now on.
        if (listed_as_ && sent_at_ == now && liveness_.silence(now) >= kOutage + 3 * round_trip()) {
            clock_.stop(round_trip(), now);
            session_->set_outage(true);
        }
    }
}

// Returns whether it has stopped only because a burst was full.
bool Connection::send_packets(Time now) {
    std::array<std::uint8_t, kPacketBytesMax> buffer;
    const std::size_t size = listed_as_
                                 ? std::min(context_.agent.datagram_bytes(peer_), buffer.size())
                                 : kHandshakePacketBytes;
    const std::size_t burst =
        is_path_short() ? kBurstBytes
                        : std::min(ngtcp2_conn_get_send_quantum(session_->conn()), kBurstBytes);
    for (std::size_t sent = 0; sent < burst;) {
        const ngtcp2_ssize length =
            session_->write_packet({buffer.data(), size}, stamp_of(clock_.read(now)));
        if (length <= 0) {
            if (length < 0) {
                fail(static_cast<int>(length));
            }
            return false;
        }
        last_sent_.assign(buffer.begin(), buffer.begin() + length);
        send_last_packet(now);
        sent += last_sent_.size();
    }
    return true;
}

// The whole packet accompanies its pieces, since loss alone can make a path seem narrow.
void Connection::send_last_packet(Time now) {
    const auto send = [&](Bytes bytes) {
        return context_.agent.send_datagram({for_library(peer_),
                                             conversation_,
                                             side_ == Side::provider,
                                             bytes.data(),
                                             bytes.size()},
                                            now);
    };
    may_be_narrow_ |= send(last_sent_) == PH_TOO_LARGE;
    if (may_be_narrow_ && !listed_as_ && last_sent_.size() > kPieceBytesMax) {
        std::ranges::for_each(pieces_of(last_sent_), send);
    }
    sent_at_ = now;
}

// QUIC doubles its pauses in an outage, and would find a router's return that late. A copy of the
// last packet finds it soon, and does no harm (RFC 9000, 12.3).
void Connection::repeat_last_packet(Time now) {
    if (!last_sent_.empty() && now - sent_at_ >= kRepeat / 2) {
        may_be_narrow_ = true;
        send_last_packet(now);
    }
}

void Connection::check_silence() {
    const Time now = Clock::now();
    if (!context_.agent.is_registered()) {
        liveness_.router_away(now);
    }
    const Duration silence = liveness_.silence(now);
    if (silence >= (listed_as_ ? context_.silence_max : kLongSilence)) {
        lose(ending_by_silence());
        return;
    }
    const bool is_long = silence >= kLongSilence;
    if (is_long && streams() != 0 && !std::exchange(has_told_of_silence_, true)) {
        complain("no answer from " + listed_as_->to_text() + "; its streams are kept for " +
                 seconds_text(context_.silence_max) + " (--silence-timeout)");
    }
    if (clock_.is_stopped() && last_sent_.size() > context_.agent.datagram_bytes(peer_)) {
        clock_.resume(now);  // the path has narrowed, so QUIC must make a shorter packet
        send_.schedule();
    }
    if (silence == 0s) {
        silence_.stop();
    } else if (is_long ? now - sent_at_ >= kSlowRepeat || sent_at_ < context_.agent.registered_at()
                       : silence >= kRepeat / 2 + 2 * round_trip()) {
        repeat_last_packet(now);
    }
}

Ending Connection::ending_by_silence() const {
    if (!context_.agent.is_registered()) {
        return {Code::silent, "our router does not answer; start it, or add a second --router"};
    }
    return listed_as_ || liveness_.refusal() ? Ending::by_silence(liveness_.refusal())
                                             : Ending::by_unfinished_handshake();
}

void Connection::fail(int error) {
    const std::size_t open = streams();
    ngtcp2_conn* const conn = session_->conn();
    if (session_->was_forgotten()) {
        end({Code::reset, "it has restarted, or has dropped this connection; connect again"},
            std::nullopt);
    } else if (error == NGTCP2_ERR_DRAINING) {
        const ng::CloseError said = ng::close_error_of_peer(conn);
        // In a handshake QUIC hides the code (RFC 9000, 10.2.3). Links close then only for silence.
        const bool has_given_up = !said.of_application && said.code == NGTCP2_APPLICATION_ERROR;
        end(has_given_up ? Ending::by_unfinished_handshake()
                         : Ending::by_peer(said.of_application ? Code{said.code} : Code::reset,
                                           context_.listed_as.to_text()),
            std::nullopt);
    } else {
        const bool is_mute = error == NGTCP2_ERR_DROP_CONN || error == NGTCP2_ERR_RETRY;
        const ng::CloseError tell{false, ngtcp2_err_infer_quic_transport_error_code(error)};
        end({Code::reset,
             error == NGTCP2_ERR_NOMEM
                 ? "it has used up its QUIC memory quota here; open fewer streams"
                 : std::string("QUIC has failed with ") + ngtcp2_strerror(error) +
                       "; check that it is a posthaste-link"},
            is_mute ? std::nullopt : std::optional(tell));
    }
    context_.user.lost(*this, open);
}

void Connection::lose(const Ending& ending) {
    const std::size_t open = streams();
    close(ending);
    context_.user.lost(*this, open);
}

void Connection::close(const Ending& ending) {
    if (!ending_) {
        // After `done`, a caller repeats the bytes of streams that it has not seen accepted.
        const bool is_unsafe = ending.code == Code::done && session_->has_unheard_stream();
        end(ending,
            ng::CloseError{
                true,
                static_cast<std::uint64_t>(is_unsafe && side_ == Side::provider ? Code::stopped
                                                                                : ending.code)});
    }
}

void Connection::end(const Ending& ending, const std::optional<ng::CloseError>& tell) {
    const Time now = Clock::now();
    ending_ = ending;
    const bool may_return = liveness_.silence(now) >= kOutage && liveness_.dead_for() == 0s;
    expiry_.in(streams() != 0 && may_return ? kClosingInSilence : kClosing);
    last_sent_.clear();
    if (tell) {
        const ng::RawCloseError error = ng::raw_close_error(*tell);
        last_sent_.resize(kHandshakePacketBytes);
        const ngtcp2_ssize length = ngtcp2_conn_write_connection_close(session_->conn(),
                                                                       nullptr,
                                                                       nullptr,
                                                                       last_sent_.data(),
                                                                       last_sent_.size(),
                                                                       &error,
                                                                       stamp_of(clock_.read(now)));
        last_sent_.resize(static_cast<std::size_t>(std::max<ngtcp2_ssize>(length, 0)));
        // A peer that misses it keeps its streams until its --silence-timeout.
        for (int copies = streams() != 0 ? 3 : 1; copies > 0 && length > 0; --copies) {
            send_last_packet(now);
        }
    }
    // Only a stream's own refusal says that its bytes may be sent again.
    session_->close_all(is_refusal(ending.code) ? Code::reset : ending.code);
    session_.reset();
    due_.stop();
    silence_.stop();
    context_.user.ended(*this);
}

}  // namespace posthaste::link
