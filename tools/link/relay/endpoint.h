// SPDX-License-Identifier: BSD-3-Clause
// Endpoint: what a stream is joined to on this host. Its descriptors never block.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "controlplane/files/descriptor.h"
#include "tools/daemon/events.h"
#include "tools/link/base/protocol.h"

namespace posthaste::link {

using controlplane::Descriptor;

// Bytes that have passed an endpoint.
struct Traffic {
    std::uint64_t read = 0;
    std::uint64_t written = 0;

    void operator+=(const Traffic& other) {
        read += other.read;
        written += other.written;
    }
};

// If it is destroyed without end_well(), the program behind it learns of a failure.
class Endpoint {
  public:
    virtual ~Endpoint() = default;

    // Bytes for the peer are read here.
    [[nodiscard]] virtual int input() const = 0;
    // Bytes from the peer are written here, until close_output().
    [[nodiscard]] virtual int output() const = 0;
    virtual void close_output() = 0;

    // An errno that writing would have found, but that was reported before. 0: none.
    [[nodiscard]] virtual int earlier_error() const { return 0; }

    void end_well() { ends_well_ = true; }

    // Bytes that were written, and that a failure would discard.
    [[nodiscard]] virtual std::size_t bytes_in_kernel() const { return 0; }

    // A process may close its standard input and go on. It tells of its end by itself.
    [[nodiscard]] virtual bool is_process() const { return false; }

    [[nodiscard]] virtual std::optional<Code> exit_code() const { return std::nullopt; }

    virtual void on_exit(const Callback& /*callback*/) {}

    // The input counts as ended, although somebody may keep it open.
    [[nodiscard]] virtual bool is_exhausted() const { return false; }

    Traffic traffic;  // its relay counts it

  protected:
    [[nodiscard]] bool ends_well() const { return ends_well_; }

  private:
    bool ends_well_ = false;
};

// A connected socket. A failure resets it. `error` is one that it has reported already. It calls
// `closing` at its end.
[[nodiscard]] std::unique_ptr<Endpoint> socket_endpoint(Descriptor socket,
                                                        int error = 0,
                                                        Callback closing = {});

// Standard input and output of this process.
[[nodiscard]] std::unique_ptr<Endpoint> standard_endpoint();

}  // namespace posthaste::link
