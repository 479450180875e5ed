// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/quic/session.h"

#include <netinet/in.h>

#include "tools/link/quic/memory.h"
#include "tools/link/quic/ngtcp2_versions.h"

namespace posthaste::link {

namespace {

constexpr ngtcp2_duration kKeepAlive = 2 * NGTCP2_SECONDS;
constexpr std::uint64_t kConnectionWindow = 64 << 20;

// Routers hide where the peer is, so ngtcp2 sees one path for ever.
const ngtcp2_path* only_path() {
    static sockaddr_in address{.sin_family = AF_INET};
    static const ngtcp2_addr kEnd{reinterpret_cast<sockaddr*>(&address), sizeof address};
    static const ngtcp2_path kPath{.local = kEnd, .remote = kEnd};
    return &kPath;
}

ngtcp2_cid random_connection_id() {
    ngtcp2_cid id{.datalen = kConnectionIdBytes};
    fill_at_random({id.data, id.datalen});
    return id;
}

ngtcp2_settings settings_at(Time now) {
    ngtcp2_settings settings;
    ngtcp2_settings_default(&settings);
    settings.initial_ts = stamp_of(now);
    settings.initial_rtt = 100 * NGTCP2_MILLISECONDS;
    // At 1 % loss, cubic takes over 20 times as long.
    settings.cc_algo = NGTCP2_CC_ALGO_BBR;
    // The client library measures the path. It also notices when the path narrows.
    settings.no_pmtud = 1;
    settings.no_tx_udp_payload_size_shaping = 1;
    settings.max_tx_udp_payload_size = kPacketBytesMax;
    settings.handshake_timeout = UINT64_MAX;  // Connection has all timeouts
    return settings;
}

ngtcp2_transport_params transport_parameters() {
    ngtcp2_transport_params parameters;
    ngtcp2_transport_params_default(&parameters);
    parameters.initial_max_stream_data_bidi_local = kStreamBytes;
    parameters.initial_max_stream_data_bidi_remote = kStreamBytes;
    parameters.initial_max_data = kConnectionWindow;
    return parameters;
}

Session& session_of(void* data) {
    return static_cast<Session&>(*static_cast<StreamTable*>(data));
}

}  // namespace

ngtcp2_callbacks Session::callbacks() {
    ngtcp2_callbacks all{};
    all.client_initial = ngtcp2_crypto_client_initial_cb;
    all.recv_client_initial = ngtcp2_crypto_recv_client_initial_cb;
    all.recv_crypto_data = ngtcp2_crypto_recv_crypto_data_cb;
    all.recv_retry = ngtcp2_crypto_recv_retry_cb;
    all.encrypt = ngtcp2_crypto_encrypt_cb;
    all.decrypt = ngtcp2_crypto_decrypt_cb;
    all.hp_mask = ngtcp2_crypto_hp_mask_cb;
    all.update_key = ngtcp2_crypto_update_key_cb;
    all.delete_crypto_aead_ctx = ngtcp2_crypto_delete_crypto_aead_ctx_cb;
    all.delete_crypto_cipher_ctx = ngtcp2_crypto_delete_crypto_cipher_ctx_cb;
    all.get_path_challenge_data = ngtcp2_crypto_get_path_challenge_data_cb;
    all.version_negotiation = ngtcp2_crypto_version_negotiation_cb;
    all.rand = [](std::uint8_t* to, std::size_t bytes, const ngtcp2_rand_ctx*) {
        fill_at_random({to, bytes});
    };
    all.get_new_connection_id =
        [](ngtcp2_conn*, ngtcp2_cid* id, std::uint8_t* token, std::size_t, void* self) {
            *id = random_connection_id();
            const Session& session = session_of(self);
            return session.credentials_.write_reset_token(session.conversation_, *id, token)
                       ? 0
                       : NGTCP2_ERR_CALLBACK_FAILURE;
        };
    all.handshake_confirmed = [](ngtcp2_conn*, void* self) {
        session_of(self).confirmed_ = true;
        return 0;
    };
    all.recv_stateless_reset = [](ngtcp2_conn*, const ngtcp2_pkt_stateless_reset*, void* self) {
        session_of(self).forgotten_ = true;
        return 0;
    };
    set_callbacks(all);
    return all;
}

bool Session::dial(Time now) {
    const ngtcp2_cid own = random_connection_id();
    const ngtcp2_cid other = random_connection_id();
    const ngtcp2_callbacks all = callbacks();
    const ngtcp2_settings settings = settings_at(now);
    const ngtcp2_transport_params parameters = transport_parameters();
    ngtcp2_conn* made = nullptr;
    return ngtcp2_conn_client_new(&made,
                                  &other,
                                  &own,
                                  only_path(),
                                  NGTCP2_PROTO_VER_V1,
                                  &all,
                                  &settings,
                                  &parameters,
                                  memory().functions(),
                                  static_cast<StreamTable*>(this)) == 0 &&
           attach_tls(made, Side::caller);
}

bool Session::accept(const ngtcp2_pkt_hd& first, std::size_t streams_max, Time now) {
    const ngtcp2_cid own = random_connection_id();
    const ngtcp2_callbacks all = callbacks();
    const ngtcp2_settings settings = settings_at(now);
    ngtcp2_transport_params parameters = transport_parameters();
    parameters.initial_max_streams_bidi = streams_max;
    parameters.stateless_reset_token_present = 1;
    ng::set_original_id(parameters, first.dcid);
    ngtcp2_conn* made = nullptr;
    return credentials_.write_reset_token(conversation_, own, parameters.stateless_reset_token) &&
           ngtcp2_conn_server_new(&made,
                                  &first.scid,
                                  &own,
                                  only_path(),
                                  first.version,
                                  &all,
                                  &settings,
                                  &parameters,
                                  memory().functions(),
                                  static_cast<StreamTable*>(this)) == 0 &&
           attach_tls(made, Side::provider);
}

bool Session::attach_tls(ngtcp2_conn* made, Side side) {
    conn_.reset(made);
    attach(made);
    tls_ = credentials_.new_session(side);
    if (!tls_) {
        return false;
    }
    reference_.user_data = made;
    reference_.get_conn = [](ngtcp2_crypto_conn_ref* reference) {
        return static_cast<ngtcp2_conn*>(reference->user_data);
    };
    gnutls_session_set_ptr(tls_.get(), &reference_);
    ngtcp2_conn_set_tls_native_handle(made, tls_.get());
    ngtcp2_conn_set_keep_alive_timeout(made, kKeepAlive);
    return true;
}

int Session::read_packet(Bytes packet, Time now) {
    const ngtcp2_pkt_info no_marks{};
    release_held();
    return ngtcp2_conn_read_pkt(
        conn(), only_path(), &no_marks, packet.data(), packet.size(), stamp_of(now));
}

std::optional<Id> Session::proven_id(const Id& peer) const {
    unsigned count = 0;
    const gnutls_datum_t* const chain = gnutls_certificate_get_peers(tls_.get(), &count);
    return link::proven_id({chain, chain != nullptr ? count : 0}, peer);
}

}  // namespace posthaste::link
