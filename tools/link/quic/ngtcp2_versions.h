// SPDX-License-Identifier: BSD-3-Clause
// All that differs between ngtcp2 0.12 and 1.x. No other file asks for the version.
#pragma once

#include <ngtcp2/ngtcp2.h>

#include <cstddef>
#include <cstdint>

namespace posthaste::link::ng {

// ngtcp2 closes a connection when a stream has so many gaps (lib/ngtcp2_strm.c). That is 1 000 in
// 0.12 and 1.14, 5 000 in 1.11, and 4 000 from 1.18 on. The peer may have any of them.
inline constexpr std::size_t kGapsMax = 1000;

// What a CONNECTION_CLOSE frame says.
struct CloseError {
    bool of_application;
    std::uint64_t code;
};

#if NGTCP2_VERSION_NUM >= 0x010000

using Statistics = ngtcp2_conn_info;
using RawCloseError = ngtcp2_ccerr;

inline Statistics statistics(ngtcp2_conn* conn) {
    Statistics result;
    ngtcp2_conn_get_conn_info(conn, &result);
    return result;
}

inline void set_original_id(ngtcp2_transport_params& parameters, const ngtcp2_cid& id) {
    parameters.original_dcid = id;
    parameters.original_dcid_present = 1;
}

inline void reset_stream(ngtcp2_conn* conn, std::int64_t stream, std::uint64_t code) {
    ngtcp2_conn_shutdown_stream_write(conn, 0, stream, code);
}

inline void stop_sending(ngtcp2_conn* conn, std::int64_t stream, std::uint64_t code) {
    ngtcp2_conn_shutdown_stream_read(conn, 0, stream, code);
}

inline RawCloseError raw_close_error(const CloseError& error) {
    return {
        .type = error.of_application ? NGTCP2_CCERR_TYPE_APPLICATION : NGTCP2_CCERR_TYPE_TRANSPORT,
        .error_code = error.code};
}

inline CloseError close_error_of_peer(ngtcp2_conn* conn) {
    const ngtcp2_ccerr* const error = ngtcp2_conn_get_ccerr(conn);
    return {error->type == NGTCP2_CCERR_TYPE_APPLICATION, error->error_code};
}

#else

using Statistics = ngtcp2_conn_stat;
using RawCloseError = ngtcp2_connection_close_error;

inline Statistics statistics(ngtcp2_conn* conn) {
    Statistics result;
    ngtcp2_conn_get_conn_stat(conn, &result);
    return result;
}

inline void set_original_id(ngtcp2_transport_params& parameters, const ngtcp2_cid& id) {
    parameters.original_dcid = id;
}

inline void reset_stream(ngtcp2_conn* conn, std::int64_t stream, std::uint64_t code) {
    ngtcp2_conn_shutdown_stream_write(conn, stream, code);
}

inline void stop_sending(ngtcp2_conn* conn, std::int64_t stream, std::uint64_t code) {
    ngtcp2_conn_shutdown_stream_read(conn, stream, code);
}

inline RawCloseError raw_close_error(const CloseError& error) {
    return {.type = error.of_application ? NGTCP2_CONNECTION_CLOSE_ERROR_CODE_TYPE_APPLICATION
                                         : NGTCP2_CONNECTION_CLOSE_ERROR_CODE_TYPE_TRANSPORT,
            .error_code = error.code};
}

inline CloseError close_error_of_peer(ngtcp2_conn* conn) {
    RawCloseError error;
    ngtcp2_conn_get_connection_close_error(conn, &error);
    return {error.type == NGTCP2_CONNECTION_CLOSE_ERROR_CODE_TYPE_APPLICATION, error.error_code};
}

#endif

}  // namespace posthaste::link::ng
