// SPDX-License-Identifier: BSD-3-Clause
// KeyWork: verifies signatures and exchanges keys on spare threads, while copies of the requests
// wait. Control thread only.
//
// Requests come back in the order of their arrival. Ports, tenants and sockets share the places.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "controlplane/identity/control_request.h"
#include "controlplane/process/builder.h"
#include "routing/base/fair_shares.h"
#include "routing/identity/crypto.h"

namespace posthaste::controlplane {

class KeyWork {
  public:
    // One thread does this many in 0.15 s, which is before clients repeat their requests.
    static constexpr std::size_t kWaitingMax = 1'024;

    struct Request {
        std::uint16_t port = 0;
        std::vector<std::uint8_t> frame;
        KeyResults results{};
    };

    // `threads` must outlive the last call.
    explicit KeyWork(Builder& threads) : threads_(threads) { share({}); }

    // `limits.places` is ignored.
    void share(routing::ShareLimits limits) noexcept;

    // The request must have a valid cookie. A repetition of one that waits is ignored. `exchange`:
    // null if no session key is needed. False: there is no room.
    [[nodiscard]] bool add(const ControlRequest& request,
                           bool verifies,
                           std::shared_ptr<const routing::KeyExchange> exchange);

    // Gives the new requests to the threads. Call it once in each cycle.
    void submit();
    // The oldest request, if its results are there.
    [[nodiscard]] std::optional<Request> take();

    [[nodiscard]] std::size_t waiting() const noexcept { return waiting_.size(); }

  private:
    // While a thread works on it, the control thread reads only `done`.
    struct Task {
        Request copy;
        ControlRequest request;  // its views lie in the copy
        bool verifies = false;
        std::shared_ptr<const routing::KeyExchange> exchange;
        bool done = false;
    };

    static void work_on(Task& task);

    Builder& threads_;
    routing::FairShares ports_;
    routing::QueueShares requesters_;
    std::deque<std::shared_ptr<Task>> waiting_;
    std::size_t submitted_ = 0;        // the first of them
    std::set<std::uint64_t> cookies_;  // their serials
};

}  // namespace posthaste::controlplane
