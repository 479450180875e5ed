// SPDX-License-Identifier: BSD-3-Clause
// Owning pointers for Hyperscan's databases, scratch spaces, streams and compile errors.
#pragma once

#include <hs/hs.h>

#include <memory>

namespace posthaste::routing {

struct HyperscanFree {
    void operator()(hs_database_t* database) const noexcept { hs_free_database(database); }

    void operator()(hs_scratch_t* scratch) const noexcept { hs_free_scratch(scratch); }

    // Without a callback it needs no scratch space, and cannot fail.
    void operator()(hs_stream_t* stream) const noexcept {
        static_cast<void>(hs_close_stream(stream, nullptr, nullptr, nullptr));
    }

    void operator()(hs_compile_error_t* error) const noexcept { hs_free_compile_error(error); }
};

using HyperscanDatabase = std::unique_ptr<hs_database_t, HyperscanFree>;
using HyperscanScratch = std::unique_ptr<hs_scratch_t, HyperscanFree>;
using HyperscanStream = std::unique_ptr<hs_stream_t, HyperscanFree>;
using HyperscanCompileError = std::unique_ptr<hs_compile_error_t, HyperscanFree>;

}  // namespace posthaste::routing
