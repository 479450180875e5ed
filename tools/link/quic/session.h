// SPDX-License-Identifier: BSD-3-Clause
// Session: ngtcp2 and GnuTLS, set up for one connection.
#pragma once

#include <ngtcp2/ngtcp2.h>
#include <ngtcp2/ngtcp2_crypto.h>

#include <cstddef>
#include <memory>
#include <optional>

#include "tools/daemon/events.h"
#include "tools/link/quic/credentials.h"
#include "tools/link/quic/stream.h"

namespace posthaste::link {

inline constexpr std::size_t kConnectionIdBytes = 8;
inline constexpr std::size_t kHandshakePacketBytes = NGTCP2_MAX_UDP_PAYLOAD_SIZE;
inline constexpr std::size_t kPacketBytesMax = 1388;  // in an Ethernet frame with IPv6

[[nodiscard]] inline ngtcp2_tstamp stamp_of(Time time) {
    return static_cast<ngtcp2_tstamp>(time.time_since_epoch() / 1ns);
}

// It is the user data of ngtcp2's callbacks, as a StreamTable.
class Session : public StreamTable {
  public:
    Session(const Credentials& credentials, std::uint64_t conversation, Callback wake)
        : StreamTable(std::move(wake)), credentials_(credentials), conversation_(conversation) {}

    // False: there is no memory.
    [[nodiscard]] bool dial(Time now);
    // `first` is the header of the caller's first packet. The caller may open so many streams.
    [[nodiscard]] bool accept(const ngtcp2_pkt_hd& first, std::size_t streams_max, Time now);

    [[nodiscard]] ngtcp2_conn* conn() const { return conn_.get(); }

    // Returns 0 or an error of ngtcp2.
    [[nodiscard]] int read_packet(Bytes packet, Time now);

    // The peer has proven that it has the key of its certificate.
    [[nodiscard]] bool is_complete() const {
        return ngtcp2_conn_get_handshake_completed(conn()) != 0;
    }

    // For a caller: the provider has taken it.
    [[nodiscard]] bool is_confirmed() const { return confirmed_; }

    // The peer has restarted, and has sent a stateless reset.
    [[nodiscard]] bool was_forgotten() const { return forgotten_; }

    // See link::proven_id().
    [[nodiscard]] std::optional<Id> proven_id(const Id& peer) const;

  private:
    [[nodiscard]] static ngtcp2_callbacks callbacks();
    [[nodiscard]] bool attach_tls(ngtcp2_conn* conn, Side side);

    const Credentials& credentials_;
    std::uint64_t conversation_;
    ngtcp2_crypto_conn_ref reference_{};
    TlsSession tls_{nullptr, gnutls_deinit};
    std::unique_ptr<ngtcp2_conn, decltype(&ngtcp2_conn_del)> conn_{nullptr, ngtcp2_conn_del};
    bool confirmed_ = false;
    bool forgotten_ = false;
};

}  // namespace posthaste::link
