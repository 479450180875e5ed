// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/control_calls.h"

#include <utility>

namespace posthaste::controlplane {

std::optional<Outcome> ControlCalls::call(std::function<Outcome()> function) {
    if (pending_) {
        return std::nullopt;
    }
    task_ = std::packaged_task<Outcome()>(std::move(function));
    std::future<Outcome> result = task_.get_future();
    pending_ = true;
    wake_();
    if (closed_ || result.wait_for(patience_) != std::future_status::ready) {
        return std::nullopt;
    }
    return result.get();
}

void ControlCalls::serve() {
    if (pending_) {
        std::packaged_task<Outcome()> task = std::move(task_);
        pending_ = false;
        task();
    }
}

void ControlCalls::close() {
    closed_ = true;
    serve();
}

}  // namespace posthaste::controlplane
